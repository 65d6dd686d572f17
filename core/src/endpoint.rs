//! The low-level driver of one protocol. The complete sans-IO node is [`cluster::Endpoint`](crate::cluster::Endpoint).
//!
//! [`Driver`] has framing, timers, sessions and counters for any [`Protocol`](crate::Protocol); the caller provides the
//! socket and the clock.

#[cfg(any(fuzzing, test))]
pub use crate::driver::rewrite_key_frame;
pub use crate::driver::{
    Counters, Driver, DriverConfig, DriverError, Dropped, Gate, Incoming, Keys, Loss, MAX_DATAGRAM,
    MIN_DATAGRAM, Mismatch, Outgoing, Recording, Refusals, Refused, SendFailure, SendFailures,
    Transmit, Work, session,
};
