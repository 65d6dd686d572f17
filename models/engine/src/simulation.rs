//! The simulator for large clusters, and plots of its results.

pub mod plot;
pub mod simulate;
