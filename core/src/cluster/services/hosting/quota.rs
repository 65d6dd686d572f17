//! Limits the processor time and the send-queue memory that one hosted protocol may use.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::sync::atomic::AtomicUsize;
use core::sync::atomic::Ordering::Relaxed;
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::util::budget::{self, MemoryBudget};

use super::queue::OVERHEAD;

/// The processor time charged for each *step*, one run of a handler. This crate cannot read a
/// clock, so it charges a fixed amount that is several times the cost of a simple handler.
pub(super) const STEP: Duration = Duration::from_micros(10);
/// The processor time charged for each byte, in nanoseconds.
const NANOS_PER_BYTE: u64 = 5;

/// The processor time that a protocol may use in one burst. It is a few times the timer resolution
/// of an async runtime, so that a late wake-up wastes no quota.
pub(super) const BURST: Duration = Duration::from_millis(4);

/// The limit on the total size of a protocol's queued outgoing messages, in bytes.
const QUEUED: usize = 32 << 20;

#[derive(Default)]
pub(super) struct Quota {
    /// The state of a leaky bucket: the time at which all work charged so far will have drained.
    busy_until: Duration,
    budget: MemoryBudget,
    /// The bytes of this protocol's messages that are still waiting to be sent or acknowledged.
    queued: Arc<AtomicUsize>,
}

impl Quota {
    pub(super) fn new(budget: MemoryBudget) -> Self {
        Self { budget, ..Self::default() }
    }

    /// The level of the leaky bucket: the work that has not drained yet.
    pub(super) fn debt(&self, now: Duration) -> Duration {
        self.busy_until.saturating_sub(now)
    }

    pub(super) fn allows_step(&self, now: Duration) -> bool {
        self.debt(now) < BURST
    }

    /// When a throttled protocol may run again: once the bucket has drained to half a burst.
    pub(super) fn resumes_at(&self) -> Duration {
        self.busy_until.saturating_sub(BURST / 2)
    }

    pub(super) fn charge(&mut self, now: Duration, work: Duration) {
        self.busy_until = self.busy_until.max(now) + work;
    }

    pub(super) fn charge_bytes(&mut self, now: Duration, bytes: usize) {
        self.charge(now, Duration::from_nanos(bytes as u64 * NANOS_PER_BYTE));
    }

    /// Charges an outgoing message to the quota until the last clone of the returned `Bytes` is
    /// dropped. Returns `None` if the quota is exhausted.
    pub(super) fn admit(
        &mut self,
        now: Duration,
        message: Vec<u8>,
        destinations: usize,
    ) -> Option<Bytes> {
        let size = message.len() + destinations * OVERHEAD;
        self.charge_bytes(now, size);
        (self.queued.load(Relaxed) < self.budget.cap(budget::INBOX, QUEUED)).then(|| {
            self.queued.fetch_add(size, Relaxed);
            Bytes::from_owner(Counted { message, size, queued: Arc::clone(&self.queued) })
        })
    }
}

/// A message that returns its size to the quota when its last reference is dropped.
struct Counted {
    message: Vec<u8>,
    size: usize,
    queued: Arc<AtomicUsize>,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.message
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.queued.fetch_sub(self.size, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_counts_until_its_last_copy_is_dropped() {
        let mut quota = Quota::default();
        let mut admit = |length| quota.admit(Duration::ZERO, alloc::vec![0; length], 2);
        let first = admit(QUEUED).expect("nothing waits");
        for copy in [first.clone(), first] {
            assert_eq!(admit(1), None);
            drop(copy);
        }
        assert!(admit(1).is_some());
    }
}
