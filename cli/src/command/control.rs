//! The subcommands that operate a running node through its control socket.

mod common;

pub(super) mod events;
pub(super) mod gauge;
pub(super) mod keys;
pub(super) mod kv;
pub(super) mod members;
pub(super) mod owner;
pub(super) mod publish;
pub(super) mod query;
pub(super) mod reachability;
pub(super) mod send;
pub(super) mod stats;
pub(super) mod status;
pub(super) mod subscribe;
pub(super) mod tag;
