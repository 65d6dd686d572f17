//! The subcommands that run a node, create its key, or replay its trace.

pub(super) mod keygen;
pub(super) mod replay;
pub(super) mod run;
pub(super) mod search;
