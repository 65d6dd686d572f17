//! Follows the subscribers from one topic to the next. While the same patterns match, that takes at most one walk
//! through the index, however many they are.

use alloc::vec::Vec;
use core::mem;

use crate::Peer;
use crate::protocols::topics::batch::Parts;
use crate::protocols::topics::index::{Class, Family};
use crate::protocols::topics::{Batch, Message, SubscriptionId, Topics};
use crate::subject::Pattern;

/// The subscribers of the latest topic. It is valid until a table changes.
pub(crate) struct Audience<P> {
    class: Class<(P, SubscriptionId)>,
    /// In order.
    pub(crate) members: Vec<P>,
    previous: Vec<P>,
}

impl<P> Audience<P> {
    pub(crate) fn new() -> Self {
        Self { class: Class::new(), members: Vec::new(), previous: Vec::new() }
    }

    /// Notes topics that have the same subscriptions as the latest.
    pub(crate) fn copy_family_to(&self, family: &mut Family) {
        self.class.family.copy_to(family);
    }
}

impl<P: Peer> Topics<P> {
    /// Moves an audience on to this topic. Returns whether other patterns match it.
    pub(crate) fn follow(&self, audience: &mut Audience<P>, topic: &[u8]) -> bool {
        let has_changed = self.remote.classify(topic, &mut audience.class);
        if has_changed {
            mem::swap(&mut audience.members, &mut audience.previous);
            self.find_subscribers(topic, &mut audience.members);
        }
        has_changed
    }

    /// A member may have several matching subscriptions.
    pub(super) fn find_subscribers(&self, topic: &[u8], members: &mut Vec<P>) {
        members.clear();
        self.remote.visit(topic, &mut |(peer, _)| members.push(*peer));
        members.sort_unstable();
        members.dedup();
    }

    /// Divides a batch wherever the subscribers change.
    pub(super) fn split_by_audience(&self, batch: Batch) -> Parts {
        let mut it = Audience::new();
        batch.split(|topic| self.follow(&mut it, topic) && it.members != it.previous)
    }

    /// The subscription that a message adds, removes or pauses.
    pub(crate) fn pattern_in<'a>(&'a self, from: P, message: &'a Message) -> Option<&'a Pattern> {
        match message {
            Message::Change { pattern: Some(pattern), .. } => Some(pattern),
            Message::Change { id, .. } | Message::Pause { id, on: true } => {
                self.links.get(&from)?.table.get(id)
            }
            _ => None,
        }
    }

    /// Whether so many of these members read batches that they take a tree even within one zone.
    pub(crate) fn are_many(&self, me: P, members: &[P]) -> bool {
        let few = self.settings.fanout.pow(2);
        let mut readers = members.iter().filter(|it| **it != me && self.zone_of(**it).is_some());
        members.len() > few && readers.nth(few).is_some()
    }
}
