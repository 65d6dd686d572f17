//! A change of one member, as the services learn of it.

use rumormill_contract::{Change, SocketPeer};
use rumormill_protocols::protocols::membership::Notice;

use crate::cluster::{Member, MemberState};

pub(crate) struct MemberChange {
    pub(crate) id: SocketPeer,
    /// `None` if the member list has not announced the change. It does not, for example, when it forgets or drops a
    /// failed member.
    pub(crate) notice: Option<Notice<SocketPeer>>,
    /// The member list's earlier entry at the member's address, which may be of another epoch.
    pub(crate) before: Option<Member>,
}

impl MemberChange {
    pub(super) fn unannounced(id: SocketPeer, before: Option<&Member>) -> Self {
        Self { id, notice: None, before: before.cloned() }
    }

    /// The removal of the earlier member whose address this one has taken.
    pub(crate) fn removal(&self) -> Option<Self> {
        let earlier = self.before.as_ref().filter(|it| it.id != self.id)?;
        Some(Self::unannounced(earlier.id, Some(earlier)))
    }

    /// Whether the member had been declared failed, and is live again.
    pub(crate) fn has_returned(&self) -> bool {
        let had_failed = |it: &Member| it.id == self.id && it.state == MemberState::Failed;
        matches!(self.notice, Some(Notice::Joined(_) | Notice::Recovered(_)))
            && self.before.as_ref().is_some_and(had_failed)
    }

    /// Whether the member has become live, or has ceased to be.
    pub(crate) fn of_neighbors(&self) -> Option<Change<SocketPeer>> {
        match self.notice.as_ref()? {
            Notice::Joined(_) => Some(Change::Up(self.id)),
            Notice::Failed { .. } | Notice::Left(_) => Some(Change::Down(self.id)),
            _ => self.has_returned().then_some(Change::Up(self.id)),
        }
    }
}
