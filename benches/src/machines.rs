//! The broadcast protocols that the microbenchmarks measure, with their settings.

use rumormill_contract::util::seen::Memory;
use rumormill_contract::{SocketPeer, Ticks};
use rumormill_protocols::protocols::periodic_gossip::{self, Interest, Mode, PeriodicGossip};
use rumormill_protocols::protocols::renyi_erdos::{self, RenyiErdos};

use crate::{FANOUT, Identity, ORIGINS, Station};

const MEMORY: Memory = Memory { origins: ORIGINS, forget_after: None };

/// The maximum size of a protocol message, in bytes. A push-pull gossip message uses only half of
/// its size for payloads. The default datagram size would therefore be too small for 1 KiB
/// payloads.
const MAX_MESSAGE: u32 = 4000;

/// Rényi-Erdős broadcast alone, with messages of `payload` bytes.
#[must_use]
pub fn bare<P: Identity>(payload: usize) -> Station<P, RenyiErdos<P>> {
    Station::new(RenyiErdos::new(flood()), payload, |rumor| rumor)
}

/// Periodic gossip whose buffer of `buffer` messages is always full, so each new message evicts an
/// old one.
#[must_use]
pub fn gossip(
    payload: usize,
    mode: Mode,
    buffer: u16,
) -> Station<SocketPeer, PeriodicGossip<SocketPeer>> {
    let settings = periodic_gossip::Settings {
        mode,
        fanout: FANOUT as u8,
        period: Ticks(1),
        hot: Interest::ForEver,
        buffer,
        max_message: MAX_MESSAGE,
        memory: MEMORY,
    };
    let push = |rumor| periodic_gossip::Message::Push { rumors: vec![rumor] };
    Station::new(PeriodicGossip::new(settings), payload, push)
}

/// Settings with which a node forwards each message to exactly [`FANOUT`] neighbours.
///
/// The protocol's fanout is `ln N + margin / 64`, and a fractional fanout is rounded at random.
/// Here the cluster size `N` is 31, and `ln 31` is 220/64. Subtracting 220 makes the fanout whole.
fn flood() -> renyi_erdos::Settings {
    let margin = FANOUT as i16 * 64 - 220;
    renyi_erdos::Settings { margin, memory: MEMORY, period: Ticks(1), max_payload: MAX_MESSAGE }
}

#[cfg(test)]
mod tests {
    use rumormill_contract::rumor::Notice;
    use rumormill_contract::{Bias, Protocol};

    use super::*;
    use crate::{BATCH, Tally};

    /// Checks the effects of new messages and of duplicates, over several periods.
    fn is_steady<P: Identity, X: Protocol<P, Notice = Notice<P>>>(
        mut station: Station<P, X>,
        expected: Tally,
    ) {
        for _ in 0..5 {
            station.rest();
            let new = station.new_messages(BATCH);
            assert_eq!(station.take(new), expected);
            let repetitions = station.repetitions(BATCH);
            assert_eq!(station.take(repetitions), Tally::default());
        }
    }

    #[test]
    fn the_bare_protocol_is_steady() {
        let station = bare::<u32>(64);
        assert_eq!(station.protocol().origins(), ORIGINS as usize);
        let fanout = station.protocol().fanout();
        assert_eq!((fanout.whole(), fanout.fraction()), (FANOUT, Bias::NEVER));
        is_steady(station, Tally { sent: BATCH * FANOUT, delivered: BATCH, crowded_out: 0 });
    }

    #[test]
    fn periodic_gossip_is_steady() {
        let station = gossip(64, Mode::Push, 64);
        is_steady(station, Tally { sent: 0, delivered: BATCH, crowded_out: BATCH });
    }
}
