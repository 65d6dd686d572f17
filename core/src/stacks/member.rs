//! Broadcast, search and size estimation on a random overlay (Figure 1 of Eugster et al., 2007).
//!
//! The overlay maintains a random set of neighbours, called the *view*. Broadcast and search send
//! their messages to nodes in that view.
//!
//! This stack is kept for compatibility. A cluster node instead runs
//! [`standard`](crate::stacks::standard).
//!
//! In the diagram, each `name: Type` is a layer, and the arrows are requests and notices.
//!
//! ```text
//!                             application
//!   broadcast │  ▲ delivered   search, │  ▲ asked, hit,   │ supply,    ▲ size
//!             ▼  │             matches ▼  │ ended          ▼ estimate   │
//!      broadcast: Broadcast       search: Search         census: SizeEstimator
//!             │       ▲ size bound      │                   │    │ ▲ sampled node
//!             │       └─────────────────│───────────────────┘    │
//!             └────────────┬────────────┘                        │
//!                          ▼ neighbours                          ▼ walks
//!                          └───────────── overlay: Overlay ──────┘
//! ```
//!
//! The broadcast layer computes its fanout from the upper bound of the estimated cluster size.
//! When the estimator needs a random node, the overlay takes a random walk, and returns the node at
//! which the walk has ended.
//!
//! All nodes of a cluster must run the same stack, since each message is tagged with its layer's
//! position in the stack.

use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::protocols::random_walk;
use crate::protocols::renyi_erdos;
use crate::protocols::sample_and_collide::{self, Request as Sample};
use crate::protocols::search::{self, Mode, Search};
use crate::protocols::{averaging, system_size};
use crate::rumor::Id;
use crate::stacks::broadcast::{self, Broadcast};
use crate::stacks::overlay::{self, Overlay};
use crate::stacks::size_estimator::{self, SizeEstimator};
use crate::{Peer, Route, rumor, stack};

stack! {
    /// The overlay, with broadcast, search and the size estimator on top. Kept for compatibility;
    /// the node runs [`Standard`](crate::stacks::standard::Standard).
    pub struct Member<P> notifies Notice<P> {
        overlay: Overlay(Overlay<P>) => route_overlay,
        broadcast: Broadcast(Broadcast<P>) => route_broadcast,
        search: Search(Search<P>) => route_search,
        census: Census(SizeEstimator<P>) => route_estimator,
    }
}

/// What the stack reports to the application.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// The view, and random walks.
    Overlay(overlay::Notice<P>),
    /// Broadcast messages.
    Rumor(rumor::Notice<P>),
    /// Searches of this node and of others.
    Search(search::Notice<P>),
    /// The size of the cluster, and averages.
    Census(size_estimator::Notice<P>),
}

/// The tag of the random walks that the size estimator starts. A walk's result repeats its tag,
/// which tells this stack where to route the result. The application uses other tags.
const SAMPLE: u8 = u8::MAX;

/// The greatest tag that the application may give to a walk.
pub const LAST_TAG: u8 = SAMPLE - 1;

impl<P: Peer> Member<P> {
    /// A node that broadcasts, searches and estimates the size over the view of the overlay.
    #[must_use]
    pub fn new(
        overlay: Overlay<P>,
        broadcast: Broadcast<P>,
        search: Search<P>,
        census: SizeEstimator<P>,
    ) -> Self {
        Self { overlay, broadcast, search, census }
    }
}

impl<P: Peer> Request<P> {
    /// Broadcasts a message.
    #[must_use]
    pub fn broadcast(payload: Bytes) -> Self {
        Self::Broadcast(broadcast::Request::broadcast(payload))
    }

    /// Searches for `text`, of at most [`MAX_QUERY`](search::MAX_QUERY) bytes. Hits are reported
    /// with the tag.
    #[must_use]
    pub fn search(tag: u8, text: Bytes, mode: Mode) -> Self {
        Self::Search(search::Request::Search { tag, text, mode })
    }

    /// Answers a [`search::Notice::Asked`]: this node has these results.
    #[must_use]
    pub fn matches(id: Id<P>, results: Vec<Bytes>) -> Self {
        Self::Search(search::Request::Matches { id, results })
    }

    /// Takes a random walk to a random node ([`overlay::Request::random_node`]). The result repeats
    /// `tag`, which is capped at [`LAST_TAG`].
    #[must_use]
    pub fn random_node(tag: u8) -> Self {
        Self::Overlay(overlay::Request::random_node(tag.min(LAST_TAG)))
    }

    /// Sets this node's input to averaging. Later runs of averaging report the mean, the minimum
    /// and the maximum of all nodes' inputs.
    #[must_use]
    pub fn supply(value: i64) -> Self {
        Self::Census(size_estimator::Request::Averaging(averaging::Request(value)))
    }

    /// Starts a one-off estimate of the cluster size by Sample & Collide. The continuous estimate
    /// by averaging is not affected.
    #[must_use]
    pub fn estimate_size() -> Self {
        sampled(Sample::Estimate)
    }

    /// Leaves the cluster, and announces it to the nodes that know this one. Stop the node
    /// afterwards.
    #[must_use]
    pub fn leave() -> Self {
        Self::Overlay(overlay::Request::leave())
    }
}

fn route_overlay<P: Peer>(notice: overlay::Notice<P>) -> Route<Request<P>, Notice<P>> {
    use random_walk::Notice::{Ended, Failed};
    match notice {
        overlay::Notice::Walk(Ended { tag: SAMPLE, at, .. }) => {
            Route::Layer(sampled(Sample::Sampled(at)))
        }
        overlay::Notice::Walk(Failed { tag: SAMPLE, .. }) => Route::Layer(sampled(Sample::Lost)),
        other => Route::Application(Notice::Overlay(other)),
    }
}

fn route_broadcast<P: Peer>(notice: rumor::Notice<P>) -> Route<Request<P>, Notice<P>> {
    Route::Application(Notice::Rumor(notice))
}

fn route_search<P: Peer>(notice: search::Notice<P>) -> Route<Request<P>, Notice<P>> {
    Route::Application(Notice::Search(notice))
}

fn route_estimator<P: Peer>(notice: size_estimator::Notice<P>) -> Route<Request<P>, Notice<P>> {
    match notice {
        size_estimator::Notice::Size(system_size::Notice::AtMost(size)) => {
            let size = renyi_erdos::Request::Size(size);
            Route::Layer(Request::Broadcast(broadcast::Request::Forward(size)))
        }
        size_estimator::Notice::Sampling(sample_and_collide::Notice::Wanted) => {
            Route::Layer(Request::Overlay(overlay::Request::random_node(SAMPLE)))
        }
        other => Route::Application(Notice::Census(other)),
    }
}

fn sampled<P: Peer>(request: Sample<P>) -> Request<P> {
    Request::Census(size_estimator::Request::Sampling(request))
}
