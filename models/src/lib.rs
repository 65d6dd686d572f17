//! Checks of a protocol as a cluster hosts it, and of the whole node.
//!
//! This crate holds [`ClusterCheck`], the high-level interface to the engines, and the `stress` test, which runs real
//! nodes on a simulated, faulty network. It depends on `rumormill-contract` and `rumormill-engine`, and only with the
//! feature `stress` on the protocols and the node. Programs use it as `rumormill::models`.
#![cfg_attr(docsrs, feature(doc_cfg))]
#![forbid(unsafe_code)]

pub mod check;
mod cluster_property;
pub mod linearizability;
#[cfg(feature = "stress")]
pub mod stress;

pub use check::ClusterCheck;
pub use cluster_property::{ClusterProperty, ClusterState};
