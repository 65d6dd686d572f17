//! Queues outgoing frames (encoded messages) until the handshake with their destination completes.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use rumormill_contract::SocketPeer;
use rumormill_contract::util::budget::{self, MemoryBudget};

/// The capacity for all peers together, in bytes.
const CAPACITY: usize = 4 << 20;

/// Peers that do not answer can fill the capacity. A short queue then uses a reserve, so that a
/// healthy peer still gets its first frames. The reserve is the capacity divided by this number.
const RESERVE_DIVISOR: usize = 4;
/// The number of short queues that the reserve holds. By default, each has up to 8 KiB.
const SHORT_QUEUES: usize = 128;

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
    bytes: usize,
}

impl Backlog {
    /// Returns false if the backlog is full.
    pub(super) fn push(&mut self, to: SocketPeer, frame: &[u8]) -> bool {
        let capacity = self.budget.cap(budget::QUEUE, CAPACITY);
        let reserve = capacity / RESERVE_DIVISOR;
        let queued = self.queues.get(&to).map_or(0, |queue| queue.bytes);
        let is_short = queued + frame.len() <= reserve / SHORT_QUEUES;
        let fits = self.bytes + frame.len() <= if is_short { capacity + reserve } else { capacity };
        if fits {
            self.bytes += frame.len();
            let queue = self.queues.entry(to).or_default();
            queue.bytes += frame.len();
            queue.frames.push(frame.into());
        }
        fits
    }

    /// Removes the frames for a peer, and returns them in order.
    pub(super) fn take(&mut self, to: SocketPeer) -> Vec<Vec<u8>> {
        let queue = self.queues.remove(&to).unwrap_or_default();
        self.bytes -= queue.bytes;
        debug_assert!(!self.queues.is_empty() || self.bytes == 0);
        queue.frames
    }

    pub(super) fn contains(&self, to: SocketPeer) -> bool {
        self.queues.contains_key(&to)
    }

    /// The number of frames.
    pub(super) fn len(&self) -> usize {
        self.queues.values().map(|queue| queue.frames.len()).sum()
    }
}
