//! Gossip protocols as pure state machines. The machine that runs on sockets is the machine that was
//! model-checked.
//!
//! To join a cluster, start at [`cluster`]: it has `Cluster` for tokio, and [`Endpoint`](cluster::Endpoint) for any other
//! runtime. To write a protocol, start at [`Protocol`].
//!
//! This package contains the other packages of the project:
//!
//! - everything of [`rumormill_core`]: the contract (three small interfaces from which every gossip
//!   protocol is built), the protocols, and the mathematics;
//! - `node`, with the feature of that name: a driver that runs a machine on real sockets;
//! - `agent`, with the feature of that name: the control socket and the HTTP server of a node;
//! - `models`, with the feature of that name: a model checker, exact answers and a simulator;
//! - `suites`, with the feature of that name: the properties of the built-in protocols.
//!
//! The feature `command`, which is on by default, adds the command `rumormill`. With `cli` instead, it
//! has only the subcommands that run and operate nodes. A library that embeds the core uses
//! `default-features = false`.
#![forbid(unsafe_code)]

#[cfg(feature = "agent")]
pub mod agent;

pub use rumormill_core::*;

#[cfg(feature = "models")]
pub use rumormill_models as models;
#[cfg(feature = "suites")]
pub use rumormill_suites as suites;
#[cfg(feature = "node")]
pub use rumormill_tokio::{self as node, Cluster, cluster};

#[cfg(all(doctest, feature = "command"))]
mod doctests;
