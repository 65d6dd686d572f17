//! The single nodes of a world: their states, and their memoised steps.

pub(super) mod application;
pub(super) mod local;
pub(super) mod machines;
pub mod orders;
pub(crate) mod ranges;
pub(super) mod run;
pub(super) mod steps;
pub(super) mod timer_log;
pub(super) mod typed;
pub(super) mod views;
