//! Infect-and-die broadcast (Algorithm 5 of Eugster et al., 2007), with periodic gossip that
//! repairs its losses.
//!
//! This stack is kept for compatibility. A cluster node instead runs
//! [`standard`](crate::stacks::standard), and broadcasts with
//! [`streams`](crate::protocols::streams).
//!
//! ```text
//!      application
//!   broadcast │  ▲ delivered
//!             │  │
//!             │ repair: PeriodicGossip
//!             ▼  ▲ delivered: spread it
//!      forward: RenyiErdos ◄── size: FixedSize
//! ```
//!
//! The `forward` layer floods a message, and reaches most nodes within a few network delays. It
//! hands each message to the `repair` layer, which keeps gossiping the message for a while. Only
//! `repair` delivers to the application, so a message that arrives through both layers is delivered
//! once.

use bytes::Bytes;

use crate::protocols::fixed_size::{self, FixedSize};
use crate::protocols::periodic_gossip::{self, PeriodicGossip};
use crate::protocols::renyi_erdos::{self, RenyiErdos};
use crate::rumor::Notice;
use crate::{Peer, Route, stack};

stack! {
    /// Rényi-Erdős broadcast in a cluster of known size, repaired by periodic gossip. Kept for
    /// compatibility; the node runs [`Standard`](crate::stacks::standard::Standard).
    pub struct Broadcast<P> notifies Notice<P> {
        size: Size(FixedSize) => route_size,
        forward: Forward(RenyiErdos<P>) => route_forward,
        repair: Repair(PeriodicGossip<P>) => route_repair,
    }
}

impl<P: Peer> Broadcast<P> {
    /// A node that has received nothing, in a cluster of `size` nodes. Payloads are limited to what
    /// both layers can carry, even if `forward.max_payload` is greater.
    #[must_use]
    pub fn new(
        size: u32,
        mut forward: renyi_erdos::Settings,
        repair: periodic_gossip::Settings,
    ) -> Self {
        forward.max_payload = forward.max_payload.min(repair.max_payload());
        Self {
            size: FixedSize { size },
            forward: RenyiErdos::new(forward),
            repair: PeriodicGossip::new(repair),
        }
    }
}

impl<P: Peer> Request<P> {
    /// Broadcasts a message. Do not publish through the repair layer directly: each layer numbers
    /// its messages separately, so the ids could collide.
    #[must_use]
    pub fn broadcast(payload: Bytes) -> Self {
        Self::Forward(renyi_erdos::Request::Broadcast(payload))
    }
}

fn route_size<P: Peer>(size: fixed_size::Notice) -> Route<Request<P>, Notice<P>> {
    Route::Layer(Request::Forward(renyi_erdos::Request::Size(size.0)))
}

fn route_forward<P: Peer>(notice: Notice<P>) -> Route<Request<P>, Notice<P>> {
    match notice {
        Notice::Delivered(rumor) => {
            Route::Layer(Request::Repair(periodic_gossip::Request::Spread(rumor)))
        }
        other => Route::Application(other),
    }
}

fn route_repair<P: Peer>(notice: Notice<P>) -> Route<Request<P>, Notice<P>> {
    Route::Application(notice)
}
