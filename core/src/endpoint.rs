//! The sans-IO driver: framing, timers, sessions and counters for any [`Protocol`](crate::Protocol).
//!
//! [`Driver`] runs the protocol; the caller provides the socket and the clock. For a complete cluster node, use
//! [`Endpoint`](crate::cluster::Endpoint).

#[cfg(any(fuzzing, test))]
pub use crate::driver::rewrite_key_frame;
pub use crate::driver::{
    Counters, Driver, DriverConfig, DriverError, Dropped, Gate, Incoming, Keys, Loss, MAX_DATAGRAM,
    MIN_DATAGRAM, Mismatch, Outgoing, Recording, Refusals, Refused, SendFailure, SendFailures,
    Transmit, Work, session,
};
