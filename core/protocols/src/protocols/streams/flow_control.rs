//! The child's side of flow control: acknowledgements, credit, and requests for retransmission. Line
//! numbers refer to the pseudo-code in [`streams`](super).
//!
//! A node receives each *stream* of numbered *segments* from one *parent*. Its *credit* is the number
//! of further segments that the parent may send. A `WANT` acknowledges, grants credit
//! and reports losses at once.

use rumormill_contract::{Context, Peer};

use crate::protocols::streams::message::{ANY, Message};
use crate::protocols::streams::stream::{Offer, Stream};
use crate::protocols::streams::{BASIC_CREDIT, Streams};

impl<P: Peer> Streams<P> {
    /// Acknowledges at once if half of the credit is used, and otherwise at the next tick (line
    /// 12).
    pub(super) fn acknowledge(&mut self, context: &mut Context<'_, P, Self>, slot: usize) {
        let Stream { next, supply, .. } = &mut self.streams[slot];
        // The parent may be using only the basic credit, and must not have to wait for a tick.
        let usable = if self.stability.is_some() { BASIC_CREDIT } else { u16::MAX };
        let credit = (supply.limit - supply.acknowledged).min(usable.into());
        if 2 * (*next - supply.acknowledged) >= credit {
            let raised = supply.pace.saturating_add(supply.pace / 4 + 1);
            supply.pace = raised.min(self.settings.credit);
            self.want(context, slot, false);
        } else {
            self.tick_later(context);
        }
    }

    /// Requests the missing segments, once per gap; ticks repeat the request (lines 13 and 14).
    pub(super) fn ask_again(&mut self, context: &mut Context<'_, P, Self>, slot: usize, from: P) {
        let Stream { next, supply, .. } = &mut self.streams[slot];
        supply.offer.get_or_insert(Offer { from, oldest: *next });
        if supply.gap == 0 {
            supply.gap = 1;
            self.want(context, slot, true);
            self.tick_later(context);
        }
    }

    /// Sends an acknowledgement and new credit to the parent.
    pub(super) fn want(&mut self, context: &mut Context<'_, P, Self>, slot: usize, again: bool) {
        let credit = self.credit(slot);
        let wants_any = self.wants_any(slot);
        let stream = &self.streams[slot];
        let asks_again = credit > 0 && (again || stream.supply.lacking > 0);
        let lost = if asks_again { stream.missing() } else { 0 };
        let Stream { origin, next, supply, .. } = &mut self.streams[slot];
        let Some(parent) = supply.source else { return };
        supply.acknowledged = *next;
        supply.limit = *next + u64::from(credit);
        let next = if wants_any { ANY } else { *next };
        // The parent of a collected stream is the node itself.
        if parent != context.me() {
            context.send(Message::Want { origin: *origin, next, credit, lost }, &[parent]);
        }
    }

    /// The credit to grant for a stream. The active streams share the free capacity equally, but a
    /// stream gets at least what it has reserved for an incomplete message. The result is capped by
    /// the stream's congestion window (`pace`).
    pub(super) fn credit(&self, slot: usize) -> u16 {
        if !self.accepts {
            return 0;
        }
        let usage = self.streams.usage();
        let free = usage.free(&self.settings);
        let Stream { reserved, supply, .. } = &self.streams[slot];
        if free < supply.lacking.into() {
            return 0;
        }
        let share = free.div_ceil(usage.active.max(1)).max(u64::from(*reserved));
        share.min(supply.pace.into()) as u16
    }

    /// Grants new credit to a parent that has used up its credit. Also forgets the alternative
    /// parent (`offer`): the stream stalled for lack of credit, so there is no reason to switch
    /// parents.
    pub(super) fn renew_credit(&mut self, context: &mut Context<'_, P, Self>, slot: usize) {
        let stream = &self.streams[slot];
        if stream.next >= stream.supply.limit && self.credit(slot) > 0 {
            self.streams[slot].supply.offer = None;
            self.want(context, slot, false);
        }
    }

    /// Keeps this node subscribed while its store is too full to grant credit.
    ///
    /// Each `Want` without credit extends the parent's timeout for this node by half a period. The
    /// node stops sending them after its own stall timeout. Otherwise its stalled children could
    /// take turns blocking it, and so block its parent for ever.
    pub(super) fn ask_to_wait(&mut self, context: &mut Context<'_, P, Self>, slot: usize) {
        let Stream { next, quiet, supply, .. } = &self.streams[slot];
        let expects_capacity = self.accepts && *quiet < self.settings.patience;
        if *next >= supply.limit && expects_capacity {
            self.want(context, slot, false);
        }
    }
}
