//! Chooses the collector of this node's updates: the first participant that is neither suspected nor avoided.
//!
//! All nodes rank the participants alike, so they usually agree. Each further collector costs only its own
//! batches.
//!
//! An overloaded collector resigns, and drops the update. If several do so, the links are probably too thin
//! for any collector. The node then sends its updates in the ordinary way, until one of the bans ends.

use alloc::collections::BTreeMap;
use core::time::Duration;

use rumormill_contract::SocketPeer;

use crate::cluster::MemberState;
use crate::cluster::view::NodeView;

/// The shortest and the longest time for which a collector is avoided. The time grows with each
/// relapse, because each trial of a bad collector delays some updates.
const SHORTEST: Duration = Duration::from_secs(30);
const LONGEST: Duration = Duration::from_secs(1920);
const GROWTH: u32 = 4;

/// The number of overloaded collectors at which a node stops lingering. One may have a thin link of its own.
const OVERLOADED: usize = 2;

#[derive(Default)]
pub(super) struct Choice {
    bans: BTreeMap<SocketPeer, Ban>,
}

struct Ban {
    until: Duration,
    length: Duration,
    has_resigned: bool,
    was_overdue: bool,
}

impl Ban {
    fn new(now: Duration, length: Duration) -> Self {
        Self { until: now + length, length, has_resigned: false, was_overdue: false }
    }

    /// A resignation alone may be due to loss, and an overdue update alone to this node's own link.
    fn shows_overload(&self, now: Duration) -> bool {
        now < self.until && self.has_resigned && self.was_overdue
    }
}

impl Choice {
    /// Falls back to this node if no participant qualifies.
    pub(super) fn collector(&self, view: &NodeView, ranked: &[SocketPeer]) -> SocketPeer {
        let is_alive = |id| view.get(id).is_some_and(|it| it.state == MemberState::Alive);
        let mut candidates = ranked.iter().copied();
        candidates.find(|id| is_alive(*id) && !self.avoids(view, *id)).unwrap_or(view.id())
    }

    pub(super) fn avoid(&mut self, view: &NodeView, member: SocketPeer) {
        if view.serves(member) && !self.avoids(view, member) {
            let earlier = self.bans.get(&member);
            let length = earlier.map_or(SHORTEST, |ban| LONGEST.min(ban.length * GROWTH));
            self.bans.insert(member, Ban::new(view.now, length));
        }
    }

    pub(super) fn on_resignation(&mut self, view: &NodeView, collector: SocketPeer) {
        self.avoid(view, collector);
        self.bans.entry(collector).and_modify(|ban| ban.has_resigned = true);
    }

    pub(super) fn on_overdue(&mut self, view: &NodeView, collector: SocketPeer) {
        self.avoid(view, collector);
        self.bans.entry(collector).and_modify(|ban| ban.was_overdue = true);
    }

    /// Whether the node should do without a collector.
    pub(super) fn has_given_up(&self, view: &NodeView) -> bool {
        let overloaded = self.bans.iter().filter(|(_, ban)| ban.shows_overload(view.now));
        overloaded.filter(|(member, _)| view.is_live(**member)).count() >= OVERLOADED
    }

    /// Forgets a ban once it has been over for as long as it had lasted.
    pub(super) fn review(&mut self, view: &NodeView) {
        self.bans.retain(|_, ban| view.now < ban.until + ban.length);
    }

    fn avoids(&self, view: &NodeView, member: SocketPeer) -> bool {
        self.bans.get(&member).is_some_and(|ban| view.now < ban.until)
    }
}
