//! The publisher's side of [`topics`](super): the copies of the tables, and the publications.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem;
use core::ops::Range;

use bytes::Bytes;

use crate::protocols::topics::{MAX_SUBSCRIPTIONS, Message, Notice, Role, SubscriptionId, Topics};
use crate::subject::{Pattern, Subject};
use crate::{Context, Peer};

impl<P: Peer> Topics<P> {
    /// Whether the node has [learned](super::Request::Learn) the tables, and so can publish.
    #[must_use]
    pub fn has_learned(&self) -> bool {
        self.role == Role::Publisher
    }

    /// The members that are known to subscribe to a topic.
    #[must_use]
    pub fn subscribers(&self, topic: &Subject) -> BTreeSet<P> {
        let mut subscribers = BTreeSet::new();
        self.remote.visit(topic, &mut |(peer, _)| _ = subscribers.insert(*peer));
        subscribers
    }

    /// Whether the copy of a member's table is current, as far as this node has heard.
    #[must_use]
    pub fn knows_table_of(&self, peer: P) -> bool {
        self.links.get(&peer).is_some_and(|link| link.is_current())
    }

    /// A member for which that is not so, and which is not stalled.
    #[must_use]
    pub fn awaited_table(&self) -> Option<P> {
        self.links.iter().find(|(_, it)| !it.is_current() && !it.is_stalled).map(|(peer, _)| *peer)
    }

    /// The members that are up, and have not acknowledged all publications and gaps.
    pub fn lagging(&self) -> impl Iterator<Item = P> {
        self.links.iter().filter(|(_, it)| it.is_up && !it.outbox.is_empty()).map(|(peer, _)| *peer)
    }

    /// The subscribers of a topic that have asked for a pause, or whose log is full while that of
    /// another is not. If all logs are full, the publisher is just faster than the network.
    pub(crate) fn slowest_subscribers(&self, topic: &Subject) -> BTreeSet<P> {
        let (mut paused, mut full, mut is_uneven) = (BTreeSet::new(), BTreeSet::new(), false);
        self.remote.visit(topic, &mut |(peer, id)| match &self.links[peer] {
            it if it.is_stalled => {}
            it if it.paused.contains_key(id) => _ = paused.insert(*peer),
            it if it.outbox.has_room(&self.settings) => is_uneven = true,
            _ => _ = full.insert(*peer),
        });
        paused.extend(full.into_iter().filter(|_| is_uneven));
        paused
    }

    pub(super) fn learn(&mut self, context: &mut Context<'_, P, Self>) {
        if self.role == Role::Listener {
            self.role = Role::Learner;
            self.ask_all(context);
            self.finish_learning();
        }
    }

    pub(super) fn finish_learning(&mut self) {
        if self.role == Role::Learner && self.awaited_table().is_none() {
            self.role = Role::Publisher;
        }
    }

    pub(super) fn can_publish(&self, topic: &Subject) -> bool {
        let mut has_room = self.has_learned();
        self.remote.visit(topic, &mut |(peer, id)| {
            let link = &self.links[peer];
            let is_held = link.paused.contains_key(id) || !link.outbox.has_room(&self.settings);
            has_room &= link.is_stalled || !is_held;
        });
        has_room
    }

    /// Lines 4 to 7.
    pub(super) fn publish(
        &mut self,
        context: &mut Context<'_, P, Self>,
        topic: &Subject,
        payload: &Bytes,
        ticket: Option<u64>,
    ) {
        self.published += 1;
        let mut members = 0;
        self.remote.visit(topic, &mut |&(peer, _)| {
            let link = self.links.get_mut(&peer).expect("each table has its link");
            // A member may have several matching subscriptions.
            if mem::replace(&mut link.published, self.published) == self.published {
                return;
            }
            members += 1;
            if link.is_stalled {
                link.outbox.skip(topic, link.known);
                if let Some(ticket) = ticket {
                    context.notify(Notice::Acknowledged { ticket, by: peer, has: false });
                }
            } else {
                let sent = link.outbox.log(topic, payload, link.known, ticket, &self.settings);
                context.send(Message::Publication(sent), &[peer]);
            }
        });
        if members > 0 {
            self.tick(context);
        }
        context.notify(Notice::Published { members });
    }

    /// Lines 16 and 17. The member has queued the publications in `intact`.
    pub(super) fn on_ack(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        (version, known): (u64, u64),
        intact: Range<u64>,
    ) {
        let link = self.links.get_mut(&from).expect("the sender is a member");
        link.hear(version);
        link.confirmed = link.confirmed.max(known.min(self.version));
        while let Some((number, ticket)) = link.outbox.release(intact.end) {
            if let Some(ticket) = ticket {
                let has = intact.contains(&number);
                context.notify(Notice::Acknowledged { ticket, by: from, has });
            }
        }
        self.resume(context, from);
    }

    /// The member answers. If it was stalled, it first learns what it has missed.
    pub(super) fn resume(&mut self, context: &mut Context<'_, P, Self>, peer: P) {
        let link = self.links.get_mut(&peer).expect("it is a member");
        link.silence = 0;
        if link.is_stalled && link.is_up && link.outbox.has_room(&self.settings) {
            link.is_stalled = false;
            link.outbox.log_skipped();
            if !link.outbox.is_empty() {
                context.send(link.outbox.lost(), &[peer]);
            }
        }
    }

    /// Lines 11 and 12.
    pub(super) fn on_repair(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        table: bool,
        gaps: bool,
    ) {
        if table {
            context.send(self.table(), &[from]);
        }
        if gaps {
            context.send(self.links[&from].outbox.lost(), &[from]);
        }
    }

    /// A change that is not the next one is ignored. The next `ASK` leads to the whole table.
    pub(super) fn on_change(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        version: u64,
        id: SubscriptionId,
        pattern: Option<Pattern>,
    ) {
        let link = self.links.get_mut(&from).expect("the sender is a member");
        link.hear(version);
        let fits = pattern.is_none() || link.table.len() < MAX_SUBSCRIPTIONS;
        if version.checked_sub(1) == Some(link.known) && fits {
            link.known = version;
            link.table.remove(&id).inspect(|old| self.remote.remove(old, &(from, id)));
            if let Some(pattern) = pattern {
                self.remote.insert(&pattern, (from, id));
                link.table.insert(id, pattern);
            }
        }
        context.send(link.ack(self.version), &[from]);
    }

    pub(super) fn on_table(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        version: u64,
        entries: Vec<(SubscriptionId, Pattern)>,
    ) {
        let link = self.links.get_mut(&from).expect("the sender is a member");
        link.hear(version);
        if version > link.known {
            link.known = version;
            let old = mem::replace(&mut link.table, entries.into_iter().collect());
            old.iter().for_each(|(id, pattern)| self.remote.remove(pattern, &(from, *id)));
            link.table.iter().for_each(|(id, pattern)| self.remote.insert(pattern, (from, *id)));
        }
        context.send(link.ack(self.version), &[from]);
    }

    /// A pause is a lease, so it ends even if the subscriber is cut off.
    pub(super) fn on_pause(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        id: SubscriptionId,
        on: bool,
    ) {
        let link = self.links.get_mut(&from).expect("the sender is a member");
        link.paused.remove(&id);
        if on && link.table.contains_key(&id) {
            link.paused.insert(id, self.settings.patience);
            self.tick(context);
        }
    }
}
