//! Dissemination of membership updates (*news* in this API).
//!
//! Updates are piggybacked on other messages. While any are queued, they are also gossiped to a few
//! random members at every [`Settings::beat`](super::Settings::beat).
//!
//! Below, a `record` is one update, and `sent` counts its transmissions. `n` is the number of live
//! members, and `λ` is the configured retransmission multiplier.
//!
//! ```text
//! function Learn(record)                       ▷ The record has changed the member list
//!   sent[record] ← 0
//! function Take()                              ▷ For the next message
//!   fill a datagram with records, starting with the lowest sent[record]
//!   forget those that were sent λ · ⌈ln(n + 1)⌉ times
//! function Repeated(record)                    ▷ A duplicate from another node
//!   sent[record] ← sent[record] + 1
//! ```
//!
//! Duplicates become frequent once most nodes have an update, so `Repeated` ends dissemination
//! early. The few nodes that miss the update get it by anti-entropy
//! ([`exchange`](super::exchange)).

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use rumormill_contract::Peer;
use serde::{Deserialize, Serialize};

use crate::protocols::membership::members::Members;
use crate::protocols::membership::message::MAX_RECORDS;
use crate::protocols::membership::record::{Record, State};

/// The queue of membership updates to disseminate, the least transmitted first.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
#[doc(alias("dissemination", "piggyback"))]
pub struct News<P: Peer> {
    queue: VecDeque<Item<P>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Item<P: Peer> {
    peer: P,
    sent: u8,
    /// Whether the update includes the member's name and tags.
    with_profile: bool,
}

impl<P: Peer> News<P> {
    /// Creates an empty queue.
    #[must_use]
    pub fn new() -> Self {
        Self { queue: VecDeque::new() }
    }

    /// Whether the queue is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Whether more updates are queued than a message of the default size can hold.
    #[must_use]
    pub fn is_flooded(&self) -> bool {
        self.queue.len() > MAX_RECORDS / 2
    }

    /// Queues an update about this member, and resets its transmission count.
    pub fn learn(&mut self, peer: P, with_profile: bool) {
        let known = self.remove(&peer);
        let with_profile = with_profile || known.is_some_and(|item| item.with_profile);
        self.insert(Item { peer, sent: 0, with_profile });
    }

    /// Counts a duplicate from another node as one transmission.
    pub fn repeated(&mut self, peer: &P, limit: u8) {
        if let Some(item) = self.remove(peer) {
            self.insert_again(item, 1, limit);
        }
    }

    /// Appends queued updates to a message's `records`, up to `capacity` bytes. The message goes to
    /// `copies` members, so it counts as that many transmissions. An update leaves the queue after
    /// `limit` transmissions.
    pub fn take(
        &mut self,
        members: &Members<P>,
        records: &mut Vec<Record<P>>,
        mut capacity: usize,
        (copies, limit): (u8, u8),
    ) {
        let mut taken = 0;
        for item in &self.queue {
            let Some(member) = members.get(&item.peer) else { break };
            let record = member.record(item.with_profile);
            if record.length() > capacity || records.len() >= MAX_RECORDS {
                break;
            }
            capacity -= record.length();
            records.push(record);
            taken += 1;
        }
        // Requeue in reverse order. Items only move towards the back, so the indices of the
        // remaining items stay valid.
        for index in (0..taken).rev() {
            if let Some(item) = self.queue.remove(index) {
                self.insert_again(item, copies, limit);
            }
        }
    }

    /// Drops the updates about nodes that are no longer on the list.
    pub fn retain(&mut self, members: &Members<P>) {
        self.queue.retain(|item| members.get(&item.peer).is_some());
    }

    /// Drops the updates about failed members.
    pub(super) fn drop_failures(&mut self, members: &Members<P>) {
        self.queue
            .retain(|item| members.get(&item.peer).is_some_and(|it| it.state != State::Failed));
    }

    fn remove(&mut self, peer: &P) -> Option<Item<P>> {
        let index = self.queue.iter().position(|item| item.peer == *peer)?;
        self.queue.remove(index)
    }

    fn insert_again(&mut self, item: Item<P>, copies: u8, limit: u8) {
        let sent = item.sent.saturating_add(copies);
        if sent < limit {
            self.insert(Item { sent, ..item });
        }
    }

    fn insert(&mut self, item: Item<P>) {
        let index = self.queue.partition_point(|other| other.sent <= item.sent);
        self.queue.insert(index, item);
    }
}

impl<P: Peer> Default for News<P> {
    fn default() -> Self {
        Self::new()
    }
}
