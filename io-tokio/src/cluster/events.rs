//! Streams of events, each with a queue of its own.

use std::sync::Arc;
use std::task::{Poll, Waker};

use rumormill_core::cluster::Event;

use super::Cluster;
use super::shared::Shared;
use super::stream::impl_stream;
use super::subscribers::Role;
use crate::system::lock;

/// The events of a node, as a [`Stream`](futures_core::Stream). It ends when the node has stopped, and all events are read.
#[must_use = "a stream that is dropped discards its events"]
pub struct Events {
    shared: Arc<Shared>,
    key: u64,
}

impl Cluster {
    /// All events, with backpressure: while 1 MiB of them is unread, the senders wait. They give up if no event is
    /// read for their [stall timeout](super::Config::stall_timeout), and what they no longer store then is reported as
    /// [`Event::Missed`]. The node acknowledges no message that the stream will not yield.
    ///
    /// The first stream begins at the start of the node, and later ones at the call. Until the first call the node
    /// blocks no sender: it keeps the latest 16 MiB, and reports earlier messages as missed. Drop a stream that you no
    /// longer read.
    pub fn events(&self) -> Events {
        self.open_stream(Role::Consumer)
    }

    /// All events from now on, without backpressure, for logs and dashboards. Beyond 16 MiB, the oldest unread events are
    /// replaced by [`Event::Missed`] and [`Event::Lagged`].
    pub fn observe(&self) -> Events {
        self.open_stream(Role::Observer)
    }

    /// As [`observe`](Self::observe), without `Message` and `Missed`. Before the first call of [`events`](Self::events), it
    /// begins at the start of the node.
    pub fn observe_members(&self) -> Events {
        self.open_stream(Role::Monitor)
    }

    fn open_stream(&self, role: Role) -> Events {
        let key = lock(&self.shared.subscribers).add(role);
        self.shared.work.notify_one();
        Events { shared: Arc::clone(&self.shared), key }
    }
}

impl Events {
    /// Reports that the application is still working on the events that it has read. Like reading an event, this makes
    /// the senders wait for another [stall timeout](super::Config::stall_timeout).
    pub fn report_progress(&self) {
        self.shared.update(|state, _| state.endpoint.report_progress());
    }

    fn pop(&self, waker: &Waker) -> Poll<Option<Event>> {
        lock(&self.shared.subscribers).pop(self.key, waker, &self.shared.work)
    }
}

impl_stream!(Events, Event, "event", try_next);

impl Drop for Events {
    fn drop(&mut self) {
        let _queue = lock(&self.shared.subscribers).remove(self.key);
        self.shared.work.notify_one();
    }
}
