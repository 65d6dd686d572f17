//! Decides whether an *urgent* frame may overtake the frames that are queued for the same peer.

use serde::{Deserialize, Serialize};

/// Queries overtake only a queue of at least this many bytes. A shorter queue delays them by at
/// most half a second at 256 kbit/s.
const LONG_QUEUE: usize = 16 << 10;

/// By how many bytes the overtaking queries may exceed the bulk data that is sent meanwhile. The
/// application sets the rate of queries, so without this limit it could starve the other services.
const MAX_LEAD: usize = 64 << 10;

/// How a frame is ordered among the other frames for its peer. By default it waits for all earlier
/// frames.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Order {
    /// Whether the frame may overtake frames that are not urgent.
    pub is_urgent: bool,
    /// The frames that it must not overtake.
    pub sequence: Option<Sequence>,
}

impl Order {
    /// Overtakes all frames that are not urgent.
    pub const URGENT: Self = Self { is_urgent: true, sequence: None };
}

/// Frames that keep their order among themselves, although only some of them are urgent.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Sequence {
    /// The messages of topics.
    Publications,
    /// Queries and their replies.
    Queries,
}

/// The counters of one queue that determine which frames may overtake it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Overtaking {
    urgent_bytes: usize,
    /// For each sequence, the number of its queued frames that are not urgent.
    waiting: [u32; 2],
    /// A leaky bucket of bytes, which overtaking queries fill and bulk data drains.
    lead: usize,
}

impl Overtaking {
    pub(super) fn urgent_bytes(&self) -> usize {
        self.urgent_bytes
    }

    /// Returns the order that a frame of `length` bytes gets in a queue of `queued` bytes.
    pub(super) fn admit(&mut self, order: Order, length: usize, queued: usize) -> Order {
        let Order { is_urgent: true, sequence: Some(sequence) } = order else { return order };
        let mut is_urgent = self.waiting[sequence as usize] == 0;
        if sequence == Sequence::Queries {
            is_urgent &= queued >= LONG_QUEUE && self.lead < MAX_LEAD;
            self.lead += if is_urgent { length } else { 0 };
        }
        Order { is_urgent, ..order }
    }

    pub(super) fn on_queued(&mut self, order: Order, length: usize) {
        if order.is_urgent {
            self.urgent_bytes += length;
        } else if let Some(sequence) = order.sequence {
            self.waiting[sequence as usize] += 1;
        }
    }

    pub(super) fn on_removed(&mut self, order: Order, length: usize) {
        if order.is_urgent {
            self.urgent_bytes -= length;
        } else if let Some(sequence) = order.sequence {
            self.waiting[sequence as usize] -= 1;
        }
    }

    pub(super) fn on_bulk_sent(&mut self, bytes: usize) {
        self.lead = self.lead.saturating_sub(bytes);
    }
}
