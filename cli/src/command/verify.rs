//! The subcommands that check, simulate and demonstrate the protocols.

mod common;

pub(super) mod check;
pub(super) mod cluster;
pub(super) mod demo;
#[cfg(feature = "checker")]
pub(super) mod exact;
pub(super) mod explore;
#[cfg(feature = "checker")]
pub(super) mod simulate;
