//! The algorithms of "The Art of Programming Gossip-based Systems", transcribed line by line, and
//! the bugs that the model checker finds in them. Also compares the formulas of the article "Gossip
//! based dissemination" with exact values.
//!
//! These protocols are not meant for use. [`catalogue`] has the properties that a reader may expect
//! of the listings, each with the smallest model that proves or refutes it.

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
