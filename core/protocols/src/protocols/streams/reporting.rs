//! The members' side of message [stability](super::stability).
//!
//! A node's broadcasts form a *stream* of numbered *segments*, and that node is the stream's
//! *origin*. A segment is *stable* once every member has it. Members report their progress to the
//! stream's origin, and keep unstable segments so that they can retransmit them if the origin
//! crashes.
//!
//! A stream's *parent* is the node from which this node receives the stream. `patience` is the
//! stall timeout, in gossip periods. The origin asks for a report with a *poll*, which carries two
//! segment numbers. All segments before `next` have been sent, and all before `stable` are stable.
//!
//! ```text
//! function Poll(origin, next, stable)
//!   hold the segments from stable on            ▷ Others may need them if the origin crashes
//!   if the application is reading then send(REPORT, the first segment not yet received) to origin
//!   if segments before next are missing then send another REPORT once they have all arrived
//! function Down(q)                              ▷ q has failed or left
//!   subscribe at the origin to each stream whose parent was q
//! every period, for each incomplete stream
//!   if fewer than two segments have arrived in this period then request the rest again
//!   if its origin is not a member, and no segment or poll has arrived for 3 · `patience` periods then
//!     report the rest as missed
//! ```

use core::mem;

use rumormill_contract::{Context, Peer};
use serde::{Deserialize, Serialize};

use crate::protocols::streams::delivering::report_missed;
use crate::protocols::streams::poll::Status;
use crate::protocols::streams::stream::Stream;
use crate::protocols::streams::{OWN, Streams};

/// How long a member keeps unstable segments after the origin's last poll, in multiples of
/// `patience`.
const HOLD: u8 = 4;

/// How long to wait for the rest of a former member's incomplete message, in multiples of
/// `patience`. Less than `HOLD`, so that other nodes keep the segments for the whole wait.
const GIVE_UP: u8 = 3;

/// The per-stream state of stability.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Tracking<P: Peer> {
    /// At the origin: the segments from this number on must not be evicted.
    pub(super) pinned: Option<u64>,
    /// At a member: the segments from this number on are kept unless the store overflows.
    pub(super) held: Option<u64>,
    /// The periods since the latest poll, while segments are held.
    since_poll: u8,
    /// The origin has sent the segments before this number.
    announced: u64,
    /// Where to report once the announced segments have arrived.
    report_to: Option<P>,
    /// The number of consecutive periods spent waiting for missing segments. Reset when a segment
    /// is accepted, or when this node has no capacity to receive one.
    waited: u8,
    /// The number of further segments expected in this period. If fewer arrive, the missing
    /// segments are requested again.
    expected: u8,
    /// Whether the next segment is too long for this node.
    pub(super) is_rejected: bool,
}

impl<P: Peer> Default for Tracking<P> {
    fn default() -> Self {
        Self {
            pinned: None,
            held: None,
            since_poll: 0,
            announced: 0,
            report_to: None,
            waited: 0,
            expected: 0,
            is_rejected: false,
        }
    }
}

impl<P: Peer> Streams<P> {
    /// Handles a poll from a stream's origin. `from` may differ from `poll.origin` if the origin is
    /// behind NAT.
    pub(super) fn on_poll(&mut self, context: &mut Context<'_, P, Self>, from: P, poll: Status<P>) {
        let is_of_origin = from == poll.origin || poll.origin.can_appear_as(&from);
        let slot = self.streams.find(poll.origin).filter(|_| is_of_origin);
        let Some(slot) = slot else { return };
        let Stream { next, tracking, .. } = &mut self.streams[slot];
        let has_advanced = tracking.held < Some(poll.stable);
        tracking.announced = tracking.announced.max(poll.next);
        tracking.held = tracking.held.max(Some(poll.stable));
        tracking.since_poll = 0;
        tracking.report_to = (*next < tracking.announced).then_some(from);
        if has_advanced {
            self.shed_skipped(slot);
        }
        if poll.stable < poll.next && self.keeps_up(slot) {
            self.report(context, slot, from);
        }
    }

    /// Whether the origin should wait for this node. Three conditions must hold:
    ///
    /// - The application is reading.
    /// - The stream's next segment was not rejected as too long.
    /// - This node is not stalled. It is stalled if no stream at all has received a segment for
    ///   `patience` periods, and it has been waiting for this stream for `max(patience, 2)`
    ///   periods.
    fn keeps_up(&self, slot: usize) -> bool {
        let patience = self.settings.patience;
        let tracking = &self.streams[slot].tracking;
        let is_reading = self.accepts || self.stability.as_ref().is_some_and(|it| it.reading > 0);
        let is_receiving = || self.streams.iter().skip(OWN + 1).any(|it| it.quiet < patience);
        is_reading && !tracking.is_rejected && (tracking.waited < patience.max(2) || is_receiving())
    }

    fn report(&self, context: &mut Context<'_, P, Self>, slot: usize, to: P) {
        let Stream { origin, next, .. } = self.streams[slot];
        context.send(Status { origin, next, stable: next }.message(), &[to]);
    }

    /// Records that a segment of the stream was accepted.
    pub(super) fn note_progress(&mut self, context: &mut Context<'_, P, Self>, slot: usize) {
        let Stream { next, tracking, .. } = &mut self.streams[slot];
        tracking.waited = 0;
        tracking.is_rejected = false;
        tracking.expected = tracking.expected.saturating_sub(1);
        if let Some(to) = tracking.report_to.take_if(|_| *next >= tracking.announced) {
            self.report(context, slot, to);
        }
    }

    /// Advances a stream's timeouts by one period. If the stream is incomplete and makes too little
    /// progress, requests the missing segments again or gives up on them.
    pub(super) fn track_period(&mut self, context: &mut Context<'_, P, Self>, slot: usize) {
        let patience = self.settings.patience;
        let stream = &self.streams[slot];
        let is_incomplete =
            stream.pieces > 0 || stream.has_gap() || stream.next < stream.tracking.announced;
        let is_waiting = is_incomplete && self.credit(slot) > 0;
        let Stream { origin, tracking, .. } = &mut self.streams[slot];
        if tracking.held.is_some() {
            tracking.since_poll += 1;
            if tracking.since_poll >= patience.saturating_mul(HOLD) {
                tracking.held = None;
                tracking.since_poll = 0;
            }
        }
        let most = patience.saturating_mul(GIVE_UP);
        tracking.waited = if is_waiting { most.min(tracking.waited.saturating_add(1)) } else { 0 };
        // An origin that still polls is running, even if it is not a member: it may be a client,
        // which broadcasts without joining.
        let is_silent = tracking.held.is_none() || tracking.since_poll >= most;
        let is_gone = is_silent && !context.neighborhood().contains(origin);
        // Fewer than two segments per period suggest an unnoticed loss. If all segments in flight
        // were lost, no later segment reveals the gap. The parent then retransmits only one segment
        // per period, until this node requests the rest.
        let is_trickling = mem::replace(&mut tracking.expected, if is_waiting { 2 } else { 0 }) > 0;
        if is_waiting && tracking.waited == most && is_gone {
            self.give_up(context, slot);
        } else if is_waiting && is_trickling {
            self.request_rest(context, slot);
        }
    }

    /// Gives up on an incomplete stream whose origin is gone. No other member has supplied the
    /// outstanding messages, so they are reported as missed.
    fn give_up(&mut self, context: &mut Context<'_, P, Self>, slot: usize) {
        let stream = &mut self.streams[slot];
        let last = stream.drop_ahead().max(stream.sequence);
        stream.end_message();
        stream.tracking.announced = 0;
        stream.tracking.report_to = None;
        if let Some(last) = last {
            report_missed(context, stream, last + 1);
            self.notify_progress(context, slot);
        }
    }

    /// Handles a member that has failed or left. For each stream that this node received through
    /// that member, it subscribes directly at the origin. Any other new parent could create a
    /// cycle.
    pub(super) fn on_departure(&mut self, context: &mut Context<'_, P, Self>, member: P) {
        for slot in 0..self.streams.len() {
            let stream = &self.streams[slot];
            let origin = stream.origin;
            let is_orphan = stream.supply.source == Some(member);
            if stream.subscribers.iter().any(|it| it.peer == member) {
                self.on_stop(context, member, origin);
            }
            if origin == member {
                // Mark the stream as recently active, so that the surviving members compare it
                // again, and fetch its last segments from each other.
                self.streams[slot].quiet = 0;
            } else if is_orphan && context.neighborhood().contains(&origin) {
                self.streams[slot].supply.source = Some(origin);
                self.want(context, slot, false);
            }
        }
    }
}
