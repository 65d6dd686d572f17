//! The algorithms of "The Art of Programming Gossip-based Systems", transcribed line by line, and
//! the bugs that the model checker finds in them.
//!
//! These protocols are not meant for use. [`catalogue`] lists the properties that a reader of the
//! paper may expect. Each comes with the smallest model that proves or refutes it.
//!
//! This module also compares the formulas of a second text, "Gossip based dissemination", with
//! exact values.

pub mod cyclon;
pub mod dissemination;
mod figures;
mod findings;
pub mod gnutella;
pub mod neighbor_management;
pub mod random_walk;
pub mod renyi_erdos;

pub use figures::{Figure, figures};
pub use findings::catalogue;
