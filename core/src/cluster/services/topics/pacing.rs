//! Limits how often batches of publications are sent, with one token bucket per set of subscribers.
//!
//! The delay lets a steady stream of messages accumulate into larger batches. Only large batches
//! are worth sending through a tree of relaying subscribers, instead of directly to each
//! subscriber.

use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::SocketPeer;

use super::batching::MAX_OPEN;

/// The bucket size: this many batches may be sent without delay, so that short exchanges are not
/// slowed down.
const BURST: u32 = 4;

pub(super) struct Pacer {
    interval: Duration,
    /// Each set of subscribers that has used tokens, with the time at which its bucket is full
    /// again. The most recently used comes last.
    buckets: Vec<(Vec<SocketPeer>, Duration)>,
}

impl Pacer {
    pub(super) fn new(interval: Duration) -> Self {
        Self { interval, buckets: Vec::new() }
    }

    /// The earliest time at which the next batch may be sent to these members. It is at most one
    /// interval after the previous batch.
    pub(super) fn next(&self, members: &[SocketPeer]) -> Duration {
        self.full_at(members).saturating_sub(self.interval * (BURST - 1))
    }

    pub(super) fn on_sent(&mut self, now: Duration, members: Vec<SocketPeer>) {
        let full_at = self.full_at(&members).clamp(now, now + self.interval * (BURST - 1));
        self.buckets.retain(|(others, full_at)| *full_at > now && *others != members);
        self.buckets.push((members, full_at + self.interval));
        self.buckets.drain(..self.buckets.len().saturating_sub(MAX_OPEN));
    }

    fn full_at(&self, members: &[SocketPeer]) -> Duration {
        self.buckets.iter().rfind(|it| it.0 == members).map_or(Duration::ZERO, |it| it.1)
    }
}
