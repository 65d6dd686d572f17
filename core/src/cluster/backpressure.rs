//! Slows the senders while the application is behind.
//!
//! ```text
//! backlog ≥ PAUSE    grant no more credit; segments in flight still arrive
//! backlog ≥ DISCARD  discard segments before the machine sees them, as a network may
//! backlog < RESUME   grant credit again, and fetch what is still stored
//! ```
//!
//! The machine acknowledges a message when it delivers it. So nothing is dropped after that point:
//! a message that was acknowledged reaches the application.

use super::{Endpoint, Request, Warning};
use crate::stacks::standard::{Message, Standard};
use crate::{Protocol, SocketPeer};

const RESUME: usize = 1 << 19;
const PAUSE: usize = 1 << 20;
/// Our choice: the segments in flight need less, unless many nodes send.
const DISCARD: usize = 16 << 20;

impl Endpoint {
    /// Reports the size of the events that the application has polled and not yet handled, in bytes.
    /// Call it if you pass events on to a queue of your own: they then cause backpressure, as events
    /// that were not polled do.
    pub fn set_backlog(&mut self, bytes: usize) {
        self.backlog = bytes;
    }

    fn total_backlog(&self) -> usize {
        self.backlog.saturating_add(self.events.bytes())
    }

    /// Whether the node has to pause or to resume.
    pub(super) fn must_adjust_flow(&self) -> bool {
        match self.metrics.paused {
            true => self.total_backlog() < RESUME,
            false => self.total_backlog() >= PAUSE,
        }
    }

    pub(super) fn adjust_flow(&mut self) {
        if self.must_adjust_flow() {
            let paused = !self.metrics.paused;
            self.metrics.paused = paused;
            self.stalled_at = paused.then(|| self.now.saturating_add(self.config.stall_timeout));
            self.request(Request::accept(!paused));
        }
        if self.stalled_at.take_if(|at| *at <= self.now).is_some() {
            self.warn(Warning::SlowConsumer);
        }
    }

    pub(super) fn must_discard(&self, message: &Message<SocketPeer>) -> bool {
        Standard::is_reliable(message) && self.total_backlog() >= DISCARD
    }
}
