//! Slows the senders while the application is behind.
//!
//! ```text
//! backlog ≥ limit       grant no more credit; segments in flight still arrive
//! backlog ≥ 4 · limit   discard segments before the machine sees them, as a network may
//! backlog < limit / 2   grant credit again, and fetch what is still stored
//! ```
//!
//! The machine acknowledges a message when it delivers it. So nothing is dropped after that point:
//! a message that was acknowledged reaches the application.
//!
//! Applications that wait for a send before they read on can block each other for ever. Each node
//! in such a cycle is paused, has a blocked sender, and sees no event read. [`SendError::Deadlock`]
//! breaks the cycle.

use core::time::Duration;

use super::{Endpoint, Request, SendError, Warning};

/// Our choice: the segments in flight need less, unless many nodes send.
const DISCARD_FACTOR: usize = 4;

#[derive(Default)]
pub(super) struct Backpressure {
    /// The bytes of events that wait in the application.
    backlog: usize,
    /// When the senders stop waiting for this node.
    stalled_at: Option<Duration>,
    /// Whether an event was read since the last such report to the machine, and when the next is
    /// allowed.
    has_read: bool,
    next_renewal: Duration,
    /// When a blocked sender of this node counts as deadlocked, unless an event is read before.
    deadlocked_at: Option<Duration>,
}

impl Endpoint {
    /// Reports the size of the events that the application has polled and not yet handled, in bytes.
    /// Call it if you pass events on to a queue of your own: they then cause backpressure, as events
    /// that were not polled do.
    pub fn set_backlog(&mut self, bytes: usize) {
        if bytes < self.backpressure.backlog {
            self.report_progress();
        }
        self.backpressure.backlog = bytes;
    }

    /// Reports that the application is still working on the events that it has polled. Like reading
    /// an event, this makes the senders wait for another stall timeout.
    pub fn report_progress(&mut self) {
        self.on_event_read();
        self.backpressure.has_read = true;
    }

    /// A deadlock is reported until the node resumes. Otherwise each event would take a stall timeout.
    pub(super) fn on_event_read(&mut self) {
        self.backpressure.deadlocked_at.take_if(|at| *at > self.view.now);
        // An event that is polled may only move to the application's queue.
        self.backpressure.has_read |= self.backpressure.backlog == 0;
    }

    /// Whether a message of this node can be sent, given whether it fits.
    pub(super) fn check_flow(&mut self, fits: bool) -> Result<(), SendError> {
        if fits || !self.metrics.paused {
            self.backpressure.deadlocked_at = None;
            return if fits { Ok(()) } else { Err(SendError::Blocked) };
        }
        let deadline = self.view.now.saturating_add(self.view.config.stall_timeout);
        let is_deadlocked =
            *self.backpressure.deadlocked_at.get_or_insert(deadline) <= self.view.now;
        Err(if is_deadlocked { SendError::Deadlock } else { SendError::Blocked })
    }

    fn total_backlog(&self) -> usize {
        self.backpressure.backlog.saturating_add(self.events.queue.bytes())
    }

    /// Whether the node has to pause or to resume.
    pub(super) fn must_adjust_flow(&self) -> bool {
        match self.metrics.paused {
            true => self.total_backlog() < self.view.config.limits.backlog / 2,
            false => self.total_backlog() >= self.view.config.limits.backlog,
        }
    }

    pub(super) fn adjust_flow(&mut self) {
        if self.must_adjust_flow() {
            let paused = !self.metrics.paused;
            self.metrics.paused = paused;
            self.backpressure.stalled_at =
                paused.then(|| self.view.now.saturating_add(self.view.config.stall_timeout));
            self.backpressure.deadlocked_at = None;
            self.backpressure.has_read = false;
            self.request(Request::accept(!paused));
        } else if self.is_reading_slowly() {
            self.backpressure.has_read = false;
            self.backpressure.next_renewal = self.view.now + self.view.config.gossip_interval / 2;
            self.backpressure.stalled_at =
                Some(self.view.now.saturating_add(self.view.config.stall_timeout));
            self.request(Request::accept(false));
        }
        if self.backpressure.stalled_at.take_if(|at| *at <= self.view.now).is_some() {
            self.events.warn(Warning::SlowConsumer);
        }
    }

    /// The senders wait for an application that is behind, as long as it reads. An overlay cannot
    /// signal this.
    fn is_reading_slowly(&self) -> bool {
        let Backpressure { has_read, next_renewal, .. } = self.backpressure;
        self.metrics.paused
            && has_read
            && next_renewal <= self.view.now
            && self.view.config.overlay.is_none()
    }

    pub(super) fn must_discard(&self) -> bool {
        self.total_backlog() >= DISCARD_FACTOR * self.view.config.limits.backlog
    }
}
