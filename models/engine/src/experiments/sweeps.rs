//! Runs an experiment with many seeds and parameters, on several threads or hosts.

pub mod grid;
pub(super) mod results;
pub(super) mod seeds;
pub(super) mod shard;
pub(super) mod sweep;
