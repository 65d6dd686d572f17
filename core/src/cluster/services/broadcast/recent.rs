//! Keeps the most recent broadcasts for display, and counts the members known to have received
//! each.
//!
//! All members acknowledge a confirmed message. For other messages, this node gets acknowledgements
//! only from its children in the broadcast tree. Members that join later are not counted.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use arrayvec::ArrayVec;
use rumormill_contract::SocketPeer;
use rumormill_contract::reach::Reach;
use rumormill_contract::rumor::Id;
use rumormill_contract::util::budget::{self, MemoryBudget};

use super::flush::complete_before;
use crate::cluster::Member;
use crate::cluster::event::messages::Messages;
use crate::cluster::view::NodeView;

/// The number of messages that are kept.
const MESSAGES: usize = 20;
/// The number of payload bytes that are kept of each message.
const PREFIX: usize = 256;

/// One of the latest messages, for an operator's display. Times are since 1970.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RecentMessage {
    /// The message's sender and sequence number.
    pub id: Id<SocketPeer>,
    /// When this node sent or received the message.
    pub at: Duration,
    /// A lower bound of the number of nodes that have the message. It never falls.
    pub reach: u32,
    /// When `reach` was last seen to grow.
    pub grown: Duration,
    /// The highest value that `reach` can currently attain. It counts this node, the sender, and
    /// the nodes that send their acknowledgements to this node.
    pub observable: u32,
    prefix: ArrayVec<u8, PREFIX>,
    /// The live members at the time of the message, ordered by identity. `None` in an overlay,
    /// which has no member list.
    live: Option<Arc<[SocketPeer]>>,
    /// The members to which this node forwards the message, and whether each has it.
    children: BTreeMap<SocketPeer, bool>,
    /// For a message that all members confirm: how many have acknowledged, and how many were asked.
    confirmed: Option<(u32, u32)>,
}

impl RecentMessage {
    /// The first 256 bytes of the payload.
    #[must_use]
    pub fn prefix(&self) -> &[u8] {
        &self.prefix
    }

    /// The number of members at the time of the message; `None` in an overlay.
    #[must_use]
    pub fn members(&self) -> Option<u32> {
        self.confirmed.map(|(_, of)| of).or(self.live.as_ref().map(|live| live.len() as u32))
    }

    fn empty(id: Id<SocketPeer>) -> Self {
        let (at, reach, grown, observable, prefix, live, children, confirmed) = Default::default();
        Self { id, at, reach, grown, observable, prefix, live, children, confirmed }
    }

    /// Turns this entry into that of a new message.
    fn overwrite(&mut self, id: Id<SocketPeer>, payload: &[u8], at: Duration) {
        self.id = id;
        self.at = at;
        self.reach = 1;
        self.grown = at;
        self.observable = 1;
        self.prefix.clear();
        self.prefix.try_extend_from_slice(&payload[..payload.len().min(PREFIX)]).expect("it fits");
        self.live = None;
        if !self.children.is_empty() {
            self.children.clear();
        }
        self.confirmed = None;
    }

    fn review(
        &mut self,
        is_own: bool,
        live: Option<&Arc<[SocketPeer]>>,
        children: impl Iterator<Item = (SocketPeer, bool)>,
        time: Duration,
    ) {
        // A lone node holds its message until another node joins. So keep updating the recorded
        // members until there are at least two.
        if self.live.as_ref().is_none_or(|live| live.len() < 2) {
            self.live = live.cloned();
        }
        for (child, has_it) in children {
            if self.live.as_ref().is_none_or(|live| live.binary_search(&child).is_ok()) {
                *self.children.entry(child).or_default() |= has_it;
            }
        }
        // This node and the sender are known to have the message.
        let known = if is_own { 1 } else { 2 };
        let have = self.children.values().filter(|has_it| **has_it).count() as u32;
        let direct = (known + have, known + self.children.len() as u32);
        let (reach, observable) = self.confirmed.unwrap_or(direct);
        if reach > self.reach.max(known) {
            self.grown = time;
        }
        self.reach = self.reach.max(reach);
        self.observable = observable.max(self.reach);
    }
}

pub(crate) struct Recent {
    /// A ring of the recent messages. A new message overwrites the oldest one in place, which is
    /// several times faster than building a new entry.
    ring: Vec<RecentMessage>,
    /// The index of the newest message.
    newest: usize,
    capacity: usize,
}

impl Recent {
    pub(super) fn new(budget: MemoryBudget) -> Self {
        Self {
            ring: Vec::with_capacity(1),
            newest: 0,
            capacity: budget.cap(budget::RECENT, MESSAGES),
        }
    }

    pub(super) fn push(&mut self, id: Id<SocketPeer>, payload: &[u8], at: Duration) {
        if self.ring.len() < self.capacity {
            self.newest = self.ring.len();
            self.ring.push(RecentMessage::empty(id));
        } else {
            self.newest = if self.newest + 1 == self.capacity { 0 } else { self.newest + 1 };
        }
        self.ring[self.newest].overwrite(id, payload, at);
    }

    pub(super) fn extend(&mut self, messages: &Messages, at: Duration) {
        let origin = messages.sender().id();
        let overwritten = messages.len().saturating_sub(self.capacity);
        for (sequence, payload) in messages.sequences().zip(messages.payloads()).skip(overwritten) {
            self.push(Id { origin, sequence }, payload, at);
        }
    }

    /// Notes that all members are asked to confirm the latest message, unless the node is alone.
    pub(super) fn confirm_latest(&mut self, reach: &Reach<SocketPeer>) {
        self.ring[self.newest].confirmed = (reach.of > 1).then_some((reach.have, reach.of));
    }

    pub(super) fn acknowledge(&mut self, id: Id<SocketPeer>) {
        let message = self.ring.iter_mut().find(|message| message.id == id);
        if let Some((have, _)) = message.and_then(|message| message.confirmed.as_mut()) {
            *have += 1;
        }
    }

    /// The recent messages, newest first.
    pub(crate) fn messages(&mut self, view: &NodeView) -> Vec<RecentMessage> {
        let members = view.members();
        self.review(view, &members.iter().filter(|it| it.is_live()).map(Member::id).collect());
        let mut messages = self.ring.clone();
        messages.rotate_left(self.ring.len().min(self.newest + 1));
        messages.reverse();
        messages
    }

    pub(super) fn review(&mut self, view: &NodeView, live: &Arc<[SocketPeer]>) {
        let live = (!view.is_overlay()).then_some(live);
        for message in &mut self.ring {
            let Id { origin, sequence } = message.id;
            let stream = view.streams().stream(origin);
            let children = stream.into_iter().flat_map(|stream| {
                let children = stream.subscribers.iter().filter(|child| child.peer != origin);
                children.map(|it| (it.peer, complete_before(stream, it.acknowledged) > sequence))
            });
            message.review(origin == view.id(), live, children, view.system_time);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(port: u16) -> SocketPeer {
        SocketPeer::contact(([127, 0, 0, 1], port).into())
    }

    fn sent() -> Recent {
        let mut recent = Recent::new(MemoryBudget::default());
        recent.push(Id { origin: member(1), sequence: 0 }, b"hello", Duration::ZERO);
        recent
    }

    /// Updates the counts as if the members 1 to `live` were live. Returns the message's `reach`,
    /// `observable` and `members()`.
    fn review(
        recent: &mut Recent,
        live: Option<u16>,
        children: &[(u16, bool)],
        second: u64,
    ) -> (u32, u32, Option<u32>) {
        let live = live.map(|live| (1..=live).map(member).collect());
        let children = children.iter().map(|&(port, has_it)| (member(port), has_it));
        let message = &mut recent.ring[0];
        message.review(true, live.as_ref(), children, Duration::from_secs(second));
        (message.reach, message.observable, message.members())
    }

    #[test]
    fn the_numbers_of_a_message_are_those_of_its_time() {
        let recent = &mut sent();
        assert_eq!(review(recent, Some(1), &[], 0), (1, 1, Some(1)));
        assert_eq!(review(recent, Some(4), &[(2, false)], 1), (1, 2, Some(4)));
        // Member 5 joins and gets the message. Then all members but this node fail.
        assert_eq!(review(recent, Some(5), &[(2, true), (5, true)], 2), (2, 2, Some(4)));
        assert_eq!(review(recent, Some(1), &[], 3), (2, 2, Some(4)));
        assert_eq!(recent.ring[0].grown, Duration::from_secs(2));
    }

    #[test]
    fn a_confirmation_counts_all_members_and_an_overlay_does_not_know_their_number() {
        let recent = &mut sent();
        assert_eq!(review(recent, None, &[(2, true), (3, false)], 1), (2, 3, None));
        recent.confirm_latest(&Reach {
            have: 6,
            of: 8,
            doubt: Default::default(),
            silent: Vec::new(),
        });
        recent.acknowledge(recent.ring[0].id);
        assert_eq!(review(recent, None, &[(2, true)], 2), (7, 8, Some(8)));
    }
}
