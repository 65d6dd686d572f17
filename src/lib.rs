//! Cluster membership and reliable broadcast by gossip, and a toolkit for writing gossip protocols.
//!
//! A node has SWIM membership and failure detection, broadcast with delivery confirmation, and encryption over UDP.
//! Every protocol is a pure state machine, so the model checker, the simulator and the socket driver run the same code.
//!
//! | to | start with | feature |
//! |---|---|---|
//! | join a cluster from tokio, another executor or blocking code | [`Cluster`] | `node` |
//! | join a cluster with your own I/O, or in `no_std` | [`Endpoint`](cluster::Endpoint) | none |
//! | write a protocol | [`Protocol`] | none; `models` to check it |
//!
//! # Join a cluster with tokio
//!
//! [`Cluster`] is a handle to a node that runs in a background task.
//!
//! ```no_run
//! # #[cfg(feature = "node")]
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! use rumormill::cluster::{Cluster, Event};
//!
//! let node = Cluster::builder().name("web-1").key_file("group.key");
//! let cluster = node.seed("seed.example:7101").join().await?;
//! let mut events = cluster.events();
//!
//! // Waits for the acknowledgements of all members.
//! let outcome = cluster.send("cache v42 is void").await?;
//! println!("{}", outcome.reach());
//!
//! while let Some(event) = events.next().await {
//!     match event {
//!         Event::Message { from, payload, .. } => println!("{from}: {payload:?}"),
//!         Event::Failed(member) => println!("{member} has failed"),
//!         _ => {}
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # Join a cluster with your own I/O
//!
//! [`Endpoint`](cluster::Endpoint) is the same node as a sans-IO state machine. You pass it datagrams and the time, and
//! poll it for events, datagrams to send and its next deadline. This loop does not encrypt; `examples/endpoint.rs` adds a
//! key, and sends messages.
//!
//! ```no_run
//! use std::net::UdpSocket;
//! use std::time::{Duration, Instant, UNIX_EPOCH};
//!
//! use rumormill::cluster::Endpoint;
//! use rumormill::{Epoch, SocketPeer};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let (socket, start) = (UdpSocket::bind("127.0.0.1:0")?, Instant::now());
//! let epoch = Epoch(UNIX_EPOCH.elapsed()?.as_millis() as u64);
//! let id = SocketPeer::new(socket.local_addr()?, epoch);
//! let mut entropy = [0; 32];
//! getrandom::fill(&mut entropy)?;
//! let builder = Endpoint::builder().seeds(["127.0.0.1:7101".parse()?]);
//! let mut node = builder.start(id, &entropy, start.elapsed())?;
//!
//! let mut buffer = [0; 1 << 16];
//! while let Some(deadline) = node.poll_timeout() {
//!     let wait = deadline.saturating_sub(start.elapsed());
//!     socket.set_read_timeout(Some(wait.max(Duration::from_millis(1))))?;
//!     if let Ok((length, source)) = socket.recv_from(&mut buffer) {
//!         node.handle_datagram(start.elapsed(), source, &mut buffer[..length]);
//!     }
//!     node.handle_timeout(start.elapsed());
//!     while let Some(output) = node.poll(start.elapsed()) {
//!         println!("{output:?}");
//!     }
//!     while let Some(transmit) = node.poll_transmit(1) {
//!         let _may_be_lost = socket.send_to(transmit.contents, transmit.destination);
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # Write a protocol
//!
//! A [`Protocol`] handles messages, timers and requests, and acts only through its [`Context`]. This one floods the
//! highest version number. The tutorial in `docs/writing.md` checks, simulates and runs a similar one.
//!
//! ```
//! use rumormill::{Context, Never, Peer, Protocol};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
//! struct Newest(u64);
//!
//! impl<P: Peer> Protocol<P> for Newest {
//!     type Message = u64; // to and from other nodes
//!     type Request = u64; // from the application
//!     type Notice = u64; // to the application
//!     type Timer = Never;
//!
//!     fn on_request(&mut self, context: &mut Context<'_, P, Self>, version: u64) {
//!         if version > self.0 {
//!             self.0 = version;
//!             context.notify(version);
//!             context.send_to_neighbors(version, 3);
//!         }
//!     }
//!
//!     fn on_message(&mut self, context: &mut Context<'_, P, Self>, _from: P, version: u64) {
//!         self.on_request(context, version);
//!     }
//! }
//! ```
//!
//! # Built-in protocols
//!
//! `Cluster`, `Endpoint` and `rumormill run` all run the [`Standard`](stacks::standard::Standard) stack:
//! [membership](protocols::membership) (SWIM with Lifeguard) or a partial view, [broadcast](protocols::streams),
//! [confirmations](protocols::reach) and [search](protocols::search).
//!
//! The `Protocol` interface and the following algorithms are from "The Art of Programming Gossip-based Systems" (Eugster,
//! Felber and Le Fessant, 2007), called *the paper* in these docs:
//!
//! | algorithm of the paper | module | used by the node |
//! |---|---|---|
//! | 4, neighbour management | [`neighbor_management`](protocols::neighbor_management) | with a partial view |
//! | 5, infect-and-die broadcast | [`renyi_erdos`](protocols::renyi_erdos) | no |
//! | 6, random walk | [`random_walk`](protocols::random_walk) | with a partial view |
//! | 7, Gnutella search | [`search`](protocols::search) | yes |
//! | 8, CYCLON | [`cyclon`](protocols::cyclon) | with a partial view |
//!
//! [`periodic_gossip`](protocols::periodic_gossip) has the classic push, pull and rumor mongering, which the node does not
//! use either. The stacks [`Broadcast`](stacks::broadcast::Broadcast) and [`Member`](stacks::member::Member) are **kept
//! only for compatibility**; new code uses `Cluster` or `Endpoint`.
//!
//! # Features
//!
//! A library depends on this crate with `default-features = false`, and selects what it needs. Without any feature, the
//! crate re-exports [`rumormill_core`], and is `no_std` with `alloc`.
//!
//! | feature | adds |
//! |---|---|
//! | `encryption` | keys for `Endpoint`, also in `no_std` |
//! | `node` | `Cluster`, and the module `node`: the low-level tokio driver, with encryption |
//! | `agent` | `node`, and the module `agent`: the control socket and the HTTP server |
//! | `models` | the module `models`: the model checker, exact probabilities and the simulator |
//! | `stress` | `models`, and the module `models::stress`: complete nodes under faults, also with your own protocol |
//! | `suites` | `models`, and the module `suites`: the properties of the built-in protocols |
//! | `cli` | the `rumormill` command with the subcommands that run and operate nodes |
//! | `command` (default) | all subcommands |
//!
#![cfg_attr(not(feature = "node"), doc = "[`Cluster`]: #features")]
#![cfg_attr(not(feature = "agent"), no_std)]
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
