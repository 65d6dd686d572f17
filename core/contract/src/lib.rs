//! The contract between a protocol and the driver, simulator or model checker that runs it.
//!
//! This crate holds [`Protocol`] and its [`Context`], the [`Node`] that turns an [`Event`] into [`Effects`], the
//! [`Randomness`] whose draws can be enumerated, and the formats for the [`wire`] and for a [`trace`]. It depends on
//! no other crate of rumormill, and reads no clock, socket or global random generator. Programs use it through the
//! crate `rumormill`.
#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;

mod callable;
mod durable;
mod effects;
mod neighborhood;
mod node;
mod peer;
mod protocol;
mod randomness;
pub mod reach;
pub mod record;
pub mod rumor;
mod stack;
pub mod subject;
pub mod trace;
pub mod util;
pub mod wire;

pub use bytes;
pub use rand;

pub use callable::{CallId, Callable};
pub use durable::{Durable, Encoded, assert_durable};
pub use effects::{Effect, Effects, Event};
pub use neighborhood::{MAX_FAILED, MAX_MEMBERS, Neighborhood, NotAdded};
pub use node::{Input, Node, Overstep, run_hosted};
pub use peer::{Epoch, Peer, SocketPeer};
pub use protocol::{Change, Context, MAX_CHANGES, Never, Outbox, Peers, Protocol, Ticks};
pub use randomness::{
    Bias, Draw, FromRng, MAX_FANOUT, NotAProbability, Positions, Randomness, Recorder, Script,
    first_subset,
};
pub use stack::{MAX_REQUESTS, Pending, Route, RouteIn, Wiring};
pub use util::set::{SET, as_set};
