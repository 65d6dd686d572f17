//! Flow control for subscribers that lag behind the others.
//!
//! When a subscriber's send window is full, its publications queue in a *backlog* at the publisher.
//! The publisher has to wait once that backlog reaches a byte limit, the *allowance*. A subscriber
//! that has timed out is *stalled*, and publications skip it. A *gap* stands in for dropped
//! publications, so that the subscriber learns what it has missed. A subscriber that reads slowly
//! can *pause* the topics of a subscription.
//!
//! ```text
//! 1: function Publish(batch), for a subscriber q whose window is full, or that has paused the topic
//! 2:   wait until the other subscribers keep up, and q's backlog is below the allowance
//! 3:   append the batch to that backlog     ▷ A publisher that never waits may append a gap instead
//! 4: function Refill(q)                     ▷ After an ACK, and when a pause ends
//! 5:   while q's window has room do
//! 6:     send the first batch in the backlog that q has not paused   ▷ A partly paused batch is split
//! 7: when q is stalled, discard its backlog and record the contents as gaps
//! ```
//!
//! [`allowance`](super::allowance) implements line 2.
//! Members that lag by the same amount, such as those in a distant zone, still share a relay tree.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem;

use rumormill_contract::subject::Subject;
use rumormill_contract::{Context, Peer};

use crate::protocols::topics::backlog::{Accepted, Waiting};
use crate::protocols::topics::link::Link;
use crate::protocols::topics::outbox::ACKS_PER_WINDOW;
use crate::protocols::topics::{Notice, Topics};

impl<P: Peer> Topics<P> {
    /// The members that are up, and have not acknowledged all publications and gaps.
    pub fn lagging(&self) -> impl Iterator<Item = P> {
        let is_owed = |peer, link: &Link| !link.outbox.is_empty() || self.backlogs.contains(peer);
        self.links.iter().filter(move |(peer, it)| it.is_up && is_owed(**peer, it)).map(|it| *it.0)
    }

    /// The members for which a flush waits: the [lagging](Self::lagging) ones, and those whose first
    /// table has not arrived. Such a table may show that the member has missed publications.
    pub fn unflushed(&self) -> BTreeSet<P> {
        let is_unknown = |link: &Link| link.is_up && link.known == 0 && !link.is_current();
        let unknown = self.links.iter().filter(|(_, link)| self.published > 0 && is_unknown(link));
        self.lagging().chain(unknown.map(|(peer, _)| *peer)).collect()
    }

    /// The members that are down, and have not acknowledged all publications and gaps.
    pub fn unreached(&self) -> impl Iterator<Item = P> {
        self.links
            .iter()
            .filter(|(_, it)| !it.is_up && !it.outbox.is_empty())
            .map(|(peer, _)| *peer)
    }

    /// Whether this lagging member misses what is published now.
    pub fn is_skipped(&self, peer: P) -> bool {
        self.links[&peer].is_stalled || self.backlogs.is_dropping(peer)
    }

    /// Whether the member has stopped acknowledging, or has a backlog.
    pub fn is_behind(&self, peer: P) -> bool {
        self.links[&peer].is_silent() || self.backlogs.contains(peer)
    }

    /// The lagging members that are not stalled, each with its oldest unacknowledged number. The
    /// number is `None` if nothing is in flight, because the member has paused its backlog.
    pub fn catching_up(&self) -> impl Iterator<Item = (P, Option<u64>)> {
        let links = self.lagging().map(|peer| (peer, &self.links[&peer]));
        links.filter(|(_, it)| !it.is_stalled).map(|(peer, it)| (peer, it.outbox.oldest()))
    }

    /// Whether a new publication for this member would go to its backlog even without a pause.
    pub(super) fn is_full(&self, peer: P, link: &Link) -> bool {
        !link.outbox.has_room(&self.settings) || self.backlogs.peek(peer).is_some()
    }

    /// Whether a publication would be sent to all subscribers of the topic at once, and each of them
    /// has fewer than `batches` unacknowledged batches. Stalled subscribers are ignored.
    pub fn is_flowing(&self, topic: &Subject, batches: usize) -> bool {
        let mut links = self.matching(topic).into_iter().map(|peer| (peer, &self.links[&peer]));
        !self.is_paused(topic.as_bytes())
            && links.all(|(peer, it)| {
                it.is_stalled || !self.is_full(peer, it) && it.outbox.batches() < batches
            })
    }

    /// Puts a batch into the member's backlog (line 3). Returns `false` instead if it can be sent
    /// now.
    pub(super) fn defer(
        &mut self,
        context: &mut Context<'_, P, Self>,
        peer: P,
        it: &Accepted,
    ) -> bool {
        let link = &self.links[&peer];
        if !self.is_full(peer, link) && !link.has_paused_any(&it.batch) {
            return false;
        }
        if !self.backlogs.push(peer, it, link.known, self.settings.allowance) {
            report_skipped(context, peer, it);
        }
        self.refill(context, peer);
        true
    }

    /// Sends from a member's backlog while its window has capacity (lines 4 to 6).
    ///
    /// Gaps are announced in a `LOST` message, which makes the member give up on all earlier
    /// sequence numbers, too. A gap therefore waits until no earlier publication can still be
    /// resent.
    pub(super) fn refill(&mut self, context: &mut Context<'_, P, Self>, peer: P) {
        let mut has_gaps = false;
        let mut needs_ack = false;
        while let Some(next) = self.backlogs.peek(peer)
            && let Some(link) = self.links.get_mut(&peer)
            && link.outbox.has_room(&self.settings)
        {
            let is_paused = self.backlogs.obeys_pauses(peer)
                && match next {
                    Waiting::Batch(it, _) => link.has_paused_any(&it.batch),
                    Waiting::Gap(gap) => gap.topic.iter().any(|it| link.has_paused(it.as_bytes())),
                };
            match next {
                Waiting::Batch(it, _) if is_paused && !link.has_paused_all(&it.batch) => {
                    self.backlogs.split(peer)
                }
                _ if is_paused => self.backlogs.park(peer),
                Waiting::Gap(_) if link.outbox.can_resend() => {
                    needs_ack = true;
                    break;
                }
                Waiting::Gap(gap) => {
                    link.outbox.log_gap(gap.clone());
                    self.backlogs.pop(peer);
                    has_gaps = true;
                }
                Waiting::Batch(it, version) => {
                    if mem::take(&mut has_gaps) {
                        context.send(link.outbox.lost(), &[peer]);
                    }
                    let it = it.clone();
                    let Some(recipients) = self.cohort(context.me(), (peer, version), &it) else {
                        break;
                    };
                    recipients.iter().for_each(|(peer, _)| self.backlogs.pop(*peer));
                    self.send(context, &it, &recipients);
                    needs_ack = self.is_flushing;
                }
            }
        }
        if has_gaps {
            context.send(self.links[&peer].outbox.lost(), &[peer]);
        }
        if needs_ack && self.link(peer).outbox.take_unasked() {
            context.send(self.links[&peer].ask(self.version), &[peer]);
        }
    }

    /// Finds the members whose backlogs begin with the same batch as `peer`'s, so that one relay
    /// tree can serve them all. Each is returned with the version of its subscription table.
    ///
    /// If some of these members have full windows, returns `None` to wait for them. The wait ends
    /// once `peer`'s window is nearly empty and no earlier batch is still travelling down a tree to
    /// those members. The result then omits the members with full windows.
    fn cohort(&self, me: P, (peer, version): (P, u64), it: &Accepted) -> Option<Vec<(P, u64)>> {
        let can_share =
            |peer: &P| self.links[peer].can_relay() && self.links[peer].paused.is_empty();
        let is_next = |peer| match self.backlogs.peek(peer)? {
            Waiting::Batch(next, version) if next.key() == it.key() => Some((peer, version)),
            _ => None,
        };
        let members = if can_share(&peer) { self.backlogs.members() } else { Vec::new() };
        let all = Vec::from_iter(members.into_iter().filter(can_share).filter_map(is_next));
        if !self.warrants_tree(me, all.iter().map(|it| it.0)) {
            return Some(Vec::from([(peer, version)]));
        }
        let (ready, full): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|it| self.links[&it.0].outbox.has_room(&self.settings));
        let is_ahead = self.links[&peer].outbox.is_below(ACKS_PER_WINDOW, &self.settings);
        full.iter().all(|it| is_ahead && !self.links[&it.0].is_in_transit()).then_some(ready)
    }

    /// Rechecks all backlogs, since pauses may have ended and members may have stalled.
    pub(super) fn review_backlogs(&mut self, context: &mut Context<'_, P, Self>) {
        for peer in self.backlogs.members() {
            self.backlogs.unpark(peer);
            if self.links[&peer].is_stalled {
                self.skip_backlog(context, peer);
            }
        }
        self.backlogs.members().into_iter().for_each(|peer| self.refill(context, peer));
    }

    /// Sends the backlogs even to members that have asked for a pause, because this node is about
    /// to stop. By default, a subscription's queue is large enough for several full backlogs.
    ///
    /// A member with a memory limit may have smaller queues, so its pauses still apply.
    pub(super) fn ignore_pauses(&mut self, context: &mut Context<'_, P, Self>) {
        self.backlogs.ignore_pauses(|peer| self.links[peer].outbox.limit.is_none());
        self.review_backlogs(context);
    }

    /// Discards a member's backlog, and counts it as skipped (line 7).
    pub(super) fn skip_backlog(&mut self, context: &mut Context<'_, P, Self>, peer: P) {
        self.backlogs.unpark(peer);
        while let Some(next) = self.backlogs.peek(peer) {
            let mut skip = |gap| _ = self.links.entry(peer).and_modify(|it| it.outbox.skip(gap));
            match next {
                Waiting::Batch(it, version) => {
                    report_skipped(context, peer, it);
                    it.batch.gaps(version).for_each(skip);
                }
                Waiting::Gap(gap) => skip(gap.clone()),
            }
            self.backlogs.pop(peer);
        }
    }
}

pub(super) fn report_skipped<P: Peer>(
    context: &mut Context<'_, P, Topics<P>>,
    by: P,
    it: &Accepted,
) {
    if let Some(ticket) = it.ticket {
        context.notify(Notice::Acknowledged { ticket, by, has: false });
    }
}
