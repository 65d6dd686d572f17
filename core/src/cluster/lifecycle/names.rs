//! Decides which of several members with the same name count for confirmations and majorities.
//!
//! Usually the newest process is the same node restarted at another address. It is then the
//! *successor* of the older processes, and replaces them. However, processes with the same name may
//! also run concurrently. These are called [twins](rumormill_protocols::protocols::lifecycle::Namesakes), and all
//! of them count. The node probes the older process to tell the two cases apart.

use alloc::collections::BTreeMap;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::lifecycle::Namesakes;

use super::LifecycleView;
use crate::cluster::view::namesakes;
use crate::cluster::{Member, MemberState};

impl LifecycleView<'_> {
    /// The live and the failed members, without those that have a successor.
    pub(crate) fn counted(self, members: &[Member]) -> impl Iterator<Item = &Member> {
        self.current(members).filter(|it| it.state != MemberState::Left)
    }

    /// All members, including those that have left, except for the ones that a successor has
    /// replaced.
    pub(super) fn current(self, members: &[Member]) -> impl Iterator<Item = &Member> {
        let may_be_gone = move |it: &Member| match it.state {
            // A suspect must also have missed an indirect probe, so that one broken path cannot get
            // it replaced.
            MemberState::Suspected => self.machine.namesakes.attempts(&it.id) > 1,
            state => state != MemberState::Alive,
        };
        let successors = if members.iter().any(may_be_gone) {
            self.successors(members)
        } else {
            BTreeMap::new()
        };
        let is_replaced = move |it: &Member| may_be_gone(it) && successors.contains_key(&it.id);
        members.iter().filter(move |it| !is_replaced(it))
    }

    /// Whether two of these members share a name, and the node is still probing the older process
    /// to learn whether it runs.
    pub(crate) fn is_ambiguous(self, members: &[Member]) -> bool {
        let is_asked =
            |id| self.machine.namesakes.attempts(&id) < Namesakes::<SocketPeer>::ATTEMPTS;
        self.successors(members).into_keys().any(|id| id != self.view.id() && is_asked(id))
    }

    /// Maps each member to the newest other member of its name, unless the two are known to be
    /// twins.
    pub(super) fn successors(self, members: &[Member]) -> BTreeMap<SocketPeer, SocketPeer> {
        let mut latest = namesakes(members);
        latest.retain(|id, it| {
            self.machine.namesakes.twin(id).is_none_or(|twin| twin.epoch() < it.epoch())
        });
        latest
    }
}
