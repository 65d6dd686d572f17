//! Benchmark fixtures: protocols in their steady state, and their input.
//!
//! The criterion benchmarks are in `benches/`, and the programs that print their own figures are in
//! `experiments/`. `peers/`, a separate workspace, compares the same protocols with those of other crates.
#![forbid(unsafe_code)]

mod arrivals;
mod identity;
mod machines;
mod relay;
mod size;
mod station;

pub use arrivals::Arrivals;
pub use identity::Identity;
pub use machines::{bare, gossip};
pub use relay::{Input, Relay};
pub use size::{SIZES, Size};
pub use station::{Station, Tally};

/// The number of neighbours of a node.
pub const NEIGHBORS: u32 = 30;

/// The number of neighbours to which a node forwards a message.
pub const FANOUT: usize = 5;

/// The number of nodes that broadcast (*origins*). A node's duplicate filter has room for exactly
/// this many.
pub const ORIGINS: u32 = 1000;

/// The number of messages that are built in advance. It is small, so that the messages are still in
/// the L1 cache when they are handled, as on a real node that has just decoded them.
pub const BATCH: usize = 60;
