//! The CYCLON overlay: gives each node a small random set of neighbours, and maintains that set.
//!
//! A node needs only one *seed*, a configured address, to join. In the diagram, each `name: Type`
//! is a layer, and the arrows are the notices that one layer passes to another.
//!
//! ```text
//!   shuffle: Cyclon        shuffles the view, and removes failed neighbours
//!   neighbors: NeighborManagement ── wanted ──► walk: RandomWalk ── ended ──► adoption: Adoption
//!        ▲                                        │ failed                        │ found,
//!        └──────────── candidate, not found ◄─────┴──────────◄────────────────────┘ not found
//! ```
//!
//! A node's *view* is its set of neighbours. A node with an empty view begins with its seeds. While
//! the view is not full, the node *searches* for neighbours. It starts a random walk, and asks the
//! walk's last node to *adopt* it as a neighbour. Without the walks, the seeds would appear in far
//! more views than other nodes do. Afterwards, CYCLON keeps shuffling the views, and failed
//! neighbours are replaced.

use alloc::vec::Vec;

use rumormill_contract::{MAX_REQUESTS, Peer, Route, Ticks, stack};
use serde::{Deserialize, Serialize};

use crate::protocols::adoption::{self, Adoption};
use crate::protocols::cyclon::{self, Cyclon};
use crate::protocols::neighbor_management::{self, NeighborManagement};
use crate::protocols::random_walk::{self, Distance, Mode, RandomWalk};

stack! {
    /// Neighbour management, random walks, adoption and CYCLON over one view.
    pub struct Overlay<P> notifies Notice<P> {
        neighbors: Neighbors(NeighborManagement<P>) => route_neighbors,
        walk: Walk(RandomWalk<P>) => route_walks,
        adoption: Adoption(Adoption<P>) => route_adoption,
        shuffle: Shuffle(Cyclon<P>) => route_shuffles,
    }
}

/// The settings of the layers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// Neighbour management.
    pub neighbors: neighbor_management::Settings,
    /// Random walks.
    pub walk: random_walk::Settings,
    /// Adoption.
    pub adoption: adoption::Settings,
    /// CYCLON.
    pub shuffle: cyclon::Settings,
}

impl Settings {
    /// Returns the settings for a view of `view` neighbours. In each `period`, a node pings all of
    /// them and shuffles with one. A period must be several round trips long.
    #[must_use]
    pub fn keeping(view: u32, period: Ticks) -> Self {
        let often = Ticks((period.0 / 4).max(1));
        let walk = random_walk::Settings { path: 0, ..random_walk::Settings::every(often) };
        Self {
            neighbors: neighbor_management::Settings::keeping(view, period),
            adoption: adoption::Settings { period: often, patience: 4, asked: walk.started },
            walk,
            shuffle: cyclon::Settings::keeping(view, period),
        }
    }
}

/// What the layers report.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// Changes of the neighbourhood, and refused messages.
    Neighbors(neighbor_management::Notice<P>),
    /// The end of a walk that the application asked for, or a refused message.
    Walk(random_walk::Notice<P>),
    /// A refused message.
    Adoption(adoption::Notice<P>),
    /// Shuffle partners that have failed, and refused messages.
    Shuffle(cyclon::Notice<P>),
}

/// The tag of the walks that search for a neighbour. A walk's result repeats its tag, which tells
/// this stack where to route the result. The application uses other tags.
const SEARCH: u8 = 0;

/// The smallest tag that the application may give to a walk.
pub const FIRST_TAG: u8 = SEARCH + 1;

/// The hard limit on concurrent searches. While a stack handles one event, its layers may send each
/// other at most `MAX_REQUESTS` requests. Each search can cause two of them.
pub const MAX_SEARCHES: u8 = (MAX_REQUESTS / 2) as u8;

impl<P: Peer> Overlay<P> {
    /// A node that begins with these seeds if its view is empty. It runs at most [`MAX_SEARCHES`]
    /// searches at the same time, even if `neighbors.searches` is greater.
    #[must_use]
    pub fn new(settings: Settings, seeds: Vec<P>) -> Self {
        let Settings { mut neighbors, walk, adoption, shuffle } = settings;
        neighbors.searches = neighbors.searches.min(MAX_SEARCHES);
        Self {
            neighbors: NeighborManagement::new(neighbors, seeds),
            walk: RandomWalk::new(walk),
            adoption: Adoption::new(adoption),
            shuffle: Cyclon::new(shuffle),
        }
    }
}

impl<P: Peer> Request<P> {
    /// Takes a plain random walk, and reports its end with the tag, which is at least
    /// [`FIRST_TAG`].
    #[must_use]
    pub fn random_node(tag: u8) -> Self {
        let tag = tag.max(FIRST_TAG);
        let distance = Distance::InTurns;
        let mode = Mode::Plain;
        Self::Walk(random_walk::Request { tag, distance, mode })
    }

    /// Leaves the cluster, and announces it to the nodes that know this one. Stop the node
    /// afterwards.
    #[must_use]
    pub fn leave() -> Self {
        Self::Neighbors(neighbor_management::Request::Leave)
    }
}

fn route_neighbors<P: Peer>(
    notice: neighbor_management::Notice<P>,
) -> Route<Request<P>, Notice<P>> {
    match notice {
        neighbor_management::Notice::Wanted => {
            let tag = SEARCH;
            let distance = Distance::Usual;
            let mode = Mode::Plain;
            Route::Layer(Request::Walk(random_walk::Request { tag, distance, mode }))
        }
        other => Route::Application(Notice::Neighbors(other)),
    }
}

fn route_walks<P: Peer>(notice: random_walk::Notice<P>) -> Route<Request<P>, Notice<P>> {
    match notice {
        random_walk::Notice::Ended { tag: SEARCH, at, .. } => {
            Route::Layer(Request::Adoption(adoption::Request(at)))
        }
        random_walk::Notice::Failed { tag: SEARCH, .. } => {
            Route::Layer(Request::Neighbors(neighbor_management::Request::NotFound))
        }
        other => Route::Application(Notice::Walk(other)),
    }
}

fn route_adoption<P: Peer>(notice: adoption::Notice<P>) -> Route<Request<P>, Notice<P>> {
    match notice {
        adoption::Notice::Found(peer) => {
            Route::Layer(Request::Neighbors(neighbor_management::Request::Candidate(peer)))
        }
        adoption::Notice::NotFound => {
            Route::Layer(Request::Neighbors(neighbor_management::Request::NotFound))
        }
        other @ adoption::Notice::Refused { .. } => Route::Application(Notice::Adoption(other)),
    }
}

fn route_shuffles<P: Peer>(notice: cyclon::Notice<P>) -> Route<Request<P>, Notice<P>> {
    Route::Application(Notice::Shuffle(notice))
}
