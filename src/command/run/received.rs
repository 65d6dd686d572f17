//! The numbers of the messages that have been handled. The numbers of one origin have no gaps, so a missing one shows
//! a message that was lost.

use std::collections::BTreeMap;

use rumormill::rumor::Id;
use rumormill::{Peer, SocketPeer};
use serde::Serialize;

/// Messages of one origin that are missing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub(super) struct Gap<P: Peer = SocketPeer> {
    pub(super) origin: P,
    /// The number of the first.
    pub(super) first: u64,
    /// The number of the last.
    pub(super) last: u64,
}

/// So many of the latest origins are remembered even if they are gone: a node that was paused may offer them again.
///
/// Our choice: well more than the machine remembers.
const LATEST: u64 = 2000;

/// After so many new origins it is time to forget others.
const BETWEEN_FORGETTING: u64 = 100;

/// For each origin, the number of its next message.
pub(super) struct Received<P: Peer = SocketPeer> {
    origins: BTreeMap<P, Origin>,
    /// The number of origins so far.
    count: u64,
    /// This number when origins were last forgotten.
    forgotten_at: u64,
}

struct Origin {
    /// The number of origins up to this one.
    rank: u64,
    next: u64,
}

impl<P: Peer> Default for Received<P> {
    fn default() -> Self {
        Self { origins: BTreeMap::new(), count: 0, forgotten_at: 0 }
    }
}

impl<P: Peer> Received<P> {
    /// Whether the message was not handled before. The machine may repeat the messages of an origin that it had
    /// forgotten.
    pub(super) fn is_new(&self, id: Id<P>) -> bool {
        self.origins.get(&id.origin).is_none_or(|origin| id.sequence >= origin.next)
    }

    /// Goes on with message number `next` of the origin. Returns the messages before it that are missing.
    pub(super) fn skip_to(&mut self, origin: P, next: u64) -> Option<Gap<P>> {
        let Origin { next: known, .. } = self.origins.entry(origin).or_insert_with(|| {
            self.count += 1;
            Origin { rank: self.count, next: 0 }
        });
        let gap = (*known < next).then(|| Gap { origin, first: *known, last: next - 1 });
        *known = next.max(*known);
        gap
    }

    /// Whether it is time to [`forget`](Self::forget).
    pub(super) fn has_grown(&self) -> bool {
        self.count >= self.forgotten_at + BETWEEN_FORGETTING
    }

    /// Forgets all origins but the latest, and those that may go on.
    pub(super) fn forget(&mut self, may_go_on: impl Fn(&P) -> bool) {
        self.forgotten_at = self.count;
        self.origins.retain(|peer, origin| origin.rank + LATEST > self.count || may_go_on(peer));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_latest_origins_and_those_that_may_go_on_are_remembered() {
        let mut received = Received::<u32>::default();
        for origin in 0..10_000 {
            received.skip_to(origin, 1);
            if received.has_grown() {
                received.forget(|&origin| origin == 7);
            }
        }
        let known = (0..10_000).filter(|&origin| !received.is_new(Id { origin, sequence: 0 }));
        assert!(known.eq([7].into_iter().chain(8000..10_000)));
    }

    #[test]
    fn each_message_is_new_once_and_each_missing_one_is_reported_once() {
        let mut received = Received::<u32>::default();
        let id = |sequence| Id { origin: 7, sequence };
        assert!(received.is_new(id(0)));
        assert_eq!(received.skip_to(7, 0), None);
        assert_eq!(received.skip_to(7, 3), Some(Gap { origin: 7, first: 0, last: 2 }));
        assert_eq!(received.skip_to(7, 3), None);
        assert_eq!(received.skip_to(7, 1), None, "it does not go back");
        assert!(!received.is_new(id(2)) && received.is_new(id(3)));
        assert_eq!(received.skip_to(8, 1), Some(Gap { origin: 8, first: 0, last: 0 }));
    }
}
