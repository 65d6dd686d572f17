//! A change of one member, as the services learn of it.

use rumormill_contract::{Change, SocketPeer};
use rumormill_protocols::protocols::membership::Notice;

use crate::cluster::{Member, MemberState};

pub(crate) struct MemberChange {
    pub(crate) id: SocketPeer,
    pub(crate) notice: Notice<SocketPeer>,
    /// The member list's earlier entry at the member's address, which may be of another epoch.
    pub(crate) before: Option<Member>,
}

impl MemberChange {
    /// Whether the member had been declared failed, and is live again.
    pub(crate) fn has_returned(&self) -> bool {
        let had_failed = |it: &Member| it.id == self.id && it.state == MemberState::Failed;
        matches!(self.notice, Notice::Joined(_) | Notice::Recovered(_))
            && self.before.as_ref().is_some_and(had_failed)
    }

    /// Whether the member has become live, or has ceased to be.
    pub(crate) fn of_neighbors(&self) -> Option<Change<SocketPeer>> {
        match self.notice {
            Notice::Joined(_) => Some(Change::Up(self.id)),
            Notice::Failed { .. } | Notice::Left(_) => Some(Change::Down(self.id)),
            _ => self.has_returned().then_some(Change::Up(self.id)),
        }
    }
}
