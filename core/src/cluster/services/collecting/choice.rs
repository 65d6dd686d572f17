//! Chooses the collector of this node's updates: the first participant that is neither suspected nor avoided.
//!
//! All nodes rank the participants alike, so they usually agree. Each further collector costs only its own
//! batches.

use alloc::collections::BTreeMap;
use core::time::Duration;

use crate::SocketPeer;
use crate::cluster::MemberState;
use crate::cluster::view::NodeView;

/// The shortest and the longest time for which a collector is avoided. The time grows with each
/// relapse, because each trial of a bad collector delays some updates.
const SHORTEST: Duration = Duration::from_secs(30);
const LONGEST: Duration = Duration::from_secs(1920);
const GROWTH: u32 = 4;

#[derive(Default)]
pub(super) struct Choice {
    bans: BTreeMap<SocketPeer, Ban>,
}

struct Ban {
    until: Duration,
    length: Duration,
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
            self.bans.insert(member, Ban { until: view.now + length, length });
        }
    }

    /// Forgets a ban once it has been over for as long as it had lasted.
    pub(super) fn review(&mut self, view: &NodeView) {
        self.bans.retain(|_, ban| view.now < ban.until + ban.length);
    }

    fn avoids(&self, view: &NodeView, member: SocketPeer) -> bool {
        self.bans.get(&member).is_some_and(|ban| view.now < ban.until)
    }
}
