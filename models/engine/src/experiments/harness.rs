//! Builds the large clusters of the experiments, drives them, and measures their overlays.

pub mod group;
pub mod lockstep;
pub mod regular;
pub mod sequential;
pub mod shape;
pub mod views;
