//! The model checker and the simulator of rumormill, behind its feature `models`.
//!
//! To check a protocol that a cluster hosts, start with [`ClusterCheck`]. It is the high-level
//! interface to the modules below.
//!
//! A [`World`](world::World) is the model: a cluster of nodes, the network between them, the faults
//! and the application. One step is one event of one [`Node`](rumormill_core::Node), the same state
//! machine that runs on sockets.
//!
//! - [`explore`] visits every reachable state of a world, and checks safety and liveness.
//! - [`stateright`] hands a world, or a node as an actor, to an independent model checker.
//! - [`random`] checks the same properties in random runs of larger worlds, and shrinks failures.
//! - An [`Execution`](world::Execution) prints a counterexample or witness, and saves it as a trace.
//! - [`exact`] computes probabilities and expected values.
//! - [`simulate`] runs large clusters, and [`experiments`] summarise many such runs.
//! - `stress`, with the feature of that name, runs real nodes on a simulated, faulty network.
//!
//! The checks of the built-in protocols are in a separate package, `rumormill-suites`. So you need
//! not compile them to check your own protocol.
#![cfg_attr(docsrs, feature(doc_cfg))]
#![forbid(unsafe_code)]

mod adjacency;
pub mod check;
mod cluster_property;
mod durations;
pub mod experiments;
mod exploration;
pub mod linearizability;
mod markup;
mod simulation;
#[cfg(feature = "stress")]
pub mod stress;

use exploration::{graph, intern, lists, peer, progress, property, renaming};

pub use check::ClusterCheck;
pub use cluster_property::{ClusterProperty, ClusterState};
pub use exploration::{diagram, draws, erased, exact, explore, random, space, stateright, world};
pub use peer::ModelPeer;
pub use renaming::sorted;
pub use simulation::{plot, simulate};

/// An exact probability. Print it with `{}`: `2/3`.
pub type Weight = num_rational::Ratio<u128>;

fn panic_message(cause: &dyn std::any::Any) -> Option<&str> {
    cause.downcast_ref::<String>().map(String::as_str).or(cause.downcast_ref::<&str>().copied())
}
