//! Partial-view membership, for clusters that are too large for a full member list: each node knows
//! a random sample of the others, and estimates the cluster size.
//!
//! In the diagram, each `name: Type` is a layer, and the arrows are requests and notices.
//!
//! ```text
//!                     application
//!        leave │  ▲ ended    supply, │  ▲ counted,     ▲ at most
//!              │  │         estimate ▼  │ averaged      │ n nodes
//!              │  │            census: SizeEstimator ───┤
//!              │  │            ▲ sampled │ wanted       │
//!              ▼  │            │         ▼ (walks)      │
//!           overlay: Overlay ──┴─────────┘     size: FixedSize
//! ```
//!
//! This stack reports the cluster size to the layers above. At first it reports a configured size,
//! and later the upper bound of each estimate. The [`rendezvous`] layer receives that bound, too.
//! That layer merges separate overlays that share a *seed*, a configured address for joining.

use alloc::vec::Vec;

use rumormill_contract::{Peer, Route, stack};
use serde::{Deserialize, Serialize};

use crate::protocols::fixed_size::{self, FixedSize};
use crate::protocols::rendezvous::{self, Rendezvous};
use crate::protocols::sample_and_collide::{self, Request as Sample};
use crate::protocols::{averaging, random_walk, system_size};
use crate::stacks::overlay::{self, Overlay};
use crate::stacks::size_estimator::{self, SizeEstimator};

stack! {
    /// The partial view: the CYCLON overlay, with the size estimator and the rendezvous on top.
    pub struct PartialView<P> notifies Notice<P> {
        overlay: Overlay(Overlay<P>) => route_overlay,
        size: Size(FixedSize) => route_size,
        census: Census(SizeEstimator<P>) => route_estimator,
        rendezvous: Rendezvous(Rendezvous<P>) => route_rendezvous,
    }
}

/// What the layers report.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// The view, and random walks.
    Overlay(overlay::Notice<P>),
    /// The size of the cluster, and averages.
    Census(size_estimator::Notice<P>),
    /// For other layers: an upper bound on the cluster size.
    AtMost(u32),
    /// This seed has never answered. It is retried indefinitely.
    SilentContact(P),
}

/// The tag of the random walks that the size estimator starts. A walk's result repeats its tag,
/// which tells this stack where to route the result. The application uses other tags.
const SAMPLE: u8 = u8::MAX;

/// The greatest tag that the application may give to a walk.
pub const LAST_TAG: u8 = SAMPLE - 1;

impl<P: Peer> PartialView<P> {
    /// A node with these layers. `size` is the approximate number of nodes, used until the first
    /// estimate.
    #[must_use]
    pub fn new(
        size: u32,
        overlay: Overlay<P>,
        census: SizeEstimator<P>,
        rendezvous: Rendezvous<P>,
    ) -> Self {
        Self { overlay, size: FixedSize { size }, census, rendezvous }
    }
}

impl<P: Peer> Request<P> {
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

    /// Replaces the seeds that the rendezvous contacts.
    #[must_use]
    pub fn contacts(seeds: Vec<P>) -> Self {
        Self::Rendezvous(rendezvous::Request::Contacts(seeds))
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

fn route_size<P: Peer>(size: fixed_size::Notice) -> Route<Request<P>, Notice<P>> {
    Route::Application(Notice::AtMost(size.0))
}

fn route_estimator<P: Peer>(notice: size_estimator::Notice<P>) -> Route<Request<P>, Notice<P>> {
    match notice {
        size_estimator::Notice::Size(system_size::Notice::AtMost(size)) => {
            Route::Layer(Request::Rendezvous(rendezvous::Request::Size(size)))
        }
        size_estimator::Notice::Sampling(sample_and_collide::Notice::Wanted) => {
            Route::Layer(Request::Overlay(overlay::Request::random_node(SAMPLE)))
        }
        other => Route::Application(Notice::Census(other)),
    }
}

fn route_rendezvous<P: Peer>(notice: rendezvous::Notice<P>) -> Route<Request<P>, Notice<P>> {
    match notice {
        rendezvous::Notice::Size(size) => Route::Application(Notice::AtMost(size)),
        rendezvous::Notice::Silent(seed) => Route::Application(Notice::SilentContact(seed)),
    }
}

fn sampled<P: Peer>(request: Sample<P>) -> Request<P> {
    Request::Census(size_estimator::Request::Sampling(request))
}
