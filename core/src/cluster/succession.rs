//! A node that takes the place of one whose address is gone.

use alloc::string::String;
use alloc::vec::Vec;

use super::duplicates::Duplicates;
use super::{Endpoint, MemberState};
use crate::SocketPeer;

/// What it takes over.
#[derive(Clone, Debug)]
pub(super) struct Inheritance {
    pub(super) id: SocketPeer,
    pub(super) members: Vec<(SocketPeer, String)>,
    pub(super) duplicates: Duplicates,
}

impl Endpoint {
    pub(super) fn inheritance(&self) -> Inheritance {
        let mut duplicates = self.duplicates.clone();
        if let Some(last) = self.metrics.sent.checked_sub(1) {
            duplicates.admit(self.id(), 0, last);
        }
        Inheritance { id: self.id(), members: self.members_to_remember(), duplicates }
    }

    /// Announces the departure that the earlier node could not.
    pub(super) fn retire_forerunner(&mut self) {
        let member =
            self.forerunner.and_then(|id| self.members().into_iter().find(|it| it.id == id));
        if let Some(member) =
            member.filter(|it| it.state != MemberState::Left && self.list().is_some())
        {
            self.announce_departure(&member);
        }
    }
}
