//! Explains a result to its reader: counterexamples, witnesses, and the causes of errors.

pub(super) mod caveats;
pub(super) mod difference;
pub(super) mod execution;
pub(super) mod execution_step;
pub(super) mod explain;
pub(super) mod growth;
pub(super) mod listing;
pub(super) mod reconstruct;
pub(super) mod render;
