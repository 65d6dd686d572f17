//! Tells jitter from a queue.
//!
//! A queue delays all packets of a round trip, whereas jitter delays only some. So on a link with jitter, a high
//! delay counts only once it has lasted for a round trip.
//!
//! Other links must not wait so long. A path that reacts later than its neighbours keeps their common queue
//! full, until they accept that delay as their baseline. So a link has jitter only if it reorders packets,
//! which a queue never does.

use core::time::Duration;

/// An overtaken packet shows jitter if its delay exceeds that of the overtaking packet by more than this. Less
/// jitter leaves most of the limit on queueing delay to the queue.
const SIGNIFICANT: Duration = Duration::from_millis(50);

/// Jitter is forgotten after this many packets without a sign of it.
const PERSISTENCE: u64 = 1024;

#[derive(Default)]
pub(super) struct Jitter {
    /// The highest serial that has given a round-trip sample.
    leader: u64,
    leader_delay: Duration,
    /// The link has jitter for the packets before this serial.
    forgotten_at: u64,
    /// While the delay is high, the serial of the first packet sent after it became high.
    next_round: Option<u64>,
}

impl Jitter {
    /// Notes the delay of transmission `serial`, and returns whether a later one has overtaken it. `next` is the
    /// next unused serial.
    pub(super) fn on_sample(&mut self, serial: u64, next: u64, delay: Duration) -> bool {
        let is_overtaken = serial < self.leader;
        if !is_overtaken {
            self.leader = serial;
            self.leader_delay = delay;
        } else if delay > self.leader_delay + SIGNIFICANT {
            self.forgotten_at = next + PERSISTENCE;
        }
        is_overtaken
    }

    pub(super) fn on_low_delay(&mut self) {
        self.next_round = None;
    }

    /// Notes that the delay of transmission `serial` is high, and returns whether jitter may be the cause.
    pub(super) fn on_high_delay(&mut self, serial: u64, next: u64) -> bool {
        let next_round = *self.next_round.get_or_insert(next);
        serial < next_round.min(self.forgotten_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A link on which one packet was late by this many milliseconds.
    fn after_detour(milliseconds: u64) -> Jitter {
        let mut jitter = Jitter::default();
        assert!(!jitter.on_sample(1, 10, Duration::ZERO));
        assert!(jitter.on_sample(0, 10, Duration::from_millis(milliseconds)));
        jitter
    }

    #[test]
    fn jitter_explains_a_high_delay_for_one_round_trip() {
        let mut jitter = after_detour(100);
        assert!(jitter.on_high_delay(2, 10));
        assert!(jitter.on_high_delay(9, 19));
        assert!(!jitter.on_high_delay(10, 20));
        jitter.on_low_delay();
        assert!(jitter.on_high_delay(12, 22));
    }

    #[test]
    fn a_high_delay_counts_at_once_without_recent_and_significant_jitter() {
        assert!(!Jitter::default().on_high_delay(2, 10));
        assert!(!after_detour(20).on_high_delay(2, 10));
        assert!(!after_detour(100).on_high_delay(2000, 2010));
    }
}
