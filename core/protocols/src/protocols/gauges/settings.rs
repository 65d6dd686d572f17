//! The settings, requests and notices of [`gauges`](super).
//!
//! A *gauge* is a named number that a node sets locally. A *collection* is one request to aggregate
//! a gauge over many members.

use alloc::vec::Vec;

use rumormill_contract::Ticks;
use rumormill_contract::subject::Subject;
use serde::{Deserialize, Serialize};

use crate::protocols::gauges::{Group, Report, Value};

/// The maximum number of gauges per node.
pub const MAX_GAUGES: usize = 1024;

/// The settings of a node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The polling interval. A node splits the members of a collection into *branches*, and the
    /// first member of each branch collects that branch's values. The node polls that member until
    /// it reports.
    pub period: Ticks,
    /// How many periods a branch's first member may stay silent before it is replaced. Must be
    /// below 255.
    pub patience: u8,
    /// The number of branches into which a node splits a collection. Above 0.
    pub fanout: u8,
    /// Limits the number of concurrent collections, counting both this node's own and those that it
    /// runs for other nodes. At this limit, requests of the local application are refused. Requests
    /// of other nodes are refused at twice this limit.
    pub collections: u32,
}

impl Settings {
    /// Returns the default settings for this period. A silent member is polled three times before
    /// it is replaced. The small fanout limits the number of replies that the asking node receives.
    #[must_use]
    pub fn every(period: Ticks) -> Self {
        Self { period, patience: 4, fanout: 4, collections: 1024 }
    }
}

/// Identifies a collection within one node. Also serves as that collection's periodic timer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct CollectionId(pub(super) u64);

/// What the application asks for.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request<P> {
    /// Sets a gauge of this node.
    Set(Subject, Value),
    /// Removes a gauge of this node.
    Remove(Subject),
    /// Aggregates a gauge. [`Notice::Started`] follows at once.
    Collect {
        /// The gauge.
        name: Subject,
        /// The members to ask, without duplicates. Members with the same group are aggregated
        /// together.
        members: Vec<(P, Group)>,
        /// The time after which the result is reported, even if it is incomplete.
        timeout: Ticks,
    },
}

/// What the application learns.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Notice<P> {
    /// The request was rejected for lack of capacity.
    Refused,
    /// A collection has started.
    Started(CollectionId),
    /// The result of a collection.
    Collected(CollectionId, Report<P>),
}
