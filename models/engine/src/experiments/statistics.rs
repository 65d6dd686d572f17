//! What a run measures, and the summaries of many runs.

pub(super) mod interval;
pub mod outcome;
pub(super) mod record;
pub(super) mod summary;
pub(super) mod tally;
