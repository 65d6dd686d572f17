//! Measures how much this node broadcasts, in *segments* (datagram-sized units) per gossip interval.

use core::time::Duration;

/// A stream is busy once it has this many new segments in a gossip interval. A new tree costs each
/// member about eight short datagrams, which is little beside that.
const BUSY: u64 = 64;

/// A gossip interval with this many segments is part of a *burst*. The gap to [`BUSY`] keeps a steady
/// stream from switching back and forth.
const BURST: u64 = BUSY / 4;

/// A burst ends after this many gossip intervals that are no part of it.
const PAUSE: u8 = 20;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Load {
    /// The node sends occasional messages, whose latency matters most.
    Light,
    /// The node sends so much that the number of copies matters most.
    Busy,
}

/// What this node has broadcast since its start.
#[derive(Clone, Copy, Default)]
pub(super) struct Sent {
    pub(super) segments: u64,
    pub(super) messages: u64,
}

#[derive(Default)]
pub(super) struct Activity {
    interval_end: Duration,
    segments_before_interval: u64,
    messages_before_burst: u64,
    /// The gossip intervals until the burst ends; 0 outside a burst.
    burst_left: u8,
}

impl Activity {
    /// The present load. `None` if the node is idle, or between the two kinds of load.
    pub(super) fn load(&self, now: Duration, sent: Sent) -> Option<Load> {
        let segments = sent.segments - self.segments_before_interval;
        // A single message makes no stream busy, however long it is.
        let is_busy = segments >= BUSY && sent.messages > self.messages_before_burst + 1;
        let is_light = self.is_due(now) && self.burst_left == 0 && (1..BURST).contains(&segments);
        is_busy.then_some(Load::Busy).or(is_light.then_some(Load::Light))
    }

    /// Whether the gossip interval is over.
    pub(super) fn is_due(&self, now: Duration) -> bool {
        self.interval_end <= now
    }

    pub(super) fn begin_interval(&mut self, end: Duration, sent: Sent) {
        let is_burst = sent.segments - self.segments_before_interval >= BURST;
        self.burst_left = if is_burst { PAUSE } else { self.burst_left.saturating_sub(1) };
        if self.burst_left == 0 {
            self.messages_before_burst = sent.messages;
        }
        self.segments_before_interval = sent.segments;
        self.interval_end = end;
    }
}
