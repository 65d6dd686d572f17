//! Keeps the map stale after any outage that the node has noticed, until the replica has been
//! compared with a member that the node could not reach meanwhile.
//!
//! [`CatchUp`](super::returning::CatchUp) is for a node that *knows* that it was cut off, and it
//! makes exports fail. This module also covers an outage that ends before members are declared
//! failed, and it only marks answers.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem;

use crate::SocketPeer;
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::view::NodeView;
use crate::cluster::{Capability, MemberState, Stale};

/// After this many attempts, one per probe interval, any member may be the source. The direct links
/// to the unreached members may be cut for good.
const ATTEMPTS: usize = 10;

#[derive(Default)]
pub(super) struct Recovery {
    is_needed: bool,
    /// The members that were suspected or failed during the outage.
    unreached: BTreeSet<SocketPeer>,
    /// Whether the repair in progress began before the end of the outage. It may lack later writes.
    is_repair_outdated: bool,
    /// The number of comparisons that were requested since the outage.
    attempts: usize,
}

impl Recovery {
    pub(super) fn is_pending(&self, view: &NodeView) -> bool {
        self.is_needed && replicas(view).next().is_some()
    }

    /// Notices the beginning of an outage, which may be over by the next review.
    pub(super) fn detect(&mut self, lifecycle: LifecycleView<'_>, is_repairing: bool) {
        if !self.is_needed && is_in_outage(lifecycle) {
            self.note_outage(lifecycle.view, is_repairing);
        }
    }

    /// Notices an outage at its end: a failed member returns while the node repairs its member list.
    /// The node is stale during that repair, and must not turn fresh without the member's writes.
    pub(super) fn on_returned(
        &mut self,
        lifecycle: LifecycleView<'_>,
        member: SocketPeer,
        is_repairing: bool,
    ) {
        let is_rejoining = !lifecycle.has_joined() && !lifecycle.is_unjoined();
        if !self.is_needed && is_rejoining {
            self.note_outage(lifecycle.view, is_repairing);
            // The suspects may be on this side, since the other side now spreads its suspicions.
            self.unreached = BTreeSet::from([member]);
        }
    }

    /// Returns the next member to compare with, once the outage is over.
    pub(super) fn review(
        &mut self,
        lifecycle: LifecycleView<'_>,
        is_repairing: bool,
    ) -> Option<SocketPeer> {
        if is_in_outage(lifecycle) {
            self.note_outage(lifecycle.view, is_repairing);
            return None;
        } else if !self.is_pending(lifecycle.view) {
            *self = Self::default();
            return None;
        }
        self.attempts = self.attempts.wrapping_add(1);
        let sources = self.sources(lifecycle);
        Some(sources[self.attempts.checked_rem(sources.len())?])
    }

    /// Notes that the replica has all writes that `member` had when their comparison began.
    pub(super) fn on_agreed(&mut self, lifecycle: LifecycleView<'_>, member: SocketPeer) {
        if !self.is_needed || mem::take(&mut self.is_repair_outdated) {
            return;
        }
        if is_in_outage(lifecycle) {
            self.unreached.remove(&member);
        } else if self.sources(lifecycle).contains(&member) {
            *self = Self::default();
        }
    }

    fn note_outage(&mut self, view: &NodeView, is_repairing: bool) {
        let is_alive = |id: &_| view.get(*id).is_some_and(|it| it.state == MemberState::Alive);
        self.unreached.retain(|id| view.get(*id).is_some());
        self.unreached.extend(view.ids().filter(|id| !is_alive(id)));
        self.is_needed = true;
        self.is_repair_outdated = is_repairing;
        self.attempts = 0;
    }

    /// The unreached members that have returned. All members, if waiting for those is futile.
    fn sources(&self, lifecycle: LifecycleView<'_>) -> Vec<SocketPeer> {
        let all = || replicas(lifecycle.view);
        let returned = Vec::from_iter(all().filter(|id| self.unreached.contains(id)));
        let are_gone = returned.is_empty() && lifecycle.check_outage().is_ok();
        if are_gone || self.attempts > ATTEMPTS { all().collect() } else { returned }
    }
}

/// A pause lasts until the member list is refreshed. Until then, the node may be reading digests
/// that have waited in its socket.
fn is_in_outage(lifecycle: LifecycleView<'_>) -> bool {
    lifecycle.has_resumed() || lifecycle.check_outage() == Err(Stale::Unanswered)
}

fn replicas(view: &NodeView) -> impl Iterator<Item = SocketPeer> {
    view.neighbors().filter(|id| !view.lacks(*id, Capability::Map))
}
