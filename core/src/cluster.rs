//! A complete cluster node without I/O.
//!
//! [`Endpoint`] is the node that `rumormill run` and the tokio `Cluster` run: membership, reliable
//! broadcast, confirmations, search, a replicated [`map`], [`topics`], [`queries`], [`gauges`] and [`placement`], over
//! the same sessions as a [`Driver`](rumormill_protocols::driver::Driver). A [`Config`] configures it, and
//! it reports flat [`Event`]s. It can [host](hosting) protocols of the application, too.
//! Tests run endpoints on a simulated [`network`].
//!
//! `Driver` is generic over the protocol, and `Endpoint` is not. So the node can gain layers without
//! a change to the types that applications name.

// Terms in the comments of this module:
// - A *machine* is a protocol's state machine. The node's main machine is the *protocol stack*
//   `Standard`, which runs membership, broadcast and search. The other machines run *beside* the
//   stack: they read its set of neighbours, but cannot change that set.
// - The *list* is the member list, or the membership protocol that keeps it.
// - A *review* is the housekeeping that runs once per probe interval.

mod advice;
pub mod builder;
pub mod config;
mod confirm;
mod context;
pub mod endpoint;
pub mod event;
mod lifecycle;
mod member;
mod metrics;
pub mod network;
mod release;
mod requirement;
mod roll_call;
mod services;
mod turnover;
mod view;

pub use builder::{EndpointBuilder, StartError};
pub use rumormill_contract::reach::{Outcome, Uncertainty, Unmet};
pub use rumormill_contract::util::histogram::Histogram;
pub use rumormill_protocols::driver::session::{Encryption, ForwardSecrecy};

pub use crate::transport::path::PathStats;
#[doc(hidden)]
pub use config::Limits;
pub use config::{Config, ConfigError, MAX_MESSAGE, OverlayConfig, Preset, Scheduler};
pub use endpoint::{Endpoint, EndpointDiagnostics, Output};
#[doc(hidden)]
pub use event::queue::EventQueue;
pub use event::{Event, Warning};
pub use lifecycle::{ForgetError, ForgetRule, NotReady, Stale};
pub use member::{Links, Member, MemberState};
pub use metrics::{ConfirmationCounts, Metrics};
pub use requirement::{All, Live, Recipients, Requirement, tag};
pub use services::broadcast::{RecentMessage, SendError, Unconfirmed};
pub use services::error::ServiceError;
pub use services::keys::{KeyList, KeyUsage, NextKey, RotateOptions, Rotation, RotationError};
pub use services::search::{Hit, SearchId};
pub use services::size::{Aggregate, Size};
pub use services::unflushed::{LeaveError, Unflushed};
pub use services::{gauges, hosting, map, placement, queries, reachability, topics};

use rumormill_contract::{Node, SocketPeer};
use rumormill_protocols::protocols::reach;
use rumormill_protocols::stacks::delivery;
use rumormill_protocols::stacks::standard::{self, Standard};

/// The name of the node's machine in a [trace](rumormill_contract::trace::Title).
pub const MACHINE: &str = "socket/standard";

type Machine = Node<SocketPeer, Standard<SocketPeer>>;
type Request = standard::Request<SocketPeer>;
type Notice = standard::Notice<SocketPeer>;
type Message = standard::Message<SocketPeer>;

fn reach_message(message: reach::Message) -> Message {
    Message::Delivery(delivery::Message::Reach(message))
}

#[cfg(test)]
mod testing;
