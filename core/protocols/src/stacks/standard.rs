//! The standard stack, which `Endpoint`, `Cluster` and the agent run: membership, reliable
//! broadcast, confirmation and search.
//!
//! In the diagram, each `name: Type` is a layer, and the arrows are requests and notices.
//!
//! ```text
//!                              application
//!   broadcast, │  ▲ delivered,   search, │  ▲ asked, hit,   describe, │  ▲ joined, failed,
//!   send       ▼  │ reach        matches ▼  │ ended          leave    │  │ left, …
//!      delivery: Delivery           search: Search                    │  │
//!              │       ▲ size              │                          │  │
//!              └───────│─────────┬─────────┘                          ▼  │
//!                      │         ▼ neighbours
//!                      └───────────────────────── neighbors: Provider ───┘
//! ```
//!
//! The [provider] supplies the other layers with neighbours and with the size of the cluster. It is
//! either the full member list (SWIM) or, for very large clusters, an overlay with partial views
//! (CYCLON). The other layers are the same in both cases.
//!
//! All nodes of a cluster must run the same stack with the same provider.

use alloc::vec::Vec;

use bytes::Bytes;
use rumormill_contract::reach::Goal;
use rumormill_contract::rumor::Id;
use rumormill_contract::{Peer, Route, stack};
use serde::{Deserialize, Serialize};

use crate::protocols::membership::{self, Profile};
use crate::protocols::reach::RecipientSet;
use crate::protocols::search::{self, Mode, Search};
use crate::protocols::streams;
use crate::stacks::delivery::{self, Delivery};
use crate::stacks::partial_view;
use crate::stacks::provider::{self, Provider};

stack! {
    /// Membership, with reliable broadcast, delivery confirmation and search on top.
    pub struct Standard<P> notifies Notice<P> {
        neighbors: Neighbors(Provider<P>) => route_neighbors,
        delivery: Delivery(Delivery<P>) => route_delivery,
        search: Search(Search<P>) => route_search,
    }
}

/// What the stack reports to the application.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// Membership updates, from the member list or the overlay.
    Neighbors(provider::Notice<P>),
    /// Received messages, and the confirmations of this node's messages.
    Delivery(delivery::Notice<P>),
    /// Searches of this node and of others.
    Search(search::Notice<P>),
}

impl<P: Peer> Standard<P> {
    /// A node that broadcasts and searches over the neighbourhood of this provider.
    #[must_use]
    pub fn new(neighbors: Provider<P>, delivery: Delivery<P>, search: Search<P>) -> Self {
        Self { neighbors, delivery, search }
    }
}

impl<P: Peer> Request<P> {
    /// Broadcasts a message.
    #[must_use]
    pub fn broadcast(payload: Bytes) -> Self {
        Self::Delivery(delivery::Request::broadcast(payload))
    }

    /// Broadcasts a message, and collects acknowledgements until the delivery requirement `goal` is
    /// met or times out. The caller chooses `ticket` to identify the message. Every notice about
    /// the message carries this ticket.
    #[must_use]
    pub fn send(ticket: u64, payload: Bytes, recipients: RecipientSet<P>, goal: Goal) -> Self {
        Self::Delivery(delivery::Request::send(ticket, payload, recipients, goal))
    }

    /// Sends the broadcasts that wait in a batch ([`streams::Request::Flush`]).
    #[must_use]
    pub fn flush() -> Self {
        Self::Delivery(delivery::Request::flush())
    }

    /// Whether the application accepts messages ([`streams::Request::Accept`]).
    #[must_use]
    pub fn accept(accepts: bool) -> Self {
        Self::Delivery(delivery::Request::Streams(streams::Request::Accept(accepts)))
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

    /// Sets the name and the tags of this node. Has no effect unless the provider is the member
    /// list.
    #[must_use]
    pub fn describe(profile: Profile) -> Self {
        Self::Neighbors(provider::Request::List(membership::Request::Describe(profile)))
    }

    /// Keeps each failed member on the member list for at least this many further periods.
    pub fn retain(periods: u16) -> Self {
        Self::Neighbors(provider::Request::List(membership::Request::Retain(periods)))
    }

    /// Replaces the seeds, for example after their host names were resolved again.
    #[must_use]
    pub fn contacts(seeds: Vec<P>) -> Self {
        Self::Neighbors(provider::Request::Contacts(seeds))
    }

    /// Sets this node's input to the cluster-wide average ([`partial_view::Request::supply`]). Has no
    /// effect unless the provider is the overlay.
    #[must_use]
    pub fn supply(value: i64) -> Self {
        Self::Neighbors(provider::Request::Overlay(partial_view::Request::supply(value)))
    }

    /// Estimates the size of the cluster by sampling, in addition to the estimate that the overlay
    /// maintains continuously. Has no effect unless the provider is the overlay.
    #[must_use]
    pub fn estimate_size() -> Self {
        Self::Neighbors(provider::Request::Overlay(partial_view::Request::estimate_size()))
    }

    /// Leaves the cluster, and announces it. Stop the node afterwards.
    #[must_use]
    pub fn leave() -> Self {
        Self::Neighbors(provider::Request::Leave)
    }
}

fn route_neighbors<P: Peer>(notice: provider::Notice<P>) -> Route<Request<P>, Notice<P>> {
    match notice {
        provider::Notice::Size(size) => {
            let size = streams::Request::Size(size);
            Route::Layer(Request::Delivery(delivery::Request::Streams(size)))
        }
        other => Route::Application(Notice::Neighbors(other)),
    }
}

fn route_delivery<P: Peer>(notice: delivery::Notice<P>) -> Route<Request<P>, Notice<P>> {
    Route::Application(Notice::Delivery(notice))
}

fn route_search<P: Peer>(notice: search::Notice<P>) -> Route<Request<P>, Notice<P>> {
    Route::Application(Notice::Search(notice))
}
