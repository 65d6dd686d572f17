//! Which of several processes with one name count. The life cycle finds out whether they are
//! [twins](crate::protocols::lifecycle::Namesakes).

use alloc::collections::BTreeMap;

use super::Standing;
use crate::SocketPeer;
use crate::cluster::view::namesakes;
use crate::cluster::{Member, MemberState};
use crate::protocols::lifecycle::Namesakes;

impl Standing<'_> {
    /// The live and the failed members, without those that have a successor.
    pub(crate) fn counted(self, members: &[Member]) -> impl Iterator<Item = &Member> {
        self.current(members).filter(|it| it.state != MemberState::Left)
    }

    /// The same with those that have left.
    pub(super) fn current(self, members: &[Member]) -> impl Iterator<Item = &Member> {
        let is_in_doubt = move |it: &Member| match it.state {
            // It has also missed an indirect probe, so more than one path is at fault.
            MemberState::Suspected => self.machine.namesakes.attempts(&it.id) > 1,
            state => state != MemberState::Alive,
        };
        let successors = if members.iter().any(is_in_doubt) {
            self.successors(members)
        } else {
            BTreeMap::new()
        };
        let is_replaced = move |it: &Member| is_in_doubt(it) && successors.contains_key(&it.id);
        members.iter().filter(move |it| !is_replaced(it))
    }

    /// Whether one of these members may yet turn out to be the predecessor of another.
    pub(crate) fn is_ambiguous(self, members: &[Member]) -> bool {
        let is_asked =
            |id| self.machine.namesakes.attempts(&id) < Namesakes::<SocketPeer>::ATTEMPTS;
        self.successors(members).into_keys().any(|id| id != self.view.id() && is_asked(id))
    }

    pub(super) fn successors(self, members: &[Member]) -> BTreeMap<SocketPeer, SocketPeer> {
        let mut latest = namesakes(members);
        latest.retain(|id, it| {
            self.machine.namesakes.twin(id).is_none_or(|twin| twin.epoch() < it.epoch())
        });
        latest
    }
}
