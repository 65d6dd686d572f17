//! The sans-IO driver: framing, timers, sessions and counters for any [`Protocol`](crate::Protocol).
//!
//! [`Driver`] runs the protocol; the caller provides the socket and the clock. For a complete cluster node, use
//! [`Endpoint`](crate::cluster::Endpoint).

mod config;
mod counters;
mod driver;
mod gate;
mod mismatch;
mod outbound;
mod recording;
mod rotation;
pub mod session;
mod timers;
mod transmit;

pub use config::{DriverConfig, DriverError, Loss, MAX_DATAGRAM, MIN_DATAGRAM, Recording};
pub use counters::{Counters, Incoming, Outgoing, Refusals, SendFailures, Work};
pub use driver::{Driver, Dropped};
pub use gate::{Gate, Refused};
pub use mismatch::Mismatch;
pub use rotation::Keys;
#[cfg(any(fuzzing, test))]
pub use rotation::frame::rewrite_key_frame;
pub use transmit::{SendFailure, Transmit};
