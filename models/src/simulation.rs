//! Simulation of large clusters, experiments with many runs, and plots.

pub mod experiments;
pub mod plot;
pub mod simulate;
#[cfg(feature = "stress")]
pub mod stress;
