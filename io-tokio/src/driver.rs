//! The low-level driver, which runs a single protocol on a UDP socket.
//!
//! Applications use [`Cluster`](crate::Cluster), which can also [host](crate::cluster::hosting)
//! protocols. Only a protocol that manages its own view, such as a membership protocol, needs this
//! driver.
//!
//! [`spawn`] takes a [`Config`], runs the sans-IO [`Driver`](rumormill_core::driver::Driver) in a
//! task, and returns a [`Handle`]. To encrypt the traffic, start with [`Bound`] instead.

pub use rumormill_core::driver::{Counters, Loss, Recording};

pub use crate::handle::{
    Aborted, Bound, Config, ConfirmDelivery, Finished, Handle, KeysError, Notices, RequestError,
    SendError, Stopped, rotation, spawn,
};
