//! Gives each pass a time slice, so that a slow source holds up no other repair.
//!
//! A replica runs one pass at a time, and learns of no further missing write until that pass ends.
//!
//! ```text
//! a pass has SLICE periods, or twice as many as the pass that it has replaced
//! after a start or an outage, BRISK bytes for each period of the slice renew it,
//!   and the third source has LONG_SLICE periods
//! otherwise an answer renews it if the replica is marked    ▷ A fresh replica must look elsewhere, too
//! every period, once the slice is over
//!   ask the next members for their digests
//!   the first member that replies promptly, and whose replica differs, replaces the source
//! ```
//!
//! A delayed reply has met a queue. That queue is either at the member, which would then be a slow
//! source, too, or on this node's own link, where a second source would only send the same entries again.
//!
//! A slow source's writes still spread. Its late answers are merged, and its own passes send what the
//! other side lacks.

use core::time::Duration;

use rumormill_contract::SocketPeer;

use crate::cluster::context::Cx;

/// The number of the map's periods in a slice. The first period may be almost over when the pass begins.
const SLICE: u32 = 2;

/// The slice after two slow sources, which suggest that the node's own link is slow. Each switch then
/// fetches a whole answer twice.
const LONG_SLICE: u32 = 120;

/// The bytes in each period at which a source is worth keeping, since another one may well be slower.
const BRISK: u64 = 2 << 20;

/// The number of the map's periods for which an answer may be on its way. A value of the maximum
/// size takes a minute at 140 kbit/s.
const LONGEST_ANSWER: u32 = 60;

/// By how much a prompt reply may exceed the usual round trip.
const SLACK: Duration = Duration::from_millis(10);

/// The slice of the pass in progress. Lengths are in periods of the map.
pub(crate) struct Slice {
    length: u32,
    used: u32,
    /// The bytes of entries that have arrived in this slice.
    received: u64,
    /// How long the pass has waited for its next answer.
    unanswered: u32,
    /// When the node last asked for digests.
    asked_at: Duration,
}

impl Default for Slice {
    fn default() -> Self {
        Self { length: SLICE, used: 0, received: 0, unanswered: 0, asked_at: Duration::ZERO }
    }
}

impl Slice {
    /// The slice of a pass that replaces this one.
    pub(super) fn next(&self, is_catching_up: bool) -> Self {
        let has_slow_link = is_catching_up && self.length > SLICE;
        let least = if has_slow_link { LONG_SLICE } else { 0 };
        Self { length: self.length.saturating_mul(2).max(least), ..Self::default() }
    }

    pub(super) fn is_over(&self) -> bool {
        self.used >= self.length
    }

    /// Whether the source is so slow that the traffic between zones is the lesser cost.
    pub(super) fn is_long_over(&self) -> bool {
        self.used.saturating_sub(self.length) >= 2 * SLICE
    }

    pub(super) fn on_period(&mut self) {
        self.used += 1;
        self.unanswered += 1;
    }

    pub(super) fn on_answer(&mut self, bytes: u64) {
        self.unanswered = 0;
        self.received += bytes;
    }

    pub(super) fn is_brisk(&self) -> bool {
        self.received >= BRISK * u64::from(self.length)
    }

    pub(super) fn renew(&mut self) {
        self.used = 0;
        self.received = 0;
    }

    pub(super) fn on_asked(&mut self, now: Duration) {
        self.asked_at = now;
    }

    /// Whether a reply of `member` that arrives now has met no unusual queue.
    pub(super) fn is_prompt(&self, cx: &Cx<'_>, member: SocketPeer) -> bool {
        let usual = cx.transport.paths.rtt(member);
        usual.is_none_or(|usual| cx.now <= self.asked_at + usual + SLACK)
    }

    /// Whether the next answer of `source` seems to be on its way.
    pub(super) fn is_progressing(&self, cx: &Cx<'_>, source: SocketPeer) -> bool {
        let recently = cx.now.saturating_sub(2 * cx.view.config.gossip_interval);
        self.unanswered < LONGEST_ANSWER && cx.transport.paths.is_receiving(source, recently)
    }
}
