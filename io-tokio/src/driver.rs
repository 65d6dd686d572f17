//! The low-level driver, which runs a single protocol on a UDP socket.
//!
//! Applications use [`Cluster`](crate::Cluster), which can also [host](crate::cluster::hosting)
//! protocols. Only a protocol that manages its own view, such as a membership protocol, needs this
//! driver.
//!
//! [`spawn`] takes a [`Config`], runs the sans-IO [`Driver`](rumormill_protocols::driver::Driver) in a
//! task, and returns a [`Handle`]. To encrypt the traffic, start with [`Bound`] instead.

mod config;
mod handle;
mod notice_queue;
mod spawn;
mod task;

pub use config::Config;
pub use handle::{Aborted, Finished, Handle, Notices, RequestError, Stopped};
pub use rumormill_protocols::driver::{Counters, Loss, Recording};
pub use spawn::{Bound, spawn};
