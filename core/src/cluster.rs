//! A complete cluster node without I/O.
//!
//! [`Endpoint`] is the node that `rumormill run` and the tokio `Cluster` run: membership, reliable
//! broadcast, confirmations and search, over the sessions and timers of a
//! [`Driver`](crate::endpoint::Driver). A [`Config`] configures it, and it reports flat [`Event`]s.
//!
//! `Driver` is generic over the protocol, and `Endpoint` is not. So the node can gain layers without
//! a change to the types that applications name.

mod backpressure;
mod builder;
mod config;
mod duplicates;
mod endpoint;
mod event;
mod inbound;
mod keys;
mod leaving;
mod member;
mod metrics;
mod notices;
mod queue;
mod readiness;
mod recent;
mod requirement;
mod roster;
mod search;
mod sending;
mod separations;
mod size;

pub use crate::reach::Outcome;
pub use builder::{EndpointBuilder, StartError};
pub use config::{Config, ConfigError, MAX_MEMBERS, MAX_MESSAGE, OverlayConfig, Preset};
pub use endpoint::Endpoint;
pub use event::{Event, Warning};
pub use keys::{KeyList, KeyUsage, NextKey, RotateOptions, Rotation, RotationError};
pub use leaving::Unconfirmed;
pub use member::{Links, Member, MemberState};
pub use metrics::Metrics;
#[doc(hidden)]
pub use queue::EventQueue;
pub use readiness::NotReady;
pub use recent::RecentMessage;
pub use requirement::{Recipients, Requirement};
pub use search::{Hit, SearchId};
pub use sending::SendError;
pub use size::{Aggregate, Size};

use crate::stacks::standard::{self, Standard};
use crate::{Node, SocketPeer};

/// The name of the node's machine in a [trace](crate::trace::Title).
pub const MACHINE: &str = "socket/standard";

type Machine = Node<SocketPeer, Standard<SocketPeer>>;
type Request = standard::Request<SocketPeer>;
type Notice = standard::Notice<SocketPeer>;
