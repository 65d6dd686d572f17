//! Infect-and-die broadcast (Algorithm 5 of Eugster et al., 2007), with periodic gossip that
//! repairs its losses.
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

use rumormill_contract::rumor::Notice;
use rumormill_contract::{Peer, Route, stack};

use crate::protocols::fixed_size::{self, FixedSize};
use crate::protocols::periodic_gossip::{self, PeriodicGossip};
use crate::protocols::renyi_erdos::{self, RenyiErdos};

stack! {
    /// Rényi-Erdős broadcast in a cluster of known size, repaired by periodic gossip.
    pub struct Broadcast<P> notifies Notice<P> {
        size: Size(FixedSize) => route_size,
        forward: Forward(RenyiErdos<P>) => route_forward,
        repair: Repair(PeriodicGossip<P>) => route_repair,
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
