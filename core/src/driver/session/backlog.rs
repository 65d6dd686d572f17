//! Queues outgoing frames (encoded messages) until the handshake with their destination completes.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;

use crate::SocketPeer;
use crate::util::budget::{self, MemoryBudget};

/// The capacity for all peers together, in bytes.
const CAPACITY: usize = 4 << 20;

#[derive(Debug, Default)]
pub(super) struct Backlog {
    /// The waiting frames of each peer. Empty queues are removed.
    queues: BTreeMap<SocketPeer, PeerQueue>,
    bytes: usize,
    pub(super) budget: MemoryBudget,
}

#[derive(Debug, Default)]
struct PeerQueue {
    frames: Vec<Vec<u8>>,
    has_timed_out: bool,
}

impl Backlog {
    /// Returns false if the backlog is full.
    pub(super) fn push(&mut self, to: SocketPeer, frame: &[u8]) -> bool {
        let fits = self.bytes + frame.len() <= self.budget.cap(budget::QUEUE, CAPACITY);
        if fits {
            self.bytes += frame.len();
            self.queues.entry(to).or_default().frames.push(frame.into());
        }
        fits
    }

    /// Removes the oldest frames for a peer, of at most `budget` bytes together.
    pub(super) fn take(&mut self, to: SocketPeer, budget: usize) -> Vec<Vec<u8>> {
        let Some(PeerQueue { frames, .. }) = self.queues.get_mut(&to) else { return Vec::new() };
        let (mut count, mut bytes) = (0, 0);
        while let Some(frame) = frames.get(count)
            && bytes + frame.len() <= budget
        {
            (count, bytes) = (count + 1, bytes + frame.len());
        }
        self.bytes -= bytes;
        let taken = frames.drain(..count).collect();
        if frames.is_empty() {
            self.queues.remove(&to);
        }
        taken
    }

    /// Records that the handshake with a peer has timed out. Returns `true` if frames are waiting
    /// for the peer and this is their queue's first timeout.
    pub(super) fn note_timeout(&mut self, to: SocketPeer) -> bool {
        self.queues.get_mut(&to).is_some_and(|queue| !mem::replace(&mut queue.has_timed_out, true))
    }

    pub(super) fn contains(&self, to: SocketPeer) -> bool {
        self.queues.contains_key(&to)
    }

    /// The number of frames.
    pub(super) fn len(&self) -> usize {
        self.queues.values().map(|queue| queue.frames.len()).sum()
    }
}
