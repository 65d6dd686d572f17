//! Applies backpressure to broadcast senders while this node's application is slow to read.
//!
//! The *backlog* is the size of the unread events. Messages travel in datagram-sized *segments*,
//! and *credit* permits a sender to send more segments.
//!
//! ```text
//! backlog ≥ limit       grant no more credit; segments in flight still arrive
//! backlog ≥ 4 · limit   discard segments before the protocol sees them, as if they were lost
//! backlog < limit / 2   grant credit again, and fetch what is still stored
//! ```
//!
//! The broadcast protocol acknowledges a message when it delivers it. Segments are therefore
//! discarded only before the protocol sees them, so every acknowledged message reaches the
//! application.
//!
//! Applications that stop reading events while they wait for a send can deadlock each other. A node
//! assumes a deadlock if it is applying backpressure, its own send is blocked, and no event is read
//! for the stall timeout. It then fails the send with [`SendError::Deadlock`].

use core::time::Duration;

use super::SendError;
use crate::cluster::event::sink::EventSink;
use crate::cluster::view::NodeView;
use crate::cluster::{Request, Warning};

/// Segments are discarded when the backlog reaches this multiple of its limit. The margin leaves
/// room for the segments already in flight, unless many nodes send at once.
const DISCARD_FACTOR: usize = 4;

#[derive(Default)]
pub(crate) struct Backpressure {
    is_paused: bool,
    /// The bytes of events that wait in the application.
    backlog: usize,
    /// When the senders stop waiting for this node.
    stalled_at: Option<Duration>,
    /// Whether the application has read an event since the pause was last signalled.
    has_read: bool,
    /// When the pause may next be renewed, which keeps the senders waiting.
    next_renewal: Duration,
    /// When a blocked send of this node counts as deadlocked, unless an event is read before then.
    deadlocked_at: Option<Duration>,
}

impl Backpressure {
    pub(crate) fn set_backlog(&mut self, now: Duration, bytes: usize) {
        if bytes < self.backlog {
            self.on_progress(now);
        }
        self.backlog = bytes;
    }

    pub(crate) fn on_progress(&mut self, now: Duration) {
        self.on_event_read(now);
        self.has_read = true;
    }

    /// Notes that the application has read an event, and cancels the deadlock timer.
    ///
    /// An expired timer is kept, so blocked sends keep failing at once until backpressure ends.
    /// Otherwise an application that sends after each event could wait a full stall timeout each
    /// time.
    pub(crate) fn on_event_read(&mut self, now: Duration) {
        self.deadlocked_at.take_if(|at| *at > now);
        // The application may just be moving events into its own queue. So a read counts as
        // progress only while that queue is empty.
        self.has_read |= self.backlog == 0;
    }

    /// Whether the node has to pause or to resume.
    pub(crate) fn must_adjust(&self, view: &NodeView, events: &EventSink) -> bool {
        match self.is_paused {
            true => self.total(events) < view.config.limits().backlog / 2,
            false => self.total(events) >= view.config.limits().backlog,
        }
    }

    /// Returns the request that pauses or resumes the senders, if one is due.
    pub(crate) fn adjust(&mut self, view: &NodeView, events: &mut EventSink) -> Option<Request> {
        if self.must_adjust(view, events) {
            self.is_paused = !self.is_paused;
            self.deadlocked_at = None;
        } else if self.is_reading_slowly(view) {
            self.next_renewal = view.now + view.config.gossip_interval / 2;
        } else {
            self.stalled_at
                .take_if(|at| *at <= view.now)
                .inspect(|_| events.warn(Warning::SlowConsumer));
            return None;
        }
        self.stalled_at =
            self.is_paused.then(|| view.now.saturating_add(view.config.stall_timeout));
        self.has_read = false;
        Some(Request::accept(!self.is_paused))
    }

    pub(crate) fn must_discard(&self, view: &NodeView, events: &EventSink) -> bool {
        self.total(events) >= DISCARD_FACTOR * view.config.limits().backlog
    }

    pub(super) fn is_paused(&self) -> bool {
        self.is_paused
    }

    /// Decides whether a message of this node is accepted, blocked or deadlocked. `fits` says
    /// whether the send buffer has capacity for it.
    pub(super) fn check_sender(&mut self, view: &NodeView, fits: bool) -> Result<(), SendError> {
        if fits || !self.is_paused {
            self.deadlocked_at = None;
            return if fits { Ok(()) } else { Err(SendError::Blocked) };
        }
        let deadline = view.now.saturating_add(view.config.stall_timeout);
        let is_deadlocked = *self.deadlocked_at.get_or_insert(deadline) <= view.now;
        Err(if is_deadlocked { SendError::Deadlock } else { SendError::Blocked })
    }

    fn total(&self, events: &EventSink) -> usize {
        self.backlog.saturating_add(events.queue.bytes())
    }

    /// Whether to renew the pause: senders wait for a slow application as long as it keeps reading.
    /// A node in an overlay (a cluster without a member list) cannot renew a pause.
    fn is_reading_slowly(&self, view: &NodeView) -> bool {
        self.is_paused && self.has_read && self.next_renewal <= view.now && !view.is_overlay()
    }
}
