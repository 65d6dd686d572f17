//! Spaces the batches of a stream, so that they grow to be worth a tree: a token bucket for each audience.

use alloc::vec::Vec;
use core::time::Duration;

use super::batching::OPEN;
use crate::SocketPeer;

/// The batches in quick succession that are no stream yet. Our choice: a short exchange never waits.
const BURST: u32 = 4;

pub(super) struct Pacer {
    interval: Duration,
    /// The audiences that have used tokens, each with the time at which it has all again. The latest is last.
    buckets: Vec<(Vec<SocketPeer>, Duration)>,
}

impl Pacer {
    pub(super) fn new(interval: Duration) -> Self {
        Self { interval, buckets: Vec::new() }
    }

    /// The earliest time for a batch to these members. It is at most one interval after the previous one.
    pub(super) fn next(&self, members: &[SocketPeer]) -> Duration {
        self.full_at(members).saturating_sub(self.interval * (BURST - 1))
    }

    pub(super) fn on_sent(&mut self, now: Duration, members: Vec<SocketPeer>) {
        let full_at = self.full_at(&members).clamp(now, now + self.interval * (BURST - 1));
        self.buckets.retain(|(others, full_at)| *full_at > now && *others != members);
        self.buckets.push((members, full_at + self.interval));
        self.buckets.drain(..self.buckets.len().saturating_sub(OPEN));
    }

    fn full_at(&self, members: &[SocketPeer]) -> Duration {
        self.buckets.iter().rfind(|it| it.0 == members).map_or(Duration::ZERO, |it| it.1)
    }
}
