//! Accounts for the memory that all subscriptions of a node share.
//!
//! A batch or gap that reaches the node is an *arrival*. Its payload counts once, however many
//! queues hold it. The last eighth of the pool is a reserve, and the pool is *tight* once the rest
//! is used. Each subscription then gets an equal share of the reserve, so slow and stalled
//! subscriptions cannot take the memory that the others need.

use alloc::collections::BTreeMap;
use alloc::collections::btree_map::Entry;
use core::mem;

use serde::{Deserialize, Serialize};

use crate::protocols::topics::{OVERHEAD, Settings};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Pool {
    /// The number of subscriptions that share the pool.
    pub(super) subscriptions: u64,
    bytes: u64,
    /// The number of the latest arrival that a queue has taken. The numbers restart whenever the
    /// pool is empty.
    latest: u64,
    /// For each arrival that several queues hold, the number of holders besides the first.
    sharers: BTreeMap<u64, u32>,
    /// The number of the latest arrival that was read as the last entry of a queue.
    drained: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Arrival {
    number: u64,
    pub(super) size: u64,
}

fn reserve(settings: &Settings) -> u64 {
    settings.total.div_ceil(8)
}

impl Pool {
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Whether the queues hold more than an eighth of the pool. A queued payload can keep its whole
    /// datagram allocated, which the pool does not count. In a busy pool, that overhead matters.
    pub(super) fn is_busy(&self, settings: &Settings) -> bool {
        self.bytes > reserve(settings)
    }

    pub(super) fn is_tight(&self, settings: &Settings) -> bool {
        self.bytes > settings.total - reserve(settings)
    }

    /// The number of unread bytes at which a subscription counts as having fallen behind.
    pub(super) fn share(&self, settings: &Settings) -> u64 {
        match self.is_tight(settings) {
            true => settings.backlog.min(reserve(settings) / self.subscriptions).max(1),
            false => settings.backlog,
        }
    }

    /// Numbers a new arrival. Every queue that takes the arrival must call `hold` before the next
    /// arrival is numbered.
    pub(super) fn next_arrival(&self, size: u64) -> Arrival {
        Arrival { number: self.latest + 1, size }
    }

    /// Counts an arrival that a queue has taken. Only the first queue pays for the payload.
    pub(super) fn hold(&mut self, Arrival { number, size }: Arrival) {
        if mem::replace(&mut self.latest, number) == number {
            *self.sharers.entry(number).or_default() += 1;
            self.bytes += OVERHEAD;
        } else {
            self.bytes += size;
        }
    }

    /// Counts an arrival that has left a queue. Only the last queue frees the payload.
    pub(super) fn release(&mut self, Arrival { number, size }: Arrival) {
        if let Entry::Occupied(mut sharers) = self.sharers.entry(number) {
            self.bytes -= OVERHEAD;
            *sharers.get_mut() -= 1;
            if *sharers.get() == 0 {
                sharers.remove();
            }
        } else {
            self.bytes -= size;
        }
        if self.bytes == 0 {
            debug_assert!(self.sharers.is_empty());
            self.latest = 0;
            self.drained = 0;
        }
    }

    /// Notes that a reader has emptied its queue. `last` is the last entry that it read.
    pub(super) fn on_drained(&mut self, last: Arrival) {
        self.drained = self.drained.max(last.number);
    }

    /// Whether some reader has emptied its queue by reading this arrival or a later one.
    pub(super) fn is_overtaken(&self, arrival: Arrival) -> bool {
        arrival.number <= self.drained
    }
}
