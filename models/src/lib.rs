//! Tools that examine a rumormill machine instead of running it on sockets.
//!
//! A [`World`](world::World) is a group of machines, the network between them, the faults and the
//! application. One event in it is one step of one machine, the same [`Node`](rumormill_core::Node) that
//! a driver runs.
//!
//! - [`explore`] visits every state of a world and judges properties.
//! - [`stateright`] checks the same world with an independent checker.
//! - [`random`] judges the same properties in random runs of larger worlds, and shrinks what fails.
//! - [`story`] prints counterexamples and saves them as traces.
//! - [`exact`] computes probabilities and expected values.
//! - [`simulate`] runs large groups, and [`experiments`] summarise many such runs.
//!
//! The checks of the built-in protocols are in a package of their own, `rumormill-suites`, so that the
//! check of another protocol does not compile them.
#![forbid(unsafe_code)]

mod arrows;
mod exploration;
mod markup;
mod simulation;

use exploration::{graph, intern, peer, progress, property, renaming};

pub use exploration::{diagram, draws, exact, explore, posed, random, space, stateright, world};
pub use peer::ModelPeer;
pub use renaming::sorted;
#[cfg(feature = "stress")]
pub use simulation::stress;
pub use simulation::{experiments, plot, simulate};

/// Runs as numbered lines, and as traces that a replay accepts.
pub mod story {
    pub use crate::world::{Story, Untold, tell};
}

/// An exact probability. Print it with `{}`: `2/3`.
pub type Weight = num_rational::Ratio<u128>;
