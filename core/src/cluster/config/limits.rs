//! The sizes of a node's tables.

use core::time::Duration;

use rumormill_contract::util::budget::{self, MemoryBudget};

use super::MAX_MESSAGE;

/// The size limits of a node's tables. Not part of the public API: the stress test makes them tiny,
/// so that every table fills.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The longest message, in bytes.
    pub message: usize,
    /// The size of the retransmission store, in bytes. The store may grow to three times this size
    /// to keep messages that some member still lacks.
    pub store: usize,
    /// The maximum number of origins (senders of broadcasts) that a node tracks. A fifth of this
    /// number is reserved for members, so that clients cannot crowd them out.
    pub origins: u16,
    /// After how many idle gossip intervals an origin may be forgotten.
    pub forget_after: u16,
    /// The maximum number of broadcast segments in flight from each origin. The default grows on
    /// a long path.
    pub credit: u16,
    /// The maximum number of confirmations in progress, apart from a reserve.
    pub confirmations: u32,
    /// The node applies backpressure once its unread events take this many bytes.
    pub backlog: usize,
    /// The maximum total size of the map's tombstones, in bytes.
    pub tombstones: u64,
    /// For how long the map keeps tombstones, and the ephemeral entries of an absent owner.
    pub retention: Duration,
    /// The size in bytes at which a batch of map entries is full.
    pub batch: u32,
    /// The limits of topics and queries are divided by 2 to the power of this value, which is at
    /// most 7.
    pub shrink_services: u8,
}

impl Limits {
    /// The maximum number of confirmations in progress, including a reserve. When one delivery
    /// requirement has filled the regular slots, the reserve lets other requirements proceed.
    pub(crate) fn confirmations_with_reserve(self) -> u32 {
        self.confirmations.saturating_add(self.confirmations / 4)
    }

    pub(super) fn within(self, budget: MemoryBudget) -> Self {
        Self {
            message: budget.cap(budget::MESSAGE, self.message),
            origins: budget.cap(budget::ORIGINS, self.origins),
            credit: budget.cap(budget::CREDIT, self.credit),
            confirmations: budget.cap(budget::REQUESTS, self.confirmations),
            backlog: budget.cap(budget::BACKLOG, self.backlog),
            tombstones: budget.cap(budget::BACKLOG, self.tombstones),
            batch: budget.cap(budget::BACKLOG, self.batch),
            ..self
        }
    }
}

/// By default, the store holds eight messages of the maximum size, an idle origin is remembered for
/// half an hour, and one origin's segments in flight fit into a socket buffer.
impl Default for Limits {
    fn default() -> Self {
        Self {
            message: MAX_MESSAGE,
            store: 8 * MAX_MESSAGE,
            origins: 7500,
            forget_after: 3600,
            credit: 256,
            confirmations: 1000,
            backlog: 1 << 20,
            tombstones: 8 << 20,
            retention: Duration::from_secs(3600),
            batch: 256 << 10,
            shrink_services: 0,
        }
    }
}
