//! The members that a node has listed before a pause that outlasts the retention.
//!
//! The others no longer know which of them have left, and would take them for new members. So the node
//! spreads no record of one until a current list has it, or it replies. The rest count as having left.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use crate::cluster::view::View;
use crate::cluster::{Member, Message};
use crate::stacks::provider::Message::List;
use crate::{Peer, SocketPeer};

#[derive(Default)]
pub(crate) struct Outdated {
    members: BTreeSet<SocketPeer>,
    /// Whether the list was refreshed, so that these have left.
    have_left: bool,
}

impl Outdated {
    pub(super) fn on_pause(&mut self, view: &View, pause: Duration) {
        if pause >= view.config.probe_interval() * view.config.membership().remember.into() {
            *self = Self {
                members: view.ids().filter(|id| *id != view.id()).collect(),
                have_left: false,
            };
        }
    }

    pub(super) fn confirm(&mut self, member: SocketPeer) {
        self.members.remove(&member);
    }

    /// Returns the members that have left. Without a copy all nodes were paused, so none has forgotten any.
    pub(crate) fn on_refreshed(&mut self, view: &View, has_copied: bool) -> Vec<Member> {
        self.members.retain(|id| has_copied && view.get(*id).is_some());
        self.have_left = true;
        self.members.iter().map(|id| view.describe(*id)).collect()
    }

    /// A member may rejoin, or drop off the list.
    pub(super) fn review(&mut self, view: &View) {
        self.members.retain(|id| view.get(*id).is_some_and(|it| !self.have_left || !it.is_live()));
    }

    /// A member still gets its own record, which it may have to refute.
    pub(crate) fn withhold(&self, to: &[SocketPeer], message: &mut Message) {
        if let Message::Neighbors(List(message)) = message {
            let is_addressee = |id| matches!(to, [it] if it.shares_place_with(&id));
            message.records.retain(|it| !self.members.contains(&it.peer) || is_addressee(it.peer));
        }
    }
}
