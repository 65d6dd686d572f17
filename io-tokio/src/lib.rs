//! Runs a rumormill node on tokio. Applications use [`Cluster`], and the types in [`cluster`].
//!
//! This crate holds the node's I/O: sockets, DNS, key files and the disk. It depends on `rumormill-core` and the crates
//! below it. Programs use it through the crate `rumormill`, as `rumormill::cluster` and `rumormill::node`.
//!
//! # Joining a cluster
//!
//! A `Cluster` has SWIM membership, confirmed broadcast, [topics](cluster::topics), [queries](cluster::queries),
//! [gauges](cluster::gauges) and a [replicated map](cluster::map). It adds a socket, DNS, a key file and a data directory to
//! the sans-IO [`Endpoint`](cluster::Endpoint). For tests, [`MemoryNetwork`](cluster::MemoryNetwork) replaces the socket.
//!
//! ```no_run
//! # use rumormill_tokio as rumormill;
//! use rumormill::cluster::{Cluster, Live};
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let node = Cluster::builder().name("web-1").key_file("group.key");
//! let cluster = node.seed("seed.example:7101").join().await?;
//!
//! cluster.send("invalidate cache v42").confirmed_by(Live).await?.into_result()?;
//! cluster.map().put("flags/dark-mode", "on").confirmed_by(Live).await?.into_result()?;
//! cluster.publish("orders.eu", "two pizzas").await?;
//! cluster.leave().await?;
//! # Ok(())
//! # }
//! ```
//!
//! # Running your own protocol
//!
//! Give your [`Protocol`](rumormill_contract::Protocol) to [`ClusterBuilder::protocol`](cluster::ClusterBuilder::protocol). The
//! node then provides its neighbours, encryption and retransmission; [`cluster::hosting`] has an example.
//!
//! Only a protocol that manages its own view, such as a membership protocol, needs the low-level [`driver`].
#![forbid(unsafe_code)]

pub mod catalogue;
pub mod cluster;
pub mod driver;
mod latch;
mod log;
mod net;
mod runtime;
mod sent;
mod storage;
mod system;
mod text;

pub use cluster::Cluster;
pub use log::warn_of_missing_key;
pub use net::bind::{SpawnError, is_on_network};
pub use sent::Sent;
pub use storage::keys::{
    Key, KeyError, KeyFileError, KeyId, KeyRing, MAX_KEYS, NotAnId, NotSecret, check_secrecy,
    read_key_file, write_key_file,
};
pub use system::epoch_now;
pub use text::{NotText, TextDecoder, decode_text};
