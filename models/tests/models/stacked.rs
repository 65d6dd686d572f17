//! A stack of two layers, for tests that compare the engines on more than a single protocol.

use rumormill_contract::bytes::Bytes;
use rumormill_contract::rumor::Notice;
use rumormill_contract::{Peer, Route, stack};
use rumormill_protocols::protocols::periodic_gossip::{self, PeriodicGossip};
use rumormill_protocols::protocols::renyi_erdos::{self, RenyiErdos};

stack! {
    /// A flood, whose losses periodic gossip repairs.
    pub(crate) struct RepairedFlood<P> notifies Notice<P> {
        flood: Flood(RenyiErdos<P>) => route_flood,
        repair: Repair(PeriodicGossip<P>) => route_repair,
    }
}

impl<P: Peer> RepairedFlood<P> {
    pub(crate) fn new(flood: renyi_erdos::Settings, repair: periodic_gossip::Settings) -> Self {
        Self { flood: RenyiErdos::new(flood), repair: PeriodicGossip::new(repair) }
    }
}

pub(crate) fn broadcast<P: Peer>(payload: Bytes) -> Request<P> {
    Request::Flood(renyi_erdos::Request::Broadcast(payload))
}

fn route_flood<P: Peer>(notice: Notice<P>) -> Route<Request<P>, Notice<P>> {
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
