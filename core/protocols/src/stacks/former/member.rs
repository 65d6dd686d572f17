//! Broadcast, search and size estimation on a random overlay (Figure 1 of Eugster et al., 2007).
//!
//! The overlay maintains a random set of neighbours, called the *view*. Broadcast and search send
//! their messages to nodes in that view.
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

use rumormill_contract::{Peer, Route, rumor, stack};
use serde::{Deserialize, Serialize};

use crate::protocols::random_walk;
use crate::protocols::renyi_erdos;
use crate::protocols::sample_and_collide::{self, Request as Sample};
use crate::protocols::search::{self, Search};
use crate::protocols::system_size;
use crate::stacks::former::broadcast::{self, Broadcast};
use crate::stacks::overlay::{self, Overlay};
use crate::stacks::size_estimator::{self, SizeEstimator};

stack! {
    /// The overlay, with broadcast, search and the size estimator on top.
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
