//! Combines neighbour management with random walks (Algorithms 4 and 6 of Eugster et al., 2007).
//!
//! When a node lacks a neighbour, the `neighbors` layer asks for a walk. The node at which the walk
//! ends becomes the candidate. Unlike the `overlay` stack, this stack does not periodically swap
//! neighbours with other nodes.
//!
//! ```text
//!   neighbors: NeighborManagement ── wanted ──► walk: RandomWalk
//!        ▲                                        │ ended: candidate
//!        └────────────────────────────────────────┘ failed: not found
//! ```

use rumormill_contract::{Peer, Route, stack};
use serde::{Deserialize, Serialize};

use crate::protocols::neighbor_management::{self, NeighborManagement};
use crate::protocols::random_walk::{self, Distance, Mode, RandomWalk};

stack! {
    /// Neighbour management that finds new neighbours by random walks.
    pub struct Neighbors<P> notifies Notice<P> {
        neighbors: Neighbors(NeighborManagement<P>) => route_neighbors,
        walk: Walk(RandomWalk<P>) => route_walks,
    }
}

/// What the layers report.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// Changes of the neighbourhood, and refused messages.
    Neighbors(neighbor_management::Notice<P>),
    /// Refused messages of walks.
    Walk(random_walk::Notice<P>),
}

fn route_neighbors<P: Peer>(
    notice: neighbor_management::Notice<P>,
) -> Route<Request<P>, Notice<P>> {
    match notice {
        neighbor_management::Notice::Wanted => {
            let tag = 0;
            let distance = Distance::Usual;
            let mode = Mode::Plain;
            Route::Layer(Request::Walk(random_walk::Request { tag, distance, mode }))
        }
        other => Route::Application(Notice::Neighbors(other)),
    }
}

fn route_walks<P: Peer>(notice: random_walk::Notice<P>) -> Route<Request<P>, Notice<P>> {
    use neighbor_management::Request::{Candidate, NotFound};
    match notice {
        random_walk::Notice::Ended { at, .. } => Route::Layer(Request::Neighbors(Candidate(at))),
        random_walk::Notice::Failed { .. } => Route::Layer(Request::Neighbors(NotFound)),
        other @ random_walk::Notice::Refused { .. } => Route::Application(Notice::Walk(other)),
    }
}
