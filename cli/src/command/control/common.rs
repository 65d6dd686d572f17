//! What the control subcommands share: the client of the socket, and common flags.

pub(super) mod freshness;
pub(super) mod local;
pub(super) mod payload;
pub(super) mod requirement;
pub(super) mod selection;
