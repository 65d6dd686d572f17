//! Queues incoming broadcast segments, so that they do not delay probes and acknowledgements.
//!
//! A *segment* is a datagram-sized unit of broadcast data. It can hold hundreds of short messages,
//! and a sender can have hundreds of segments in flight. Delivering them all at once can take
//! longer than a probe timeout. The node therefore limits the messages that it delivers per *turn*,
//! the time between two calls of `handle_timeout`. Further segments wait in this queue.

use alloc::collections::VecDeque;

use rumormill_contract::SocketPeer;

use crate::cluster::{Message, Metrics};

/// The number of delivered messages that ends a turn. Delivering this many takes less than a
/// millisecond.
const TURN: u64 = 1024;

/// The maximum number of queued segments, about as many as a socket buffer holds.
const CAPACITY: usize = 4096;

#[derive(Default)]
pub(crate) struct Inbound {
    waiting: VecDeque<(SocketPeer, Message)>,
    /// The messages that were delivered in this turn.
    delivered: u64,
}

impl Inbound {
    /// Whether the transport should stop accepting data. This is true at half the capacity, which
    /// leaves room for the data that the transport has already accepted.
    pub(crate) fn is_full(&self) -> bool {
        self.waiting.len() >= CAPACITY / 2
    }

    /// Whether the next segment can be handled without waiting.
    pub(crate) fn admits_at_once(&self) -> bool {
        self.is_empty() && self.delivered < TURN
    }

    /// Returns the segment if it can be handled now. Otherwise queues it, or discards it if the
    /// queue is full.
    pub(crate) fn admit(
        &mut self,
        metrics: &mut Metrics,
        from: SocketPeer,
        segment: Message,
    ) -> Option<Message> {
        if self.admits_at_once() {
            return Some(segment);
        } else if self.waiting.len() < CAPACITY {
            self.waiting.push_back((from, segment));
        } else {
            metrics.discarded_segments += 1;
        }
        None
    }

    pub(crate) fn begin_turn(&mut self) {
        self.delivered = 0;
    }

    /// The next segment that waits, unless the turn is over.
    pub(crate) fn pop(&mut self) -> Option<(SocketPeer, Message)> {
        self.waiting.pop_front_if(|_| self.delivered < TURN)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(super) fn count_deliveries(&mut self, messages: u64) {
        self.delivered += messages;
    }
}
