//! The publisher's side of [`topics`](super): keeps copies of the members' subscription tables, and
//! sends publications. Line numbers refer to the pseudocode in that module.
//!
//! A member is *stalled* if it is down or has stopped acknowledging. Publications skip such a
//! member. `ASK` is the periodic request for an acknowledgement.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem;
use core::ops::Range;

use rumormill_contract::subject::{Pattern, Subject};
use rumormill_contract::{Context, Peer};

use crate::protocols::topics::backlog::Accepted;
use crate::protocols::topics::lagging::report_skipped;
use crate::protocols::topics::link::Link;
use crate::protocols::topics::{
    Batch, Gap, MAX_SUBSCRIPTIONS, Message, Notice, Overflow, Publication, Role, SubscriptionId,
    Topics,
};

/// The number of maximum-size batches that fit into a send window. This lets each level of a relay
/// tree have one batch in flight.
const BATCHES: u64 = 8;

impl<P: Peer> Topics<P> {
    /// Whether the node has [learned](super::Request::Learn) the tables, and so can publish.
    #[must_use]
    pub fn has_learned(&self) -> bool {
        matches!(self.role, Role::Publisher | Role::Selective(_))
    }

    /// The members that are known to subscribe to a topic.
    #[must_use]
    pub fn subscribers(&self, topic: &Subject) -> BTreeSet<P> {
        self.matching(topic).into_iter().collect()
    }

    /// The subscribers of a topic, sorted.
    pub(super) fn matching(&self, topic: &Subject) -> Vec<P> {
        let mut subscribers = Vec::new();
        self.find_subscribers(topic.as_bytes(), &mut subscribers);
        subscribers
    }

    /// The maximum size of the next batch for these subscribers, in bytes.
    pub fn capacity(&self, subscribers: &[P]) -> u64 {
        self.free_window(subscribers).min(self.settings.window / BATCHES)
    }

    /// The free bytes in the fullest send window of these subscribers. Ignores the subscribers that
    /// are stalled, or whose publications go to a backlog anyway.
    pub fn free_window(&self, subscribers: &[P]) -> u64 {
        let links = subscribers.iter().map(|peer| (*peer, &self.links[peer]));
        let open = links.filter(|(peer, it)| !it.is_stalled && !self.is_full(*peer, it));
        let capacities = open.map(|(_, link)| link.outbox.capacity(&self.settings));
        capacities.fold(self.settings.window, u64::min)
    }

    /// Whether the copy of a member's table is current, as far as this node has heard.
    #[must_use]
    pub fn knows_table_of(&self, peer: P) -> bool {
        self.links.get(&peer).is_some_and(|link| link.is_current())
    }

    /// Returns a member whose current subscription table has not arrived yet. Stalled members are
    /// ignored.
    #[must_use]
    pub fn awaited_table(&self) -> Option<P> {
        self.links.iter().find(|(_, it)| !it.is_current() && !it.is_stalled).map(|(peer, _)| *peer)
    }

    /// The subscribers that are holding up a topic: those that have paused it, and those with a
    /// full send window. Full windows are ignored if all are full, since the network is then the
    /// bottleneck.
    pub fn slowest_subscribers(&self, topic: &Subject) -> BTreeSet<P> {
        let mut paused = BTreeSet::new();
        let mut full = BTreeSet::new();
        let mut is_uneven = false;
        self.remote.visit(topic.as_bytes(), &mut |(peer, id)| match &self.links[peer] {
            it if it.is_stalled => {}
            it if it.paused.contains_key(id) => _ = paused.insert(*peer),
            it if !self.is_full(*peer, it) => is_uneven = true,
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

    /// Whether a publication with this policy would be accepted now.
    pub fn admits(&self, topic: &Subject, overflow: Overflow) -> bool {
        match overflow {
            Overflow::Wait => self.can_publish(topic.as_bytes()),
            Overflow::Drop => self.has_learned(),
        }
    }

    /// Whether a publication need not wait for any subscriber of the topic.
    pub fn can_publish(&self, topic: &[u8]) -> bool {
        let mut is_paused = false;
        let mut is_full = false;
        self.remote.visit(topic, &mut |(peer, id)| {
            let link = &self.links[peer];
            is_paused |= is_pausing(link, id);
            is_full |= !link.is_stalled && self.is_full(*peer, link);
        });
        self.has_learned() && (!is_paused && !is_full || self.may_run_ahead(topic))
    }

    /// Whether a subscriber of the topic has asked for a pause.
    pub fn is_paused(&self, topic: &[u8]) -> bool {
        let mut is_paused = false;
        self.remote.visit(topic, &mut |(peer, id)| is_paused |= is_pausing(&self.links[peer], id));
        is_paused
    }

    /// Publishes a batch (lines 4 to 7). If its topics have different subscribers, the batch is
    /// divided into parts. `Notice::Published` then reports the largest recipient count of any
    /// part.
    pub(super) fn publish(
        &mut self,
        context: &mut Context<'_, P, Self>,
        batch: Batch,
        ticket: Option<u64>,
        overflow: Overflow,
    ) {
        let mut members = 0;
        for (part, subscribers) in self.divide(batch) {
            let it = Accepted::new(self.published, part, ticket, overflow);
            self.published += it.batch.count;
            self.is_flushing = false;
            self.volume += it.size;
            members = members.max(subscribers.len() as u32);
            self.distribute(context, &it, subscribers);
        }
        if members > 0 {
            self.arm_timer(context);
        }
        context.notify(Notice::Published { members });
    }

    /// Hands a batch to its subscribers (lines 5 to 7). The batch is split for members that
    /// accept only single messages, or only one topic per batch.
    fn distribute(
        &mut self,
        context: &mut Context<'_, P, Self>,
        it: &Accepted,
        subscribers: Vec<P>,
    ) {
        let mut singles = Vec::new();
        let mut runs = Vec::new();
        let mut whole = Vec::new();
        for peer in subscribers {
            let link = self.links.get_mut(&peer).expect("each table has its link");
            if link.served_at.replace(self.volume).is_none() {
                self.recent.push(peer);
            }
            let version = link.known;
            if link.is_stalled {
                it.batch.gaps(version).for_each(|gap| link.outbox.skip(gap));
                report_skipped(context, peer, it);
            } else if link.zone.is_none() {
                singles.push((peer, version));
            } else if !link.multiplexes && it.batch.is_mixed() {
                runs.push((peer, version));
            } else {
                whole.push((peer, version));
            }
        }
        if !singles.is_empty() {
            it.singles().for_each(|part| self.send_or_defer(context, &part, singles.clone()));
        }
        if !runs.is_empty() {
            it.runs().for_each(|part| self.send_or_defer(context, &part, runs.clone()));
        }
        self.send_or_defer(context, it, whole);
    }

    fn send_or_defer(
        &mut self,
        context: &mut Context<'_, P, Self>,
        it: &Accepted,
        mut recipients: Vec<(P, u64)>,
    ) {
        recipients.retain(|(peer, _)| !self.defer(context, *peer, it));
        self.send(context, it, &recipients);
    }

    /// Logs and sends a batch (line 7). `recipients` pairs each member with the version of its
    /// subscription table. The caller ensures that their send windows have capacity.
    pub(super) fn send(
        &mut self,
        context: &mut Context<'_, P, Self>,
        it: &Accepted,
        recipients: &[(P, u64)],
    ) {
        let tree = self.tree(context.me(), recipients, it.size);
        let mut relayed = Vec::new();
        for &(peer, version) in recipients {
            let link = self.links.get_mut(&peer).expect("each table has its link");
            let mut head = link.outbox.log(it, version, &self.settings);
            if link.zone.is_some() {
                link.outbox.keep(head, &it.batch);
            }
            head.may_overtake = !link.detours.is_empty();
            if tree.get(relayed.len()) == Some(&peer) {
                relayed.push((peer, head));
            } else {
                let publication = Publication::new(head, &it.batch);
                context.send(Message::Publication(publication), &[peer]);
            }
        }
        if !relayed.is_empty() {
            self.spread(context, it, relayed);
        }
    }

    pub(super) fn flush(&mut self, context: &mut Context<'_, P, Self>) {
        self.is_flushing = true;
        self.backlogs.flush();
        self.review_backlogs(context);
        self.skip_relays(context);
        self.ask_all(context);
    }

    /// Handles an acknowledgement (lines 16 and 17). The member has queued the publications in
    /// `intact`.
    pub(super) fn on_ack(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        (version, known): (u64, u64),
        intact: Range<u64>,
    ) {
        let link = self.links.get_mut(&from).expect("the sender is a member");
        link.note_version(version);
        link.confirmed = link.confirmed.max(known.min(self.version));
        while let Some((number, ticket)) = link.outbox.release(intact.end) {
            link.detours.remove(&number);
            if let Some(ticket) = ticket {
                let has = intact.contains(&number);
                context.notify(Notice::Acknowledged { ticket, by: from, has });
            }
        }
        self.resume(context, from);
        self.resend_overdue(context, from);
    }

    /// Notes that the member is responsive. A stalled member is first sent the list of publications
    /// that it has missed. New publications follow that list.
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

    /// Answers a repair request (lines 11 and 12).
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
        let link = self.link(from);
        if gaps {
            context.send(link.outbox.lost(), &[from]);
        }
        // Limit resends, because each `ASK` already in flight triggers another repair request.
        if gaps && link.resending == 0 {
            for it in link.outbox.kept().filter(|it| !link.detours.contains_key(&it.head.number)) {
                context.send(Message::Publication(it), &[from]);
                link.resending = 1;
            }
        }
    }

    /// Applies a change to a member's table. A change out of sequence is ignored; the next `ASK`
    /// then triggers a transfer of the whole table.
    pub(super) fn on_change(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        version: u64,
        id: SubscriptionId,
        pattern: Option<Pattern>,
    ) {
        if version == 1 {
            self.report_unmatched(context, from);
        }
        let link = self.links.get_mut(&from).expect("the sender is a member");
        link.note_version(version);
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

    /// Replaces the copy of a member's table (line 18).
    pub(super) fn on_table(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        version: u64,
        entries: Vec<(SubscriptionId, Pattern)>,
    ) {
        if version > 0 {
            self.report_unmatched(context, from);
        }
        let link = self.links.get_mut(&from).expect("the sender is a member");
        link.note_version(version);
        if version > link.known {
            link.known = version;
            let old = mem::replace(&mut link.table, entries.into_iter().collect());
            old.iter().for_each(|(id, pattern)| self.remote.remove(pattern, &(from, *id)));
            link.table.iter().for_each(|(id, pattern)| self.remote.insert(pattern, (from, *id)));
        }
        context.send(link.ack(self.version), &[from]);
    }

    /// Reports a gap to a member if this node has published without any of its subscriptions (line 19).
    ///
    /// The first subscription may also arrive as a `CHANGE` that was delayed while the member had
    /// forgotten this node.
    fn report_unmatched(&mut self, context: &mut Context<'_, P, Self>, to: P) {
        let link = self.links.get_mut(&to).expect("it is a member");
        if link.known == 0 && self.published > 0 {
            link.outbox.log_gap(Gap::UNMATCHED);
            self.published += Gap::UNMATCHED.count;
            context.send(link.outbox.lost(), &[to]);
        }
    }

    /// Pauses or resumes a subscription. A pause expires unless it is renewed, so a disconnected
    /// subscriber cannot block the publisher forever.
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
            self.arm_timer(context);
        }
    }
}

fn is_pausing(link: &Link, id: &SubscriptionId) -> bool {
    !link.is_stalled && link.paused.contains_key(id)
}
