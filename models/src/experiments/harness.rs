//! Builds the large clusters of the experiments, drives them, and measures their overlays.

pub(super) mod group;
pub(super) mod lockstep;
pub(super) mod regular;
pub(super) mod sequential;
pub(super) mod shape;
pub(super) mod views;
