//! Anti-entropy: nodes exchange digests, and fetch the segments that they lack. Line numbers refer
//! to the pseudo-code in [`streams`](super).
//!
//! A *stream* is the sequence of numbered segments that one node, its *origin*, broadcasts. This
//! node receives each stream from one *parent*. A *digest* lists the range of segments that its
//! sender stores of each stream. A sender that is ahead is remembered as an *offer*, and can
//! replace the parent if the stream stalls.

use alloc::vec::Vec;

use rumormill_contract::{Context, Peer};

use crate::protocols::streams::message::{Head, Message};
use crate::protocols::streams::stream::{Offer, Stream};
use crate::protocols::streams::{LAST, Streams};

/// A stream counts as recent for this many periods after its latest segment.
///
/// With many streams, a digest lists only some of them. The receiver cannot tell whether the sender
/// is up to date on the omitted streams, so its reply lists those that are recent. A node thus
/// learns of a missing segment within one period, unless the exchange is lost.
const RECENT: u8 = 4;

/// The maximum number of messages sent in reply to a neighbour's digest. A non-neighbour gets only
/// one.
///
/// At the default message size, this is enough to list 5,000 streams.
const MAX_ANSWERS: usize = 256;

impl<P: Peer> Streams<P> {
    /// If a stream has stalled, switches to a new parent that has more of its segments (lines 22 to
    /// 24).
    pub(super) fn catch_up(&mut self, context: &mut Context<'_, P, Self>, slot: usize) {
        let Stream { supply, quiet, .. } = &self.streams[slot];
        // Keep a slow parent if stability is enabled. The origin then retains segments until all
        // members have them, so waiting loses nothing.
        let is_flowing = self.stability.is_some() && *quiet < self.settings.patience.min(2);
        if supply.offer.is_none() || is_flowing || self.credit(slot) == 0 {
            return;
        }
        let most = self.max_failures();
        let Stream { next, supply, .. } = &mut self.streams[slot];
        let Some(Offer { from, oldest }) = supply.offer.take() else { return };
        let is_stored = oldest <= *next;
        supply.failures = if is_stored { 0 } else { most.min(supply.failures.saturating_add(1)) };
        let asks_origin = supply.source == Some(from) || !is_stored;
        let asks_origin = asks_origin && !self.wants_any(slot);
        let parent = if asks_origin { self.streams[slot].origin } else { from };
        self.move_to(context, slot, parent);
    }

    /// Unsubscribes from the former parent, and asks `parent` for the missing segments.
    pub(super) fn move_to(&mut self, context: &mut Context<'_, P, Self>, slot: usize, parent: P) {
        let stream = &mut self.streams[slot];
        let former = stream.supply.source.replace(parent);
        if let Some(former) = former.filter(|it| *it != parent && *it != context.me()) {
            context.send(Message::Stop { origin: stream.origin }, &[former]);
        }
        self.want(context, slot, true);
    }

    /// Whether the node has given up on the next segment, and accepts any later one.
    pub(super) fn wants_any(&self, slot: usize) -> bool {
        self.streams[slot].supply.failures >= self.max_failures()
    }

    /// After how many periods without the next segment a node gives up on it.
    fn max_failures(&self) -> u8 {
        self.settings.patience.saturating_add(1)
    }

    /// The next digest. If not all streams fit, they are listed round-robin.
    pub(super) fn next_digest(&mut self) -> Vec<Head<P>> {
        let announced = self.streams.iter().filter(|stream| stream.is_told(&self.settings));
        let count = announced.clone().count();
        let most = self.settings.heads();
        let first = if count > most { self.digest_start as usize % count } else { 0 };
        let heads = announced.cycle().skip(first).take(count.min(most)).map(Stream::head).collect();
        self.digest_start = if count > most { (first + most) as u32 } else { 0 };
        heads
    }

    /// Handles a digest, and replies with the streams in which this node may be ahead (lines 25 to
    /// 29).
    pub(super) fn on_digest(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        heads: &[Head<P>],
        answer: bool,
    ) {
        heads.iter().for_each(|head| self.on_digest_entry(context, from, head));
        if answer {
            return;
        }
        let names_all = heads.len() < self.settings.heads();
        let is_recent = |stream: &Stream<P>| stream.quiet < RECENT.min(self.settings.patience);
        let has_more = |stream: &&Stream<P>| {
            let listed = heads.iter().find(|head| head.origin == stream.origin);
            listed.map_or(names_all || is_recent(stream), |head| head.next < stream.next)
        };
        let announced = self.streams.iter().filter(|stream| stream.is_told(&self.settings));
        let mut more: Vec<_> = announced.filter(has_more).collect();
        let answers = if context.neighborhood().contains(&from) { MAX_ANSWERS } else { 1 };
        if more.len() > answers * self.settings.heads() {
            more.sort_by_key(|stream| stream.quiet);
        }
        for streams in more.chunks(self.settings.heads()).take(answers) {
            let heads = streams.iter().copied().map(Stream::head).collect();
            context.send(Message::Heads { heads, answer: true }, &[from]);
        }
    }

    fn on_digest_entry(&mut self, context: &mut Context<'_, P, Self>, from: P, head: &Head<P>) {
        let Head { origin, age, oldest, next } = *head;
        if origin == context.me() {
            return self.on_report(context, from, next, false);
        } else if next >= LAST || oldest > next {
            return;
        }
        let is_older = age > self.age.saturating_add(self.settings.patience);
        let (begin, first_message) = if is_older { (next, None) } else { (0, Some(0)) };
        let Some(slot) = self.slot_of(context, origin, begin, first_message) else { return };
        self.note_lead(context.neighborhood(), slot, from, head);
        self.await_parent(context, slot, from, next);
        let Stream { next: mine, supply, .. } = &self.streams[slot];
        if supply.source == Some(from) && next > oldest && oldest > *mine {
            self.skip_evicted(context, slot, Offer { from, oldest });
        }
        let Stream { next: mine, supply, .. } = &mut self.streams[slot];
        if next > *mine && next > oldest {
            let oldest = oldest.max(*mine);
            if supply.offer.is_none_or(|known| oldest <= known.oldest) {
                supply.offer = Some(Offer { from, oldest });
            }
        } else if from == origin {
            supply.offer = None;
            supply.failures = 0;
        }
        if supply.source.is_none() {
            supply.source = Some(if oldest > *mine { origin } else { from });
            let again = next > *mine;
            self.want(context, slot, again);
        } else if supply.source == Some(context.me()) && from != origin {
            // No parent repeats a lost batch. The origin is different, since it is ahead while it lingers.
            self.catch_up(context, slot);
        }
    }

    /// Handles a parent that no longer stores the segment that this node needs next (lines 26 to
    /// 28).
    ///
    /// If this node has already given up on that segment, it skips to the parent's oldest segment.
    /// Otherwise it normally keeps searching, since another node may still have the segment.
    ///
    /// If the parent is the origin, two cases end that search at once, and this node requests
    /// whatever is still stored:
    ///
    /// - This node has delivered no message of the stream yet, so it has probably joined late.
    /// - The origin has announced that it no longer waits for any member to receive that segment.
    fn skip_evicted(&mut self, context: &mut Context<'_, P, Self>, slot: usize, later: Offer<P>) {
        let wants_any = self.wants_any(slot);
        let most = self.max_failures();
        let Stream { origin, next, sequence, supply, tracking, .. } = &mut self.streams[slot];
        let is_released = tracking.held > Some(*next);
        if wants_any {
            self.streams[slot].skip_to(later.oldest);
        } else if later.from == *origin && (*sequence == Some(0) || is_released) {
            let best = supply.offer.filter(|known| known.oldest <= later.oldest);
            supply.offer = best.or(Some(later));
            supply.failures = most;
            self.catch_up(context, slot);
        }
    }
}
