//! Reads the socket more slowly while the application is slow. The datagrams wait in the buffer of the socket, so the
//! neighbours get no answers for a moment, and a protocol with acknowledgements sends them less.
//!
//! Datagrams wait while more than half of the places for notices are taken, for at most [`LONGEST_WAIT`]. They wait on
//! if the application has taken a good part of the notices in this time. Otherwise all that have arrived are read, since
//! there may be a ping among them. They do not wait again before the application has taken a notice.

use std::time::Duration;

use tokio::sync::mpsc::{self, error::TrySendError};
use tokio::time::{Instant, timeout_at};

use crate::Counters;
use crate::udp::Udp;

/// The longest time that a datagram waits for the application.
///
/// Our choice: a tenth of the default upkeep period, so that no neighbour misses an answer.
const LONGEST_WAIT: Duration = Duration::from_millis(100);

/// Datagrams wait on if the application has taken this part of the places in [`LONGEST_WAIT`]. So half of them are free
/// after at most 1.6 s.
const GOOD_PART: usize = 32;

/// The queue of notices to the application.
pub(crate) struct Intake<N> {
    notices: mpsc::Sender<N>,
    /// How many notices were queued so far.
    queued: u64,
    /// How many were dropped because the queue was full.
    missed: u64,
    /// When all datagrams that have arrived are read, if they wait.
    deadline: Option<Instant>,
    /// How many notices the application had taken when datagrams began to wait for the last time.
    taken: Option<u64>,
}

impl<N> Intake<N> {
    pub(crate) fn new(notices: mpsc::Sender<N>) -> Self {
        Self { notices, queued: 0, missed: 0, deadline: None, taken: None }
    }

    /// Queues a notice, or counts it as missed. An application that has dropped its end of the queue misses nothing.
    pub(crate) fn push(&mut self, notice: N) {
        match self.notices.try_send(notice) {
            Err(TrySendError::Full(_)) => self.missed += 1,
            Ok(()) | Err(TrySendError::Closed(_)) => self.queued += 1,
        }
    }

    /// The driver's counters, with the notices as the application sees them.
    pub(crate) fn count(&self, mut counters: Counters) -> Counters {
        counters.work.missed += self.missed;
        counters.work.notices = self.queued + counters.work.missed;
        counters
    }

    /// Waits until datagrams may be read.
    pub(crate) async fn ready(&mut self, udp: &Udp) {
        udp.readable().await;
        while let Some(deadline) = self.wait_until() {
            // There is capacity, or the application has dropped its end of the queue.
            if timeout_at(deadline, self.notices.reserve_many(half(&self.notices))).await.is_ok() {
                return;
            }
        }
    }

    /// The time until which datagrams wait for the application; `None` if they are read now.
    pub(crate) fn wait_until(&mut self) -> Option<Instant> {
        let notices = &self.notices;
        if notices.capacity() >= half(notices) || notices.is_closed() {
            return None;
        }
        let now = Instant::now();
        if let Some(deadline) = self.deadline.filter(|deadline| now < *deadline) {
            return Some(deadline);
        }
        let waiting = notices.max_capacity() - notices.capacity();
        let taken = self.queued - waiting as u64;
        let good = if self.deadline.is_some() { notices.max_capacity() / GOOD_PART } else { 0 };
        if self.taken.is_some_and(|before| taken < before + good.max(1) as u64) {
            return None;
        }
        self.taken = Some(taken);
        Some(*self.deadline.insert(now + LONGEST_WAIT))
    }

    /// All datagrams that had arrived were read.
    pub(crate) fn caught_up(&mut self) {
        self.deadline = None;
    }
}

/// How many places for notices must be free while datagrams are read without waiting.
fn half<N>(notices: &mpsc::Sender<N>) -> usize {
    notices.max_capacity().div_ceil(2)
}
