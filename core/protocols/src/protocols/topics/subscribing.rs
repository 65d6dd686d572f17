//! The subscriber's side of [`topics`](super): announces the subscription table, and queues
//! incoming publications. Line numbers refer to the pseudocode in that module.
//!
//! The table's *version* counts its changes, and a subscription's id is the version that added it.
//! A `LOST` message lists the publications that a publisher will not resend. A member is *stalled*
//! if it is down or has stopped acknowledging.

use alloc::vec::Vec;
use core::cmp::Ordering;
use core::mem;
use core::ops::RangeInclusive;

use bytes::Bytes;
use rumormill_contract::subject::{Pattern, Subject};
use rumormill_contract::{Context, Peer};

use crate::protocols::topics::inbox::Inbox;
use crate::protocols::topics::index::Class;
use crate::protocols::topics::message::Head;
use crate::protocols::topics::{
    Batch, Deliveries, Delivery, Gap, MAX_PATTERNS, MAX_SUBSCRIPTIONS, Message, Notice, Overflow,
    Publication, SubscriptionId, Topics,
};

impl<P: Peer> Topics<P> {
    /// The number of subscriptions.
    #[must_use]
    pub fn subscriptions(&self) -> usize {
        self.inboxes.len()
    }

    /// Whether every member has acknowledged the subscription or is stalled (line 3). A new member
    /// makes this false again until it has acknowledged.
    #[must_use]
    pub fn is_established(&self, id: SubscriptionId) -> bool {
        self.links.values().all(|link| link.confirmed >= id.0 || link.is_stalled)
    }

    /// The version of this node's table.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The version up to which all subscriptions are established.
    pub fn established(&self) -> u64 {
        let awaited = self.links.values().filter(|link| !link.is_stalled);
        awaited.map(|link| link.confirmed).fold(self.version, u64::min)
    }

    /// Each member, with the version of this node's table that it has acknowledged.
    pub fn confirmations(&self) -> impl Iterator<Item = (P, u64)> {
        self.links.iter().map(|(member, link)| (*member, link.confirmed))
    }

    /// Whether a member has acknowledged a subscription.
    #[must_use]
    pub fn is_known_to(&self, id: SubscriptionId, peer: P) -> bool {
        self.links.get(&peer).is_some_and(|link| link.confirmed >= id.0)
    }

    /// Whether a subscription has paused a publisher.
    #[must_use]
    pub fn is_congested(&self, id: SubscriptionId) -> bool {
        self.behind.contains(&id) && self.inboxes.get(&id).is_some_and(|it| !it.paused.is_empty())
    }

    pub(super) fn can_subscribe(&self, pattern: &Pattern) -> bool {
        self.inboxes.len() < MAX_SUBSCRIPTIONS
            && self.patterns + pattern.as_str().len() <= MAX_PATTERNS
    }

    /// Adds a subscription, and announces it to all members (lines 1 and 2).
    pub(super) fn subscribe(
        &mut self,
        context: &mut Context<'_, P, Self>,
        pattern: Pattern,
        overflow: Overflow,
    ) {
        let id = SubscriptionId(self.version + 1);
        self.patterns += pattern.as_str().len();
        self.local.insert(&pattern, id);
        self.inboxes.insert(id, Inbox::new(pattern.clone(), overflow));
        self.pool.subscriptions += 1;
        self.announce(context, id, Some(pattern));
        context.notify(Notice::Subscribed(id));
    }

    pub(super) fn unsubscribe(&mut self, context: &mut Context<'_, P, Self>, id: SubscriptionId) {
        if let Some(inbox) = self.inboxes.remove(&id) {
            self.patterns -= inbox.pattern.as_str().len();
            self.local.remove(&inbox.pattern, &id);
            self.behind.remove(&id);
            inbox.close(&mut self.pool);
            self.pool.subscriptions -= 1;
            self.announce(context, id, None);
        }
    }

    fn announce(
        &mut self,
        context: &mut Context<'_, P, Self>,
        id: SubscriptionId,
        pattern: Option<Pattern>,
    ) {
        self.version += 1;
        let members = Vec::from_iter(self.links.iter().filter(|it| it.1.is_up).map(|it| *it.0));
        context.send(Message::Change { version: self.version, id, pattern }, &members);
        self.arm_timer(context);
    }

    pub(super) fn table(&self) -> Message {
        let entries =
            self.inboxes.sorted().into_iter().map(|(id, inbox)| (id, inbox.pattern.clone()));
        Message::Table { version: self.version, entries: entries.collect() }
    }

    /// Accepts a publication that is next in sequence. A later one is buffered, or triggers a
    /// repair (lines 8 to 10).
    pub(super) fn on_publication(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        publication: Publication,
    ) {
        let Head { number, is_first, may_overtake, .. } = publication.head;
        if is_first {
            self.skip_to(context, from, number);
        }
        let link = self.links.get_mut(&from).expect("the sender is a member");
        match number.cmp(&link.received) {
            Ordering::Less => {}
            Ordering::Equal => self.accept(context, from, publication),
            Ordering::Greater if may_overtake => link.early.insert(publication, &self.settings),
            Ordering::Greater if mem::replace(&mut link.is_repairing, true) => {}
            Ordering::Greater => {
                context.send(Message::Repair { table: false, gaps: true }, &[from])
            }
        }
        self.accept_early(context, from);
    }

    /// Queues the next publication, which may be a batch of several messages. Consecutive messages
    /// that match the same subscriptions are queued as one item.
    fn accept(&mut self, context: &mut Context<'_, P, Self>, from: P, publication: Publication) {
        let Publication { head, topic, count, payload } = publication;
        let batch = Batch { topic, count, bytes: payload };
        let mut class = Class::new();
        let mut is_queued = true;
        for part in batch.split(|topic| self.local.classify(topic, &mut class)) {
            // A slice would keep its whole datagram in memory, so long queues share a copy.
            let (topic, payload) = match self.has_long_queue(&part.topic) {
                true => (part.topic.detached(), Bytes::copy_from_slice(&part.bytes)),
                false => (part.topic, part.bytes),
            };
            let all = Delivery::Message { from, topic, payload };
            is_queued &=
                self.deliver(context, head.version, &Deliveries { count: part.count, all });
        }
        self.link(from).receive(count, is_queued);
        if head.asks {
            context.send(self.links[&from].ack(self.version), &[from]);
        }
    }

    /// Whether a message on this topic would join a long queue. A queue is long if its reader has
    /// fallen behind. While the subscriptions together use much memory (`Pool::is_busy`), every
    /// non-empty queue counts as long.
    fn has_long_queue(&self, topic: &Subject) -> bool {
        let Self { inboxes, pool, settings, .. } = self;
        let is_long = |it: &Inbox<P>| {
            (it.is_behind(pool, settings) || pool.is_busy(settings) && !it.is_empty())
                && !it.is_overflowing()
        };
        let mut found = false;
        if pool.bytes() >= pool.share(settings) {
            self.local
                .visit(topic.as_bytes(), &mut |id| found |= inboxes.get(id).is_some_and(is_long));
        }
        found
    }

    fn accept_early(&mut self, context: &mut Context<'_, P, Self>, from: P) {
        while let link = self.link(from)
            && let Some(publication) = link.early.take(link.received)
        {
            self.accept(context, from, publication);
        }
    }

    /// Reports as missed those publications of a `LOST` message that have not arrived (line 12).
    pub(super) fn on_lost(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        first: u64,
        gaps: Vec<Gap>,
    ) {
        self.skip_to(context, from, first);
        self.accept_early(context, from);
        let mut number = first;
        for gap in gaps {
            let link = self.links.get_mut(&from).expect("the sender is a member");
            let count = gap.count;
            if number == link.received {
                link.receive(count, false);
                self.report_gap(context, from, gap);
                self.accept_early(context, from);
            }
            number = number.saturating_add(count);
        }
        context.send(self.links[&from].ack(self.version), &[from]);
    }

    /// Queues a gap in the subscriptions that it concerns (lines 12 and 20).
    fn report_gap(&mut self, context: &mut Context<'_, P, Self>, from: P, gap: Gap) {
        let (version, missed) = match gap == Gap::UNMATCHED {
            true => (self.links[&from].predating, Delivery::missed(from, None, 0)),
            false => (gap.version, Delivery::missed(from, gap.topic, gap.count)),
        };
        self.deliver(context, version, &missed.into());
    }

    /// Builds a `LOST` message for all publications that should have arrived before `message`.
    /// Their topics are left unknown. Returns `None` if `message` carries no sequence number.
    ///
    /// A driver needs this after it has dropped an incoming message for lack of memory. The
    /// publisher's own `LOST` message might be dropped for the same reason. The driver therefore
    /// builds one locally, and handles it as if the publisher had sent it.
    pub fn lost_before(&self, from: P, message: &Message) -> Option<Message> {
        let (Message::Publication(Publication { head: Head { number: next, .. }, .. })
        | Message::Ask { sent: next, .. }) = *message
        else {
            return None;
        };
        let received = self.links.get(&from)?.received;
        // The first number of a new link is unknown.
        let first = if received == 0 { next } else { received };
        let gap =
            (next > received).then(|| Gap { version: u64::MAX, topic: None, count: next - first });
        Some(Message::Lost { first, gaps: Vec::from_iter(gap) })
    }

    /// Advances the expected sequence number to `first`, the publisher's oldest unacknowledged
    /// number.
    ///
    /// A jump means that one of the two nodes has just created its state for the other. The
    /// subscriptions that are older than this state may have missed publications, so they get a gap
    /// of unknown size. After earlier publications, all subscriptions get it.
    fn skip_to(&mut self, context: &mut Context<'_, P, Self>, from: P, first: u64) {
        let link = self.links.get_mut(&from).expect("the sender is a member");
        let received = link.received;
        if received < first {
            link.receive(first - received, false);
            let version = if received > 0 { u64::MAX } else { link.predating };
            self.deliver(context, version, &Delivery::missed(from, None, 0).into());
        }
    }

    /// Queues an entry in the matching subscriptions that existed at this table version.
    ///
    /// Returns `true` if at least one subscription matched and none dropped the entry. The result
    /// ignores subscriptions whose readers are unreachable.
    fn deliver(
        &mut self,
        context: &mut Context<'_, P, Self>,
        version: u64,
        entry: &Deliveries<P>,
    ) -> bool {
        self.deliver_to(context, 0..=version, entry)
    }

    /// As [`deliver`](Self::deliver), for the subscriptions with these ids.
    pub(super) fn deliver_to(
        &mut self,
        context: &mut Context<'_, P, Self>,
        ids: RangeInclusive<u64>,
        entry: &Deliveries<P>,
    ) -> bool {
        let mut is_wanted = false;
        let mut has_fitted = true;
        let from = entry.all.from();
        let pool = &mut self.pool;
        let settings = &self.settings;
        let arrival = pool.next_arrival(entry.size());
        let mut queue = |&id: &SubscriptionId| {
            let Some(inbox) = self.inboxes.get_mut(&id).filter(|_| ids.contains(&id.0)) else {
                return;
            };
            if inbox.is_empty() {
                context.notify(Notice::Readable(id));
            }
            let was_overflowing = inbox.is_overflowing();
            let fits = inbox.push((entry, arrival), pool, settings);
            if !fits && !was_overflowing {
                let pattern = inbox.pattern.clone();
                let is_at_total = pool.is_tight(settings);
                context.notify(Notice::Overflowed { pattern, is_at_total });
            }
            if inbox.is_attended {
                is_wanted = true;
                has_fitted = fits && has_fitted;
            }
            if inbox.is_behind(pool, settings) && !inbox.is_stalled(settings) {
                self.behind.insert(id);
                inbox.claim_allowance(pool, settings);
                if inbox.must_pause(pool, settings) && inbox.paused.insert(from) {
                    context.send(Message::Pause { id, on: true }, &[from]);
                }
            }
        };
        match entry.all.topic() {
            Some(topic) => self.local.visit(topic.as_bytes(), &mut queue),
            None => self.local.entries().iter().for_each(|(_, id)| queue(id)),
        }
        if !self.behind.is_empty() {
            self.arm_timer(context);
        }
        is_wanted && has_fitted
    }

    pub(super) fn read(
        &mut self,
        context: &mut Context<'_, P, Self>,
        id: SubscriptionId,
        is_whole: bool,
    ) {
        let Some(inbox) = self.inboxes.get_mut(&id) else { return };
        match inbox.pop(is_whole, &mut self.pool, &self.settings) {
            Some(entry) if is_whole => context.notify(Notice::ReadBatch(id, entry)),
            Some(entry) => context.notify(Notice::Read(id, entry.all)),
            None => {}
        }
        if !inbox.paused.is_empty() && inbox.may_resume(&self.pool, &self.settings) {
            context.send(Message::Pause { id, on: false }, &inbox.resume());
        }
        if inbox.has_caught_up(&self.pool, &self.settings) {
            self.behind.remove(&id);
        }
    }

    /// Renews the pauses that are still needed. Ends the pauses of stalled subscriptions, so that
    /// an abandoned subscription cannot block its publishers.
    pub(super) fn renew_pauses(&mut self, context: &mut Context<'_, P, Self>) {
        let pool = &self.pool;
        let settings = &self.settings;
        self.behind.retain(|&id| {
            let inbox = self.inboxes.get_mut(&id).expect("it has not ended");
            inbox.unread += 1;
            inbox.claim_allowance(pool, settings);
            let on = !inbox.is_stalled(settings) && !inbox.may_resume(pool, settings);
            let paused = if on { inbox.paused.iter().copied().collect() } else { inbox.resume() };
            context.send(Message::Pause { id, on }, &paused);
            !inbox.is_stalled(settings)
        });
        if !self.behind.is_empty() {
            self.arm_timer(context);
        }
    }
}
