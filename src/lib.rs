//! Gossip protocols whose state machines are model-checked, and then run unchanged on sockets.
//!
//! The built-in protocols form a cluster node that needs no broker. It has SWIM membership, reliable broadcast,
//! [topics](cluster::topics), [queries](cluster::queries), [gauges](cluster::gauges), a [replicated map](cluster::map) and
//! [sharding](cluster::placement), over UDP, TCP or mutual TLS. A sender learns which members have its message or write.
//! You can also write a protocol of your own, model-check it, and [host](cluster::hosting) it in the node.
//!
//! | to | start with | feature |
//! |---|---|---|
//! | join a cluster from tokio, another executor or blocking code | [`Cluster`] | `node` |
//! | join a cluster with your own I/O, or in `no_std` | [`Endpoint`](cluster::Endpoint) | none |
//! | write a protocol, check it and host it | [`Protocol`] | none; `models` to check it |
//!
//! Applications mostly need the module [`cluster`], with types such as [`cluster::Event`] and
//! [`cluster::Config`]. Most other items are for the authors of protocols. The command `rumormill`
//! is the package `rumormill-cli`.
//!
//! # Join a cluster with tokio
//!
//! [`Cluster`] is a handle to a node that runs in a background task. The guide is `docs/service/README.md`.
//!
//! ```no_run
//! # #[cfg(feature = "node")]
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! use rumormill::cluster::{Cluster, Event, Live};
//!
//! let node = Cluster::builder().name("web-1").key_file("group.key");
//! let cluster = node.seed("seed.example:7101").join().await?;
//! let mut events = cluster.events();
//!
//! // Waits for the acknowledgements of all live members.
//! cluster.send("invalidate cache v42").confirmed_by(Live).await?.into_result()?;
//!
//! // Every member has a replica of the map, and reads it locally.
//! cluster.map().put("flags/dark-mode", "on").confirmed_by(Live).await?.into_result()?;
//! println!("{:?}", cluster.map().get("flags/dark-mode"));
//!
//! // Each member publishes a typed state, and can watch those of the others.
//! let ports = cluster.member_state::<u16>("port");
//! ports.set(&8080).await?;
//! println!("{:?}", ports.watch().next().await);
//!
//! // A publication goes only to the subscribers of its topic.
//! let mut orders = cluster.subscribe("orders.*").await?;
//! cluster.publish("orders.eu", "two pizzas").await?;
//! println!("{:?}", orders.next().await);
//!
//! // A query yields a reply for each member.
//! cluster.respond("version", |_| async { Ok("1.4.2") })?;
//! let mut replies = cluster.query("version", "").await?;
//! while let Some(reply) = replies.next().await {
//!     println!("{}: {:?}", reply.from, reply.answer);
//! }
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
//! let socket = UdpSocket::bind("127.0.0.1:0")?;
//! let start = Instant::now();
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
//! # Write a protocol, and host it
//!
//! A [`Protocol`] handles messages, timers and requests, and acts only through its [`Context`]. This one floods the
//! highest version number. The tutorial in `docs/check/README.md` checks, simulates and runs a similar one.
//!
//! ```
//! use rumormill::{Context, Never, Peer, Protocol, wire_by_serde};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
//! struct Newest(u64);
//! wire_by_serde!(Newest);
//!
//! impl<P: Peer> Protocol<P> for Newest {
//!     type Message = Self; // to and from other nodes
//!     type Request = u64; // from the application
//!     type Notice = u64; // to the application
//!     type Timer = Never;
//!
//!     fn on_request(&mut self, context: &mut Context<'_, P, Self>, version: u64) {
//!         if version > self.0 {
//!             self.0 = version;
//!             context.notify(version);
//!             context.send_to_neighbors(Self(version), 3);
//!         }
//!     }
//!
//!     fn on_message(&mut self, context: &mut Context<'_, P, Self>, _from: P, theirs: Self) {
//!         self.on_request(context, theirs.0);
//!     }
//! }
//!
//! # #[cfg(feature = "node")]
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! // Its neighbours are the members that host the same name and version.
//! let node = rumormill::Cluster::builder().key_file("group.key").protocol("newest", 1, Newest(0));
//! let cluster = node.seed("seed.example:7101").join().await?;
//! cluster.protocol::<Newest>("newest")?.request(7).await?;
//! # Ok(())
//! # }
//! ```
//!
//! # Built-in protocols
//!
//! `Cluster`, `Endpoint` and `rumormill run` are three interfaces to the same node. The crate
//! [`rumormill_protocols`] has that node's state machines, each documented with pseudo-code. By default,
//! a node knows all members. In very large clusters it can keep a *partial view* of a few
//! neighbours instead.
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
//! [`periodic_gossip`](protocols::periodic_gossip) implements the classic push, pull and rumor
//! mongering protocols. The node does not use them.
//!
//! # Features
//!
//! The default feature is `node`. Without any feature, the crate is `no_std` with `alloc`.
//!
//! | feature | adds |
//! |---|---|
//! | `encryption` | keys for `Endpoint`, also in `no_std` |
//! | `node` (default) | `encryption`, `Cluster` with the async parts of [`cluster`], `Key::generate`, and the module `node` |
//! | `tls` | `node`, and the module `cluster::tls`: mutual TLS; with `agent`, HTTPS |
//! | `srv` | `node`, and seeds from DNS SRV records |
//! | `search` | `node`, and the catalogues `Memory` and `Files`, from which a node answers searches |
//! | `metrics` | `node`, and `agent::render_metrics`: the node's metrics for Prometheus |
//! | `agent` | `metrics`, and the rest of the module `agent`: the control socket and the HTTP server |
//! | `models` | the module `models`: the model checker, exact probabilities and the simulator |
//! | `stress` | `models`, and the module `models::stress`: complete nodes under faults, also with your own protocol |
//! | `suites` | `models`, and the module `suites`: the properties and seeded bugs of the built-in protocols |
//!
#![cfg_attr(not(feature = "node"), doc = "[`Cluster`]: #features")]
#![no_std]
#![cfg_attr(docsrs, feature(doc_cfg))]
#![forbid(unsafe_code)]

#[cfg(feature = "metrics")]
pub mod agent;
pub mod cluster;
#[cfg(feature = "models")]
pub mod models;
#[cfg(feature = "node")]
pub mod node;
pub mod protocols;

pub use rumormill_contract::util::seen;
pub use rumormill_contract::{
    Bias, CallId, Callable, Change, Context, Durable, Effect, Effects, Epoch, Event, FromRng,
    MAX_FANOUT, Neighborhood, Never, Node, NotAdded, Peer, Peers, Pending, Protocol, Randomness,
    Route, SocketPeer, Ticks, Wiring, as_set, stack, wire_by_serde,
};
pub use rumormill_contract::{bytes, rand, reach, rumor};
pub use rumormill_protocols::keys;
#[cfg(feature = "node")]
pub use rumormill_tokio::Cluster;

/// Analytical models of gossip: how a rumor spreads, what a confirmation or a search costs, and how large a cluster is.
pub mod analysis {
    pub use rumormill_protocols::analysis::{
        Group, Number, Reached, Refused, Targets, delivery, infect_and_die, lockstep, logistic,
        reach,
    };

    /// How completely a search must find the holders of a file.
    pub mod recall {
        pub use rumormill_protocols::analysis::recall::RequiredRecall;
    }

    /// Confidence intervals for the size of a cluster.
    pub mod size {
        pub use rumormill_protocols::analysis::size::Size;
    }
}

/// Runs one machine on datagrams and deadlines, without I/O.
///
/// Only a protocol that manages its own view needs a [`Driver`](driver::Driver). An [`Endpoint`](cluster::Endpoint)
/// hosts all others.
pub mod driver {
    pub use rumormill_protocols::driver::{
        Counters, Driver, DriverConfig, DriverError, Dropped, Incoming, Loss, MAX_DATAGRAM,
        Mismatch, Outgoing, Recording, Refusals, SendFailure, SendFailures, Transmit, Work,
    };
}

/// What the authors of a [`Protocol`] need only now and then.
pub mod protocol {
    pub use rumormill_contract::{
        Draw, Encoded, NotAProbability, Outbox, Positions, Recorder, RouteIn, Script,
    };
}

/// Protocols that are composed of several layers with [`stack!`].
pub mod stacks {
    pub use rumormill_protocols::stacks::{delivery, neighbors};
}

/// The names of topics, queries and gauges, and the patterns that match them.
pub mod subject {
    pub use rumormill_contract::subject::{InvalidSubject, Pattern, Subject};
}

/// The properties and the seeded bugs of the built-in protocols, as `rumormill check` runs them.
#[cfg(feature = "suites")]
pub mod suites {
    pub use rumormill_suites::{BugReport, PropertyReport, Report, Suite, SuiteError, catalogue};
}

/// Replays recorded runs. [`rumormill_contract::trace`] describes the format.
pub mod trace {
    pub use rumormill_contract::trace::{
        Difference, ReplayError, Replayed, SectionError, Title, replay, replay_protocol,
    };
}

/// Encodes messages for datagrams. [`rumormill_contract::wire`] describes the format.
///
/// For most messages, [`wire_by_serde!`] implements [`Wire`](wire::Wire).
pub mod wire {
    pub use rumormill_contract::wire::{
        DEFAULT_MAX_DATAGRAM, Header, Label, LabelTooLong, Malformed, Reader, Wire, Writer,
        decode_frame, encode_frame,
    };
}

#[cfg(all(doctest, feature = "agent", feature = "stress"))]
mod doctests;
