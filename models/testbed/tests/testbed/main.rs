//! Regression tests of complete nodes under load, on simulated links.
//!
//! The tests are one program, so that the optimised code that they share is compiled once.

mod batches;
mod broadcast;
mod currency;
mod degraded;
mod idle;
mod joining;
mod lagging;
mod lingering;
mod load;
mod map;
mod origins;
mod paths;
mod reachability;
mod replicas;
mod services;
mod steady;
mod trees;
