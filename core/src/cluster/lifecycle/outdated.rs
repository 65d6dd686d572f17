//! Quarantines the member list of a node that was paused for longer than departed members are
//! remembered.
//!
//! The other nodes no longer remember the members that left during the pause, and would add them
//! again if this node gossiped about them. This node therefore gossips about a member only after
//! that member has replied, or has appeared on a list copied from another node. All other members
//! are treated as having left.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::{Peer, SocketPeer};
use rumormill_protocols::stacks::provider::Message::List;

use crate::cluster::config::layers::MachineSettings;
use crate::cluster::view::NodeView;
use crate::cluster::{Member, Message};

#[derive(Default)]
pub(crate) struct Outdated {
    /// The members from before the pause that are not yet known to exist.
    members: BTreeSet<SocketPeer>,
    /// Whether the member list was refreshed, so that the remaining `members` must have left.
    have_left: bool,
}

impl Outdated {
    pub(super) fn on_pause(&mut self, view: &NodeView, pause: Duration) {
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

    /// Returns the members that have left during the pause. `has_copied` says whether the node
    /// could copy an up-to-date member list. If not, all nodes are assumed to have been paused.
    /// None of them has then forgotten a departure, so the quarantine ends.
    pub(crate) fn on_refreshed(&mut self, view: &NodeView, has_copied: bool) -> Vec<Member> {
        self.members.retain(|id| has_copied && view.get(*id).is_some());
        self.have_left = true;
        self.members.iter().map(|id| view.describe(*id)).collect()
    }

    /// Ends the quarantine of members that have rejoined, or have dropped off the list.
    pub(super) fn review(&mut self, view: &NodeView) {
        self.members.retain(|id| view.get(*id).is_some_and(|it| !self.have_left || !it.is_live()));
    }

    /// Removes the records of quarantined members from an outgoing message. The addressee still
    /// gets its own record, which it may have to refute.
    pub(crate) fn withhold(&self, to: &[SocketPeer], message: &mut Message) {
        if let Message::Neighbors(List(message)) = message {
            let is_addressee = |id| matches!(to, [it] if it.shares_place_with(&id));
            message.records.retain(|it| !self.members.contains(&it.peer) || is_addressee(it.peer));
        }
    }
}
