//! The low-level driver's queue of *notices*, the outputs of a protocol to its application. If the
//! application reads too slowly, the queue reacts in three stages:
//!
//! 1. While the queue is more than half full, the node stops reading its socket for up to
//!    [`LONGEST_WAIT`]. It then reads all waiting datagrams, since they may include a ping. It does
//!    not pause again until the application has taken a notice. If the protocol has no flow control
//!    of its own, a pause is extended as long as the application makes enough progress.
//! 2. A full queue drops and counts new notices. Notices of
//!    [reliable](rumormill_core::Protocol::is_reliable) messages are exempt, because those messages
//!    are acknowledged. They are queued beyond the capacity, which is called an *overflow*. The
//!    node then applies backpressure until the queue is half empty.
//! 3. If the overflow reaches its own limit, further reliable messages are dropped without an
//!    acknowledgement, and their senders retransmit them later.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rumormill_core::driver::Counters;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{Instant, timeout_at};

use crate::net::udp::Udp;

/// The longest time that a datagram waits for the application.
///
/// This is a tenth of the default probe interval, so that pings are still answered in time.
const LONGEST_WAIT: Duration = Duration::from_millis(100);

/// Defines how much progress extends a pause in reading the socket. During the pause, the
/// application must have taken at least `capacity / PROGRESS_DIVISOR` notices. At that rate, a full
/// queue is half empty after 16 pauses, or 1.6 s.
const PROGRESS_DIVISOR: usize = 32;

/// The limits on an overflow, in notices and in datagram bytes. A single protocol step may exceed
/// them.
///
/// They are large enough for everything that one broadcast stream can have in flight, unless its
/// messages are only a few bytes long.
const OVERFLOW_NOTICES: usize = 1 << 17;
const OVERFLOW_BYTES: usize = 16 << 20;

pub(super) struct NoticeQueue<N> {
    /// In effect an unbounded channel. Its permits only measure the length of the queue.
    notices: mpsc::Sender<N>,
    capacity: usize,
    /// Whether the application has taken the receiver. Until then, the queue applies no
    /// backpressure.
    pub(super) subscribed: Arc<AtomicBool>,
    overflow: Option<Overflow>,
    /// Whether the latest notice came from a reliable message.
    has_flow_control: bool,
    /// How many notices were queued so far.
    queued: u64,
    /// How many notices were dropped because the queue was full.
    missed: u64,
    /// While datagrams wait for the application: the time at which they are read anyway.
    deadline: Option<Instant>,
    /// How many notices the application had taken when the latest wait began.
    taken: Option<u64>,
}

/// What has arrived since the queue overflowed.
#[derive(Default)]
struct Overflow {
    /// The bytes of reliable messages.
    bytes: usize,
    /// The number of notices that are not from reliable messages. Up to `capacity` of them are
    /// queued, so that messages do not crowd them out.
    others: usize,
}

impl<N> NoticeQueue<N> {
    pub(super) fn new(capacity: usize) -> (Self, mpsc::Receiver<N>) {
        let (notices, receiver) = mpsc::channel(Semaphore::MAX_PERMITS);
        let queue = Self {
            notices,
            capacity,
            subscribed: Arc::default(),
            overflow: None,
            has_flow_control: false,
            queued: 0,
            missed: 0,
            deadline: None,
            taken: None,
        };
        (queue, receiver)
    }

    /// Whether the state machine may handle a reliable message of this length.
    pub(super) fn admit(&mut self, bytes: usize) -> bool {
        let Some(overflow) = &mut self.overflow else { return true };
        overflow.bytes = overflow.bytes.saturating_add(bytes);
        overflow.bytes <= OVERFLOW_BYTES && self.len() < self.capacity + OVERFLOW_NOTICES
    }

    /// Queues a notice, or counts it as missed.
    pub(super) fn push(&mut self, notice: N, is_reliable: bool) {
        self.has_flow_control = is_reliable;
        if self.len() < self.capacity || self.try_overflow(is_reliable) {
            self.queued += 1;
            // Sending fails only if the application has dropped the receiver. That does not count
            // as a missed notice.
            let _closed = self.notices.try_send(notice);
        } else {
            self.missed += 1;
        }
    }

    fn try_overflow(&mut self, is_reliable: bool) -> bool {
        if is_reliable && self.subscribed.load(Ordering::Relaxed) {
            self.overflow.get_or_insert_default();
            return true;
        }
        let Some(overflow) = &mut self.overflow else { return false };
        overflow.others = overflow.others.saturating_add(1);
        overflow.others <= self.capacity
    }

    /// Whether the queue has overflowed, and has not been half empty since.
    pub(super) fn needs_backpressure(&mut self) -> bool {
        if self.overflow.is_some() && self.is_half_empty() {
            self.overflow = None;
        }
        self.overflow.is_some()
    }

    /// Corrects the driver's counts of notices, so that they include the notices that this queue
    /// has dropped.
    pub(super) fn count(&self, mut counters: Counters) -> Counters {
        counters.work.missed += self.missed;
        counters.work.notices = self.queued + counters.work.missed;
        counters
    }

    /// Waits until datagrams may be read, or backpressure may end.
    pub(super) async fn ready(&mut self, udp: &Udp) {
        tokio::select! {
            () = udp.readable() => {}
            () = self.half_empty(), if self.overflow.is_some() => return,
        }
        while let Some(deadline) = self.wait_until() {
            if timeout_at(deadline, self.half_empty()).await.is_ok() {
                return;
            }
        }
    }

    /// The time until which datagrams wait for the application; `None` if they are read now.
    pub(super) fn wait_until(&mut self) -> Option<Instant> {
        if self.is_half_empty() {
            return None;
        }
        let now = Instant::now();
        if let Some(deadline) = self.deadline.filter(|deadline| now < *deadline) {
            return Some(deadline);
        }
        if self.overflow.is_some() || self.has_flow_control && self.deadline.is_some() {
            return None;
        }
        let taken = self.queued - self.len() as u64;
        let required = if self.deadline.is_some() { self.capacity / PROGRESS_DIVISOR } else { 0 };
        if self.taken.is_some_and(|before| taken < before + required.max(1) as u64) {
            return None;
        }
        self.taken = Some(taken);
        Some(*self.deadline.insert(now + LONGEST_WAIT))
    }

    /// Records that the socket has no more datagrams, which ends the current wait.
    pub(super) fn caught_up(&mut self) {
        self.deadline = None;
    }

    fn len(&self) -> usize {
        if self.notices.is_closed() { 0 } else { Semaphore::MAX_PERMITS - self.notices.capacity() }
    }

    fn is_half_empty(&self) -> bool {
        self.len() <= self.capacity / 2
    }

    async fn half_empty(&self) {
        let _closed = self.notices.reserve_many(Semaphore::MAX_PERMITS - self.capacity / 2).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_overflow_is_bounded_whatever_the_senders_do() {
        for (bytes, overflow) in [(1, OVERFLOW_NOTICES), (OVERFLOW_BYTES / 10, 11)] {
            let (mut queue, mut notices) = NoticeQueue::new(4);
            queue.subscribed.store(true, Ordering::Relaxed);
            while queue.admit(bytes) {
                queue.push((), true);
            }
            (0..10).for_each(|_| queue.push((), false));
            assert_eq!((notices.len(), queue.missed), (4 + overflow + 4, 6));
            while queue.needs_backpressure() {
                notices.try_recv().expect("one is left");
            }
            assert!(notices.len() == 2 && queue.admit(bytes));
        }
    }
}
