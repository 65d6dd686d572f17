//! The low-level driver's queue of *notices*, the outputs of a protocol to its application. If the
//! application reads too slowly, the queue reacts in two stages:
//!
//! 1. While the queue is more than half full, the node stops reading its socket for
//!    [`LONGEST_WAIT`]. The pause is extended as long as the application makes enough progress.
//!    The node then reads all waiting datagrams, since they may include a ping. It does not pause
//!    again until the application has taken a notice.
//! 2. A full queue drops and counts new notices.

use std::time::Duration;

use rumormill_protocols::driver::Counters;
use tokio::sync::mpsc::{self, error::TrySendError};
use tokio::time::{Instant, timeout_at};

use crate::net::udp::Udp;

/// The longest time that a datagram waits for an application that makes no progress.
///
/// This is a tenth of the default probe interval, so that pings are still answered in time.
const LONGEST_WAIT: Duration = Duration::from_millis(100);

/// Defines how much progress extends a pause in reading the socket. During the pause, the
/// application must have taken at least `capacity / PROGRESS_DIVISOR` notices. At that rate, a full
/// queue is half empty after 16 pauses, or 1.6 s.
const PROGRESS_DIVISOR: usize = 32;

pub(super) struct NoticeQueue<N> {
    notices: mpsc::Sender<N>,
    /// How many notices were queued so far.
    queued: u64,
    /// How many notices were dropped because the queue was full.
    missed: u64,
    /// While datagrams wait for the application: the time at which they are read anyway.
    deadline: Option<Instant>,
    /// How many notices the application had taken when the latest wait began.
    taken: Option<u64>,
}

impl<N> NoticeQueue<N> {
    pub(super) fn new(capacity: usize) -> (Self, mpsc::Receiver<N>) {
        let (notices, receiver) = mpsc::channel(capacity);
        let queue = Self { notices, queued: 0, missed: 0, deadline: None, taken: None };
        (queue, receiver)
    }

    /// Queues a notice, or counts it as missed. No notice counts as missed once the application has
    /// dropped the receiver.
    pub(super) fn push(&mut self, notice: N) {
        match self.notices.try_send(notice) {
            Ok(()) | Err(TrySendError::Closed(_)) => self.queued += 1,
            Err(TrySendError::Full(_)) => self.missed += 1,
        }
    }

    /// Corrects the driver's counts of notices, so that they include the notices that this queue
    /// has dropped.
    pub(super) fn count(&self, mut counters: Counters) -> Counters {
        counters.work.missed += self.missed;
        counters.work.notices = self.queued + counters.work.missed;
        counters
    }

    /// Waits until datagrams may be read.
    pub(super) async fn ready(&mut self, udp: &Udp) {
        udp.readable().await;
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
        let taken = self.queued - self.len() as u64;
        let required = if self.deadline.is_some() { self.capacity() / PROGRESS_DIVISOR } else { 0 };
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

    fn capacity(&self) -> usize {
        self.notices.max_capacity()
    }

    fn len(&self) -> usize {
        if self.notices.is_closed() { 0 } else { self.capacity() - self.notices.capacity() }
    }

    fn is_half_empty(&self) -> bool {
        self.len() <= self.capacity() / 2
    }

    async fn half_empty(&self) {
        let _closed = self.notices.reserve_many(self.capacity().div_ceil(2)).await;
    }
}
