//! Gossip protocols as pure state machines.
//!
//! To write a protocol, implement [`Protocol`]. Its handlers use the three interfaces of "The Art
//! of Programming Gossip-based Systems" (Eugster, Felber, Le Fessant, 2007):
//! [randomness](Randomness), the [neighbourhood](Neighborhood) and communication (the methods of
//! [`Context`]).
//!
//! A [`Node`] is the state machine of one process: it takes one [`Event`] and returns its
//! [`Effect`]s. It reads no clock, no socket and no global source of randomness. So the machine
//! that runs on sockets is the one that the model checker explored.
#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;

pub mod analysis;
pub mod cluster;
mod effects;
pub mod endpoint;
mod id;
mod index;
pub mod keys;
mod neighborhood;
mod node;
mod peer;
pub mod places;
mod protocol;
pub mod protocols;
mod randomness;
pub mod reach;
pub mod rumor;
pub mod seen;
mod set;
mod stack;
pub mod stacks;
pub mod trace;
mod view;
pub mod wire;

pub use bytes;
pub use rand;

pub use effects::{Effect, Effects, Event};
pub use neighborhood::{MAX_FAILED, Neighborhood, NotAdded};
pub use node::Node;
pub use peer::{Epoch, Peer, SocketPeer};
pub use protocol::{Change, Context, MAX_CHANGES, Never, Outbox, Peers, Protocol, Ticks};
pub use randomness::{
    Bias, Draw, FromRng, MAX_FANOUT, NotAProbability, Positions, Randomness, Recorder, Script,
    first_subset,
};
pub use set::{SET, as_set};
pub use stack::{MAX_REQUESTS, Pending, Route, RouteIn, Wiring};
