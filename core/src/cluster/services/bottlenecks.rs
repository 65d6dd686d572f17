//! Finds the lagging members that keep a sender waiting.
//!
//! A blocked sender is sampled once a second. Backpressure comes and goes, so detection uses
//! hysteresis: each sample raises or lowers a member's score by one. The member is reported once
//! its score reaches the maximum, and until the score is back at zero.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::SocketPeer;

/// The minimum time between two samples. Callers check once per probe interval (one second by
/// default), so a value just below that never skips a check.
const INTERVAL: Duration = Duration::from_millis(900);

/// The score at which a member is reported. It is low enough that a member that stops reading is
/// reported before the default stall timeout expires.
const MAX_SCORE: u8 = 3;

#[derive(Default)]
pub(super) struct Bottlenecks {
    members: BTreeMap<SocketPeer, Score>,
    next_sample: Duration,
}

#[derive(Default)]
struct Score {
    samples: u8,
    is_reported: bool,
}

impl Bottlenecks {
    pub(super) fn is_due(&self, now: Duration) -> bool {
        self.next_sample <= now
    }

    /// Records that the sender is waiting for `awaited`. Returns those of them that keep it
    /// waiting persistently.
    pub(super) fn sample(&mut self, now: Duration, awaited: &[SocketPeer]) -> Vec<SocketPeer> {
        self.next_sample = now + INTERVAL;
        self.members.retain(|id, score| {
            score.samples -= u8::from(!awaited.contains(id));
            score.samples > 0
        });
        let is_persistent = |id: &SocketPeer| {
            let score = self.members.entry(*id).or_default();
            score.samples = MAX_SCORE.min(score.samples + 1);
            score.is_reported |= score.samples == MAX_SCORE;
            score.is_reported
        };
        awaited.iter().copied().filter(is_persistent).collect()
    }

    pub(super) fn reported(&self) -> impl Iterator<Item = SocketPeer> {
        self.members.iter().filter(|(_, score)| score.is_reported).map(|(id, _)| *id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::testing::peer;

    #[test]
    fn a_member_is_named_while_it_is_awaited_more_often_than_not() {
        let mut bottlenecks = Bottlenecks::default();
        let named = [1, 0, 1, 1, 0, 1, 1, 0, 0, 0].map(|awaited| {
            bottlenecks.sample(Duration::ZERO, &[peer(2)][..awaited]);
            bottlenecks.reported().count()
        });
        assert_eq!(named, [0, 0, 0, 0, 0, 0, 1, 1, 1, 0]);
    }
}
