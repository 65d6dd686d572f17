//! Keeps a failed member in the count for a while after gossip says that it has left.
//!
//! When a partition heals, the smaller side can hear of the other side's departures before it hears of the
//! members that run there. It would count a majority in between.
//!
//! A member does not fade if this node has forgotten it, or has that decision from a node with the same live
//! members. Another node may have decided with members of the other side, of which this node has yet to hear.
//!
//! A member fades for ten probe intervals.

use alloc::collections::BTreeMap;

use rumormill_contract::SocketPeer;

use super::LifecycleView;
use crate::cluster::view::NodeView;
use crate::cluster::{Member, MemberState};

/// After a partition, the two sides find each other within this many probe intervals.
const MERGING_INTERVALS: u8 = 10;

#[derive(Default)]
pub(super) struct Fading {
    /// The members that are failed or were so recently, with the probe intervals for which they still count.
    failed: BTreeMap<SocketPeer, u8>,
}

impl Fading {
    /// Called once per probe interval.
    pub(super) fn review(&mut self, view: &NodeView) {
        let state = |id| view.get(id).map(Member::state);
        self.failed.values_mut().for_each(|intervals| *intervals -= 1);
        self.failed.retain(|id, intervals| *intervals > 0 && state(*id) == Some(MemberState::Left));
        let departed = view.summary.departed.iter().copied();
        let failed = departed.filter(|id| state(*id) == Some(MemberState::Failed));
        self.failed.extend(failed.map(|id| (id, MERGING_INTERVALS)));
    }

    /// Stops counting a member that has been forgotten.
    pub(super) fn dismiss(&mut self, member: SocketPeer) {
        self.failed.remove(&member);
    }

    /// An upper bound on the number of members that were failed or fading at the latest review.
    pub(super) fn most(&self) -> u32 {
        self.failed.len() as u32
    }
}

impl LifecycleView<'_> {
    /// The number of members that have left, and still count against a majority.
    pub(super) fn fading(self, members: &[Member]) -> u32 {
        let was_failed = |it: &&Member| self.connectivity.fading.failed.contains_key(&it.id);
        let left = self.current(members).filter(|it| it.state == MemberState::Left);
        left.filter(was_failed).count() as u32
    }
}
