//! Finds the members that keep a sender waiting.
//!
//! A blocked sender is sampled once a second. Backpressure comes and goes, so a member has a score,
//! which each sample raises or lowers by one. It is named from the highest score on, until it has none.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use crate::SocketPeer;

/// The least time between two samples. It is short of a second, so that no review is left out by default.
const INTERVAL: Duration = Duration::from_millis(900);

/// Our choice: a member that has stopped reading is named before the default stall timeout ends.
const HIGHEST: u8 = 3;

#[derive(Default)]
pub(super) struct Bottlenecks {
    members: BTreeMap<SocketPeer, Score>,
    next_sample: Duration,
}

#[derive(Default)]
struct Score {
    samples: u8,
    is_named: bool,
}

impl Bottlenecks {
    pub(super) fn is_due(&self, now: Duration) -> bool {
        self.next_sample <= now
    }

    /// The sender waits for these members now. Returns those for which it has been waiting for long.
    pub(super) fn sample(&mut self, now: Duration, awaited: &[SocketPeer]) -> Vec<SocketPeer> {
        self.next_sample = now + INTERVAL;
        self.members.retain(|id, score| {
            score.samples -= u8::from(!awaited.contains(id));
            score.samples > 0
        });
        let is_persistent = |id: &SocketPeer| {
            let score = self.members.entry(*id).or_default();
            score.samples = HIGHEST.min(score.samples + 1);
            score.is_named |= score.samples == HIGHEST;
            score.is_named
        };
        awaited.iter().copied().filter(is_persistent).collect()
    }

    pub(super) fn named(&self) -> impl Iterator<Item = SocketPeer> {
        self.members.iter().filter(|(_, score)| score.is_named).map(|(id, _)| *id)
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
            bottlenecks.named().count()
        });
        assert_eq!(named, [0, 0, 0, 0, 0, 0, 1, 1, 1, 0]);
    }
}
