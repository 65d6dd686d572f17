//! What the verifying subcommands share: limits, exact figures, replays and verdicts.

pub(super) mod bounds;
pub(super) mod figure;
pub(super) mod replays;
pub(super) mod verdicts;
