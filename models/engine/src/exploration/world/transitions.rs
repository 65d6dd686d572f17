//! The states of a whole world, and the actions that lead from one to the next.

pub(super) mod actions;
pub mod assumptions;
pub(super) mod cost;
pub(super) mod expand;
pub(super) mod lockstep;
pub(super) mod partition;
pub(super) mod pending;
pub(super) mod sample;
pub(super) mod state;
pub(super) mod successors;
pub(super) mod walk;
