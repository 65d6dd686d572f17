//! Runs a rumormill machine on a UDP socket, with tokio.
//!
//! Applications use [`Cluster`]. The rest of this page is about the low-level API, for a protocol of your own.
//!
//! [`spawn`] binds a socket and starts one task that owns the machine, its timers and the socket. The
//! [`Handle`] passes requests to the machine and returns its [`Notices`] and the [`Counters`]. [`Handle::send`]
//! proves how far a message has spread.
//!
//! The protocol is decided in `rumormill_core` alone. The driver decides when timers fire, which datagrams
//! reach the machine ([`Gate`]), and what happens when a queue is full: requests wait, senders of reliable
//! messages get backpressure, and other notices are dropped and counted.
//! Nodes greet each other before the first message, and encrypt all messages if they have a key
//! ([`sealing`], [`Bound::with_keys`]). [`Handle::coordinator`] replaces the key of the group ([`rotation`]).
//!
//! ```no_run
//! use rumormill_core::protocols::renyi_erdos::{RenyiErdos, Request, Settings};
//! use rumormill_core::seen::Memory;
//! use rumormill_core::{Neighborhood, Node, SocketPeer, Ticks};
//! use rumormill_tokio::{Config, spawn};
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let settings = Settings {
//!     margin: 4 * 64,
//!     memory: Memory { origins: 1000, forget_after: None },
//!     period: Ticks(1000),
//!     max_payload: 1000,
//! };
//! let neighbor = SocketPeer::contact("192.0.2.7:7000".parse()?);
//! let config = Config::new("192.0.2.8:7000".parse()?);
//! let machine = |me| Node::new(Neighborhood::of(me, [neighbor]), RenyiErdos::new(settings));
//!
//! let mut node = spawn(config, machine).await?;
//! let mut notices = node.notices().expect("the first call returns them");
//! node.request(Request::Broadcast("hello".into())).await?;
//! while let Some(notice) = notices.next().await {
//!     println!("{notice:?}");
//! }
//! # Ok(())
//! # }
//! ```
#![forbid(unsafe_code)]

mod bind;
pub mod catalogue;
pub mod cluster;
mod config;
mod driver;
mod handle;
mod intake;
mod keys;
pub mod rotation;
pub mod sealing;
mod sent;
mod text;
mod udp;
mod warnings;

pub use bind::{Bound, SpawnError, spawn};
pub use cluster::Cluster;
pub use config::{Config, epoch_now};
pub use handle::{Aborted, Finished, Handle, KeysError, Notices, RequestError, Stopped};
pub use keys::{
    Key, KeyError, KeyFileError, KeyId, KeyRing, MAX_KEYS, NotAnId, NotSecret, check_secrecy,
};
pub use rumormill_core::endpoint::{
    Counters, Gate, Incoming, Loss, MAX_DATAGRAM, MIN_DATAGRAM, Outgoing, Recording, Refusals,
    Refused, SendFailures, Work,
};
pub use sent::{Proving, SendError, Sent};
pub use text::{NotText, decode_text};
pub use warnings::warn_of_missing_key;
