//! Caches the subscribers (the *audience*) of the most recently published topic. The cache is
//! reused if the next topic matches the same patterns. Checking that takes at most one index
//! lookup, however many subscribers there are.

use alloc::vec::Vec;
use core::mem;

use rumormill_contract::Peer;
use rumormill_contract::subject::Pattern;

use crate::protocols::topics::index::{Class, Family};
use crate::protocols::topics::{Batch, Message, SubscriptionId, Topics};

/// The subscribers of the latest topic. Valid until a subscription table changes.
pub struct Audience<P> {
    class: Class<(P, SubscriptionId)>,
    /// The subscribers, sorted.
    pub members: Vec<P>,
    /// The subscribers before the matching patterns last changed.
    previous: Vec<P>,
}

impl<P> Default for Audience<P> {
    fn default() -> Self {
        Self::new()
    }
}

impl<P> Audience<P> {
    /// An audience without members.
    pub fn new() -> Self {
        Self { class: Class::new(), members: Vec::new(), previous: Vec::new() }
    }

    /// The patterns that match the latest topic, each represented by its first subscription.
    pub fn patterns(&self) -> &[(P, SubscriptionId)] {
        &self.class.patterns
    }

    /// Sets `family` to topics that are known to match the same subscriptions as the latest topic.
    pub fn copy_family_to(&self, family: &mut Family) {
        self.class.family.copy_to(family);
    }
}

impl<P: Peer> Topics<P> {
    /// Updates the audience for this topic. Returns whether the set of matching patterns changed.
    pub fn follow(&self, audience: &mut Audience<P>, topic: &[u8]) -> bool {
        let has_changed = self.remote.classify(topic, &mut audience.class);
        if has_changed {
            mem::swap(&mut audience.members, &mut audience.previous);
            self.find_subscribers(topic, &mut audience.members);
        }
        has_changed
    }

    /// Fills `members` with the topic's subscribers, sorted and without duplicates.
    pub(super) fn find_subscribers(&self, topic: &[u8], members: &mut Vec<P>) {
        members.clear();
        self.remote.visit(topic, &mut |(peer, _)| members.push(*peer));
        members.sort_unstable();
        members.dedup();
    }

    /// Whether all topics of a batch have the same subscribers.
    pub(super) fn has_one_audience(&self, batch: &Batch) -> bool {
        let mut it = Audience::new();
        let mut runs = batch.records().runs().filter(|run| run.count < batch.count);
        runs.next().is_none_or(|first| {
            self.follow(&mut it, first.topic);
            runs.all(|run| !self.follow(&mut it, run.topic) || it.members == it.previous)
        })
    }

    /// The pattern of the subscription that a message adds, removes or pauses; `None` for other
    /// messages.
    pub fn pattern_in<'a>(&'a self, from: P, message: &'a Message) -> Option<&'a Pattern> {
        match message {
            Message::Change { pattern: Some(pattern), .. } => Some(pattern),
            Message::Change { id, .. } | Message::Pause { id, on: true } => {
                self.links.get(&from)?.table.get(id)
            }
            _ => None,
        }
    }

    /// Whether enough of these members support batches to warrant a relay tree even within one
    /// zone.
    pub fn are_many(&self, me: P, members: &[P]) -> bool {
        let few = self.settings.fanout.pow(2);
        let mut readers = members.iter().filter(|it| **it != me && self.zone_of(**it).is_some());
        members.len() > few && readers.nth(few).is_some()
    }
}
