//! Workloads for complete nodes on simulated links.
//!
//! A [`Testbed`] runs applications on a network of endpoints, and measures what they receive. This
//! package's tests assert on such measurements, and `benches/experiments` prints them. The package
//! may depend on `rumormill-core` and the crates below it, and is not published.
#![forbid(unsafe_code)]

extern crate alloc;

pub mod announcing;
#[path = "../../../core/src/transport/path/tests/cubic.rs"]
mod cubic;
pub mod grid;
pub mod idle;
pub mod load;
pub mod shapes;
pub mod steady;
mod testbed;
pub mod workloads;

pub use testbed::{ANNOUNCEMENTS, Delivery, Input, Record, Testbed, id};
