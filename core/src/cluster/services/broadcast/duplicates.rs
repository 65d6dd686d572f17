//! Filters duplicate broadcasts. The broadcast protocol tracks a limited number of *origins*
//! (senders), and may deliver messages again after it has forgotten their origin. This filter
//! remembers more origins than the protocol does.

use alloc::collections::BTreeMap;

use rumormill_contract::SocketPeer;
use rumormill_contract::util::budget::{self, MemoryBudget};

/// The filter always remembers this many of the most recently added origins, even if they have
/// left. A node that was paused may still offer old messages from such an origin. The number is
/// well above the number of origins that the broadcast protocol tracks.
const LATEST: u64 = 12_000;

#[derive(Clone, Debug, Default)]
pub(crate) struct Duplicates {
    origins: BTreeMap<SocketPeer, Origin>,
    /// The number of origins so far.
    count: u64,
}

#[derive(Clone, Debug)]
struct Origin {
    /// The value of `count` when this origin was added.
    rank: u64,
    /// The first sequence number that has not been seen.
    next: u64,
}

impl Duplicates {
    /// Records the messages from `first` to `last`. Returns the first of them that is new.
    pub(super) fn admit(&mut self, origin: SocketPeer, first: u64, last: u64) -> Option<u64> {
        let Origin { next, .. } = self.origins.entry(origin).or_insert_with(|| {
            self.count += 1;
            Origin { rank: self.count, next: 0 }
        });
        let first = first.max(*next);
        *next = (last + 1).max(*next);
        (first <= last).then_some(first)
    }

    /// Forgets old origins. Keeps the latest origins, and every origin that may still send.
    pub(super) fn forget(&mut self, budget: MemoryBudget, may_send: impl Fn(SocketPeer) -> bool) {
        let latest = budget.cap(budget::PEERS, LATEST);
        self.origins.retain(|&id, origin| origin.rank + latest > self.count || may_send(id));
    }
}

#[cfg(test)]
mod tests {
    use rumormill_contract::Epoch;

    use super::*;

    fn origin(number: u64) -> SocketPeer {
        SocketPeer::new(([192, 0, 2, 1], 1).into(), Epoch(number))
    }

    #[test]
    fn each_number_is_admitted_once() {
        let mut seen = Duplicates::default();
        let ranges = [(0, 0), (1, 4), (0, 0), (1, 6), (6, 6), (7, 7)];
        let new = ranges.map(|(first, last)| seen.admit(origin(1), first, last));
        assert_eq!(new, [Some(0), Some(1), None, Some(5), None, Some(7)]);
    }

    #[test]
    fn old_origins_are_forgotten_unless_they_may_go_on() {
        let mut seen = Duplicates::default();
        for number in 1..=LATEST + 2 {
            seen.admit(origin(number), 0, 0);
        }
        seen.forget(MemoryBudget::default(), |id| id == origin(1));
        assert_eq!([1, 2, 3].map(|it| seen.admit(origin(it), 0, 0)), [None, Some(0), None]);
    }
}
