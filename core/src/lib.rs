//! The sans-IO core of rumormill: gossip protocols as pure state machines, for `no_std` with
//! `alloc`.
//!
//! # Joining a cluster
//!
//! [`Endpoint`](cluster::Endpoint) is a complete node: SWIM membership, confirmed broadcast,
//! [topics](cluster::topics), [queries](cluster::queries), a [replicated map](cluster::map) and, with
//! the feature `encryption`, keys. You provide the socket and the clock; its documentation has the
//! event loop. With tokio, use `rumormill::Cluster`, which provides both.
//!
//! ```
//! # use rumormill_core as rumormill;
//! use std::time::Duration;
//!
//! use rumormill::cluster::Endpoint;
//! use rumormill::{Epoch, SocketPeer};
//!
//! // A real node takes its epoch from the clock, and its entropy from a secure generator.
//! let id = SocketPeer::new("192.0.2.2:7101".parse()?, Epoch(1));
//! let entropy = [7; 32];
//! let seed = "192.0.2.1:7101".parse()?;
//! let mut node = Endpoint::builder().seeds([seed]).start(id, &entropy, Duration::ZERO)?;
//! node.broadcast(Duration::ZERO, "hello")?;
//! while let Some(transmit) = node.poll_transmit(1) {
//!     println!("send {} bytes to {}", transmit.contents.len(), transmit.destination);
//! }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Writing a protocol
//!
//! Implement [`Protocol`]. Its handlers act through a [`Context`], which has the three interfaces of
//! "The Art of Programming Gossip-based Systems" (Eugster, Felber, Le Fessant, 2007; *the paper* in
//! these docs): [randomness](Randomness), the [view](Neighborhood) and communication.
//!
//! ```
//! # use rumormill_core as rumormill;
//! use rumormill::{Context, Never, Peer, Protocol};
//! use serde::{Deserialize, Serialize};
//!
//! /// Forwards each new maximum to three random neighbours.
//! #[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
//! struct Maximum(u64);
//!
//! impl<P: Peer> Protocol<P> for Maximum {
//!     type Message = u64;
//!     type Timer = Never;
//!     type Request = u64;
//!     type Notice = u64;
//!
//!     fn on_request(&mut self, context: &mut Context<'_, P, Self>, value: u64) {
//!         if value > self.0 {
//!             self.0 = value;
//!             context.notify(value);
//!             context.send_to_neighbors(value, 3);
//!         }
//!     }
//!
//!     fn on_message(&mut self, context: &mut Context<'_, P, Self>, _from: P, value: u64) {
//!         self.on_request(context, value);
//!     }
//! }
//! ```
//!
//! A [`Node`] combines a protocol with its view, the set of its neighbours. It takes one [`Event`]
//! and emits its [`Effect`]s, and reads no clock, socket or global random generator. So the same
//! protocol code runs in the model checker and in an `Endpoint` that [hosts](cluster::hosting) it.
//!
//! [`protocols`] has the built-in protocols, including the paper's algorithms, and [`stacks`]
//! composes them. [`analysis`] predicts their behaviour.
#![no_std]
#![cfg_attr(docsrs, feature(doc_cfg))]
#![forbid(unsafe_code)]

extern crate alloc;

pub mod analysis;
pub mod cluster;
mod contract;
pub mod driver;
pub mod keys;
pub mod protocols;
pub mod reach;
pub mod rumor;
pub mod stacks;
pub mod subject;
pub mod trace;
mod transport;
mod util;
pub mod wire;

pub use bytes;
pub use rand;

pub use contract::callable::{CallId, Callable};
pub use contract::durable::{Durable, Encoded};
pub use contract::effects::{Effect, Effects, Event};
pub use contract::neighborhood::{MAX_FAILED, Neighborhood, NotAdded};
pub use contract::node::Node;
pub use contract::peer::{Epoch, Peer, SocketPeer};
pub use contract::protocol::{Change, Context, MAX_CHANGES, Never, Outbox, Peers, Protocol, Ticks};
pub use contract::randomness::{
    Bias, Draw, FromRng, MAX_FANOUT, NotAProbability, Positions, Randomness, Recorder, Script,
    first_subset,
};
pub use contract::stack::{MAX_REQUESTS, Pending, Route, RouteIn, Wiring};
pub use util::set::{SET, as_set};
pub use util::{peer_index, seen};

/// What the project's other crates need. These are not part of the public API, and change in any release.
#[doc(hidden)]
pub mod unstable {
    pub mod ages {
        pub use crate::protocols::ages::*;
    }
    pub mod buffer {
        pub use crate::util::buffer::copy_into;
    }
    pub mod collecting {
        pub use crate::protocols::collecting::*;
    }
    pub mod currency {
        pub use crate::protocols::currency::*;
    }
    pub mod departure {
        pub use crate::protocols::departure::*;
    }
    pub mod duration {
        pub use crate::cluster::config::duration::parse;
    }
    pub mod events {
        pub use crate::cluster::event::messages::Messages;
    }
    pub mod exchange {
        pub use crate::driver::session::exchange::*;
    }
    pub mod fanout {
        pub use crate::protocols::fanout::*;
    }
    pub mod former_stacks {
        pub use crate::stacks::former::*;
    }
    pub mod handover {
        pub use crate::protocols::handover::*;
    }
    pub mod hosting {
        pub use crate::cluster::builder::host_observed;
        pub use crate::cluster::hosting::observer::{Observation, Observer};
        pub use crate::cluster::hosting::record::Codec;
        pub use crate::contract::durable::assert_durable;
        pub use crate::contract::node::run_hosted;
    }
    pub mod lifecycle {
        pub use crate::protocols::lifecycle::*;
    }
    pub mod mechanisms {
        pub use crate::cluster::endpoint::mechanisms::*;
    }
    pub mod negotiation {
        pub use crate::protocols::negotiation::*;
    }
    pub mod noise {
        pub use crate::driver::session::noise::*;
    }
    pub mod path {
        pub use crate::protocols::path::*;
    }
    pub mod pruning {
        pub use crate::protocols::pruning::*;
    }
    pub mod reachability {
        pub use crate::cluster::endpoint::incompleteness::*;
    }
    pub mod replacement {
        pub use crate::protocols::replacement::*;
    }
    pub mod roll_call {
        pub use crate::protocols::roll_call::*;
    }
    pub mod securing {
        pub use crate::cluster::endpoint::securing::*;
    }
    pub mod stack {
        pub use crate::cluster::config::layers::standard_stack;
    }
    pub mod storage {
        pub use crate::cluster::builder::check_cluster;
    }
    pub mod text {
        pub use crate::util::text::*;
    }
    pub mod trace {
        pub use crate::trace::section::{HOSTED, RELEASE, Section};
    }
    pub mod queueing {
        pub use crate::cluster::endpoint::queueing::*;
    }
    pub mod transmit {
        pub use crate::driver::transmit::Transmits;
    }
}
