//! Model checking of small clusters: worlds, their state spaces, and their properties.
//!
//! A *world* is a model of a cluster: its nodes, their network and the faults that may occur. The
//! module `world` defines it and its transitions. `explore` builds the state `graph` of a world and
//! checks properties on it, and `exact` computes probabilities on that graph. `random` checks
//! single runs of worlds that are too large to search.

pub mod diagram;
pub mod draws;
pub mod erased;
pub mod exact;
pub mod explore;
pub(crate) mod graph;
pub(crate) mod intern;
pub mod lists;
pub(crate) mod peer;
pub mod progress;
pub mod property;
pub mod random;
pub(crate) mod renaming;
pub mod space;
pub mod stateright;
pub mod world;
