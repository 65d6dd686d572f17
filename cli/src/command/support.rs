//! What all groups of subcommands share: parsing, output, logging and signals.

#[cfg(feature = "agent")]
pub(super) mod certificates;
#[cfg(feature = "agent")]
pub(super) mod client;
pub(super) mod confirmation;
pub(super) mod keys;
pub(super) mod lines;
pub(super) mod logs;
pub(super) mod machines;
pub(super) mod numbers;
pub(super) mod output;
pub(super) mod panics;
pub(super) mod parse;
#[cfg(feature = "agent")]
pub(super) mod search_text;
pub(super) mod sections;
pub(super) mod signals;
pub(super) mod tags;
pub(super) mod text;
