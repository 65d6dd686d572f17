//! Traits that let one model-checking suite run on any of the protocols that spread rumors. The
//! protocols' mutated copies in `crate::bugs` implement these traits too.

use bytes::Bytes;
use rumormill_contract::rumor::Notice;
use rumormill_contract::util::seen::Memory;
use rumormill_contract::{Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_protocols::protocols::{periodic_gossip, renyi_erdos};

use crate::bugs;

/// What the suites need of a protocol that spreads rumors.
pub(crate) trait Spreads: Protocol<ModelPeer, Notice = Notice<ModelPeer>> {
    /// The request that starts a rumor.
    fn start(payload: Bytes) -> Self::Request;

    /// The number of buffered rumors, and whether they are all distinct.
    fn buffered(&self) -> (usize, bool) {
        (0, true)
    }
}

/// A [`renyi_erdos`] protocol.
pub(crate) trait RenyiErdos: Spreads {
    fn with(settings: renyi_erdos::Settings) -> Self;
}

/// A [`periodic_gossip`] protocol.
pub(crate) trait PeriodicGossip: Spreads {
    fn with(settings: periodic_gossip::Settings) -> Self;
}

macro_rules! renyi_erdos {
    ($($($module:ident)::+),+) => {$(
        impl Spreads for $($module)::+::RenyiErdos<ModelPeer> {
            fn start(payload: Bytes) -> Self::Request {
                $($module)::+::Request::Broadcast(payload)
            }
        }

        impl RenyiErdos for $($module)::+::RenyiErdos<ModelPeer> {
            fn with(settings: renyi_erdos::Settings) -> Self {
                let renyi_erdos::Settings { margin, memory, period, max_payload } = settings;
                Self::new($($module)::+::Settings { margin, memory, period, max_payload })
            }
        }
    )+};
}

macro_rules! periodic_gossip {
    ($($($module:ident)::+),+) => {$(
        impl Spreads for $($module)::+::PeriodicGossip<ModelPeer> {
            fn start(payload: Bytes) -> Self::Request {
                $($module)::+::Request::Publish(payload)
            }

            fn buffered(&self) -> (usize, bool) {
                let names: Vec<_> = self.hot().map(|rumor| rumor.id).collect();
                let repeated = (1..names.len()).any(|i| names[..i].contains(&names[i]));
                (names.len(), !repeated)
            }
        }

        impl PeriodicGossip for $($module)::+::PeriodicGossip<ModelPeer> {
            fn with(settings: periodic_gossip::Settings) -> Self {
                Self::new(settings)
            }
        }
    )+};
}

renyi_erdos!(renyi_erdos, bugs::renyi_erdos);
periodic_gossip!(periodic_gossip, bugs::periodic_gossip);

/// Settings for a duplicate filter that tracks up to four origins, and never forgets one.
pub(crate) const FOR_EVER: Memory = Memory { origins: 4, forget_after: None };

/// Broadcast settings whose fanout is so large that a node forwards to all its neighbours.
pub(crate) fn covering() -> renyi_erdos::Settings {
    let margin = 64 * 32;
    renyi_erdos::Settings { margin, memory: FOR_EVER, period: Ticks(1), max_payload: 16 }
}

/// Gossip settings in which a node pushes all rumors to one peer per period, and never stops.
pub(crate) fn pushing() -> periodic_gossip::Settings {
    periodic_gossip::Settings {
        mode: periodic_gossip::Mode::Push,
        fanout: 1,
        period: Ticks(1),
        hot: periodic_gossip::Interest::ForEver,
        buffer: 2,
        max_message: 1000,
        memory: FOR_EVER,
    }
}
