//! The origin's side of message stability.
//!
//! The *origin* is the node that broadcasts a stream of numbered segments. A segment is *stable*
//! once every member has it, and only then may the origin *release* it for eviction. The origin
//! polls the members to learn their progress. A member that stops reporting is *left behind*: the
//! origin no longer waits for it.
//!
//! The pseudocode uses these terms:
//!
//! - `next` is the number of the first segment that a node does not have yet.
//! - `stable` is the number of the first segment that is not stable yet.
//! - The *polled segments* are all segments that existed when the origin last polled all members.
//! - `HEADS` tells a member which segments the origin stores.
//! - `patience` is the stall timeout, in gossip periods.
//!
//! ```text
//! every tick and period
//!   stable ← the least `next` of the members that are not left behind
//!   if enough segments were added or released since the last poll
//!     then send(POLL, next, stable) to all members
//!   else send(POLL, next, stable) to those that lack polled segments, with exponential backoff
//! every period, for each member that lacks polled segments
//!   send(HEADS) to it if it has made no progress for two periods  ▷ It can fetch from the origin
//!   leave it behind if it has not reported for `patience` periods
//! function Report(q, next)                   ▷ Member q answers a poll
//!   next[q] ← next; if q was left behind then wait for it again
//! ```
//!
//! `HEADS` from a member also shows that member's progress. Stored traces depend on this.
//!
//! The origin keeps its unstable segments, so a member can always fetch them from it. These
//! segments use up the origin's capacity, so the slowest member limits the send rate. One poll
//! covers several segments, so an origin that sends only a few messages never polls. See
//! [`super::reporting`] for the members' side, and [`skipping`] for an origin that keeps its pace.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use rumormill_contract::{Context, Neighborhood, Peer, Peers};
use serde::{Deserialize, Serialize};

use crate::protocols::streams::message::Message;
use crate::protocols::streams::part::Content;
use crate::protocols::streams::poll::Status;
use crate::protocols::streams::settings::Settings;
use crate::protocols::streams::{BURST, OWN, Streams, skipping};

/// The minimum number of new segments between two polls, unless the store is full.
const MIN_INTERVAL: u64 = 4;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Stability<P: Peer> {
    /// The maximum number of stable segments to keep in the store.
    pub(super) cache: u32,
    /// All members have this node's segments before this number.
    stable: u64,
    /// The stream's `next` when all members were last polled.
    polled: u64,
    /// The value of `stable` when all members were last polled.
    announced: u64,
    /// The number of ticks since the origin last polled all members. It is 0 while no awaited
    /// member lacks polled segments.
    ticks: u8,
    /// The periods since all members were polled, counted like `ticks`.
    periods: u8,
    members: BTreeMap<P, Progress>,
    /// A countdown, in periods. While it is above 0, this node reports to other origins that its
    /// application is still reading, and they keep waiting for it. A slow application restarts the
    /// countdown by repeating `Request::Accept(false)`.
    pub(super) reading: u8,
}

/// What the origin knows of a member.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Progress {
    /// The member has the segments before this number.
    next: u64,
    /// The periods without progress, up to 2.
    stalled: u8,
    /// The periods without a report.
    silent: u16,
    /// Whether a poll is to be sent.
    is_due: bool,
}

impl Progress {
    /// Whether the origin still waits for the member.
    fn is_counted(&self, patience: u8) -> bool {
        self.silent <= u16::from(patience)
    }
}

impl<P: Peer> Stability<P> {
    pub(super) fn new(cache: u32) -> Self {
        let members = BTreeMap::new();
        Self {
            cache,
            stable: 0,
            polled: 0,
            announced: 0,
            ticks: 0,
            periods: 0,
            members,
            reading: 0,
        }
    }

    pub(super) fn forget(&mut self, member: &P) {
        self.members.remove(member);
    }

    fn is_waiting(&self) -> bool {
        self.stable < self.polled
    }

    /// The `next` of each of `members` that is not left behind.
    fn positions<'a>(
        &self,
        members: impl Iterator<Item = &'a P>,
        patience: u8,
    ) -> impl Iterator<Item = u64> {
        let members = members.map(|member| self.members.get(member).copied().unwrap_or_default());
        members.filter(move |member| member.is_counted(patience)).map(|member| member.next)
    }

    /// The members that lack polled segments, and are not left behind.
    fn lagging(&mut self, patience: u8) -> impl Iterator<Item = &mut Progress> {
        let polled = self.polled;
        self.members.values_mut().filter(move |it| it.next < polled && it.is_counted(patience))
    }

    /// The members that satisfy `is_chosen`, in the order of the view. At most [`BURST`].
    fn select(&mut self, view: &[P], mut is_chosen: impl FnMut(&mut Progress) -> bool) -> Vec<P> {
        let chosen = view.iter().filter(|it| self.members.get_mut(it).is_some_and(&mut is_chosen));
        chosen.copied().take(BURST).collect()
    }
}

impl<P: Peer> Streams<P> {
    /// The number of new segments that triggers a poll. It is chosen so that the unpolled segments
    /// of all origins fill at most an eighth of the store.
    fn poll_interval(&self, stability: &Stability<P>) -> u64 {
        let share = u64::from(self.settings.store) / (8 * self.streams.len() as u64);
        share.min(u64::from(stability.cache) / 16).max(MIN_INTERVAL)
    }

    /// Estimates whether the members have room in their stores for `parts` more segments. Members
    /// keep the same unstable segments as this node, so its own store serves as the estimate.
    ///
    /// An origin stops sending when its unstable segments take as much space as is still free.
    /// Every origin follows this rule, so busy origins end up with equal shares of the store. An
    /// origin with very few unstable segments may always send.
    pub(super) fn members_have_capacity(&self, parts: u64) -> bool {
        self.stability.as_ref().is_none_or(|stability| {
            let unstable = self.outstanding();
            let left = u64::from(self.settings.store).saturating_sub(self.streams.usage().held);
            let most = left.min(u64::from(stability.cache).saturating_sub(unstable));
            unstable + parts < most || unstable < self.poll_interval(stability)
        })
    }

    /// Returns the members that hold this origin back.
    ///
    /// Only the members that are furthest behind qualify. Such a member is returned if it has
    /// stalled, or if another member already has all polled segments. If all members lag but make
    /// progress, no member is to blame, and the result is empty.
    pub fn slowest_members(&self) -> Vec<P> {
        let Some(it) = &self.stability else { return Vec::new() };
        let threshold = self.skip_threshold(it.members.keys());
        let is_awaited =
            |it: &Progress| it.is_counted(self.settings.patience) && it.next >= threshold;
        let counted = || it.members.iter().filter(|it| is_awaited(it.1));
        let least = counted().map(|(_, member)| member.next).min().filter(|next| *next < it.polled);
        let is_uneven = counted().any(|(_, member)| member.next >= it.polled);
        let is_slow = |it: &Progress| Some(it.next) == least && (is_uneven || it.stalled == 2);
        counted().filter(|(_, member)| is_slow(member)).map(|(peer, _)| *peer).collect()
    }

    /// Whether some polled segments are not stable yet.
    pub fn awaits_members(&self) -> bool {
        self.stability.as_ref().is_some_and(Stability::is_waiting)
    }

    /// The number of polled segments, and the number of segments that a member has reported. `None`
    /// if the member has not been polled.
    pub fn progress_of(&self, member: &P) -> Option<(u64, u64)> {
        let stability = self.stability.as_ref()?;
        Some((stability.polled, stability.members.get(member)?.next))
    }

    /// The least `next` with which one of `members` is not [skipped](skipping).
    fn skip_threshold<'a>(&self, members: impl Iterator<Item = &'a P>) -> u64 {
        let Some(it) = self.stability.as_ref().filter(|it| self.skips_lagging() && it.is_waiting())
        else {
            return 0;
        };
        let is_full = !self.has_room(self.settings.max_payload as usize);
        let positions = it.positions(members, self.settings.patience).collect();
        skipping::threshold(positions, it.stable..it.polled, is_full)
    }

    /// Releases the stable segments, and sends the polls that are due.
    pub(super) fn poll(&mut self, context: &mut Context<'_, P, Self>) {
        self.release(context.neighborhood());
        let Some(interval) = self.stability.as_ref().map(|it| self.poll_interval(it)) else {
            return;
        };
        let is_full = !self.has_room(self.settings.max_payload as usize);
        let next = self.streams[OWN].next;
        let Settings { patience, period, tick, .. } = &self.settings;
        // Polls are repeated after 1, 2, 4, … ticks, up to half of a period.
        let patience = *patience;
        let last_tick = (period.0 / 2 / tick.0.max(1)).min(128) as u8;
        let Some(it) = &mut self.stability else { return };

        let unpolled = next - it.polled.max(it.stable);
        let is_urgent = is_full && unpolled > 0 && !it.is_waiting();
        let is_outdated = it.stable - it.announced > 2 * interval || it.periods >= patience.max(2);
        if unpolled >= interval || is_urgent || is_outdated {
            it.polled = next;
            it.announced = it.stable;
            it.ticks = 0;
            it.periods = 0;
            for member in context.neighborhood().peers() {
                it.members.entry(*member).or_default().is_due = true;
            }
        } else if it.is_waiting() && it.ticks < last_tick {
            it.ticks += 1;
            if it.ticks.is_power_of_two() {
                it.lagging(patience).for_each(|member| member.is_due = true);
            }
        }

        let mut has_work = it.is_waiting() && it.ticks < last_tick;
        if it.members.values().any(|member| member.is_due) {
            let to =
                it.select(context.neighborhood().peers(), |it| core::mem::take(&mut it.is_due));
            context.send(Status { origin: context.me(), next, stable: it.stable }.message(), &to);
            has_work |= to.len() == BURST;
        }
        if has_work {
            self.tick_later(context);
        }
    }

    /// Advances `stable` to what all awaited members have. A member may drop the fragments of an
    /// incomplete message, so only whole messages become stable.
    fn release(&mut self, view: &Neighborhood<P>) {
        let threshold = self.skip_threshold(view.peers().iter());
        let (Some(it), own) = (&mut self.stability, &self.streams[OWN]) else { return };
        let before = it.stable;
        if it.is_waiting() || view.peers().is_empty() {
            let positions = it.positions(view.peers().iter(), self.settings.patience);
            let awaited = positions.filter(|next| *next >= threshold);
            let least = awaited.fold(own.next, u64::min).max(it.stable);
            it.stable = match own.part(least).map(|segment| &segment.content) {
                Some(Content::Piece { index, .. }) => least - u64::from(*index),
                _ => least,
            };
            self.streams[OWN].tracking.pinned = Some(it.stable);
        }
        if !it.is_waiting() {
            it.ticks = 0;
            it.periods = 0;
        }
        if it.stable > before {
            self.shed_skipped(OWN);
        }
    }

    /// Advances by one period the timeouts of the members that lack polled segments, and polls them
    /// again.
    pub(super) fn await_members(&mut self, context: &mut Context<'_, P, Self>) {
        let Some(it) = &mut self.stability else { return };
        it.reading = it.reading.saturating_sub(1);
        if it.is_waiting() {
            it.periods += 1;
            for member in context.neighborhood().peers() {
                it.members.entry(*member).or_default();
            }
            for member in it.lagging(self.settings.patience) {
                member.stalled = 2.min(member.stalled + 1);
                member.silent += 1;
                member.is_due = true;
            }
            let to = it.select(context.neighborhood().peers(), |it| it.is_due && it.stalled == 2);
            let heads = Vec::from([self.streams[OWN].head()]);
            context.send(Message::Heads { heads, answer: true }, &to);
        }
        self.poll(context);
    }

    /// Handles a member's report that it has this node's segments before `next`. If `is_reading`,
    /// the member's application is still consuming messages, so its timeout restarts even without
    /// progress.
    pub(super) fn on_report(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        next: u64,
        is_reading: bool,
    ) {
        self.note_copy(next);
        let Some(it) = &mut self.stability else { return };
        let is_waiting = it.is_waiting();
        let Some(member) = it.members.get_mut(&from) else { return };
        if is_reading {
            member.silent = 0;
        }
        if next > member.next && next <= self.streams[OWN].next {
            member.next = next;
            member.stalled = 0;
            member.silent = 0;
            if is_waiting {
                self.tick_later(context);
            }
        }
    }

    /// Makes room for `peer` among the *children*, the at most `most` nodes to which this origin
    /// sends its stream directly. Drops an up-to-date child if necessary, because the origin may be
    /// the only node that still has the segments that `peer` lacks.
    pub(super) fn make_slot(&mut self, context: &mut Context<'_, P, Self>, peer: P, most: usize) {
        let own = &mut self.streams[OWN];
        if own.subscribers.len() >= most && own.subscribers.iter().all(|it| it.peer != peer) {
            let complete = own.subscribers.iter().filter(|it| it.acknowledged == own.next);
            let complete: Peers<P> = complete.map(|it| it.peer).collect();
            let displaced = context.choose(&complete, 1);
            own.subscribers.retain(|it| !displaced.contains(&it.peer));
        }
    }
}
