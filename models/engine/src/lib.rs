//! The model checker and the simulator of rumormill.
//!
//! This crate holds the [`world`] that models a cluster, and what examines one: [`explore`], [`stateright`],
//! [`random`], [`exact`], [`simulate`] and [`experiments`]. It depends only on `rumormill-contract`, so it knows no
//! built-in protocol. Programs use it as `rumormill::models`.
#![forbid(unsafe_code)]

mod adjacency;
pub mod durations;
pub mod experiments;
mod exploration;
pub mod markup;
mod simulation;
pub mod watch;

pub use exploration::{
    diagram, draws, erased, exact, explore, lists, progress, property, random, space, stateright,
    world,
};
use exploration::{graph, intern, peer, renaming};
pub use peer::ModelPeer;
pub use renaming::sorted;
pub use simulation::{plot, simulate};

/// An exact probability. Print it with `{}`: `2/3`.
pub type Weight = num_rational::Ratio<u128>;

/// The text of a caught panic, if it has one.
pub fn panic_message(cause: &dyn std::any::Any) -> Option<&str> {
    cause.downcast_ref::<String>().map(String::as_str).or(cause.downcast_ref::<&str>().copied())
}
