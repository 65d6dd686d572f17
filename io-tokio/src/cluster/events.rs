//! The streams through which an application receives a node's events, such as messages and membership changes.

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
    /// Returns a stream of all events, with backpressure: senders wait while 1 MiB of events is
    /// unread.
    ///
    /// A sender stops waiting if this application reads nothing for the sender's [stall
    /// timeout](super::Config::stall_timeout). The sender may then discard messages before this
    /// node has them. These are reported as [`Event::Missed`]. Every message that this node has
    /// acknowledged is yielded by the stream.
    ///
    /// The first stream includes the events since the node started; later streams begin when they
    /// are created. Before the first call there is no backpressure: the node keeps the latest 16
    /// MiB, and reports earlier messages as missed. Drop a stream that you no longer read.
    ///
    /// A message's payload shares a buffer of up to 16 KiB with other messages. Copy a short payload
    /// if you keep it for long.
    ///
    /// Most programs match only `Message`, `Missed`, `Joined`, `Failed`, `Recovered`, `Left` and `Warning`.
    /// About half of the variants of [`Event`] never appear here. They are the results and requests of an
    /// [`Endpoint`](super::Endpoint), which `Cluster` returns from its methods or handles itself.
    pub fn events(&self) -> Events {
        self.open_stream(Role::Consumer)
    }

    /// All events from now on, without backpressure, for logs and dashboards. Beyond 16 MiB, the oldest unread events are
    /// replaced by [`Event::Missed`] and [`Event::Lagged`].
    pub fn observe(&self) -> Events {
        self.open_stream(Role::Observer)
    }

    /// Like [`observe`](Self::observe), but without `Message` and `Missed` events, for handlers and logs. To keep a
    /// list of the members, [`watch_members`](Self::watch_members) is simpler.
    ///
    /// The stream begins with an [`Event::Joined`] for each other live member. Until [`events`](Self::events) is
    /// called, the stream also includes the other events since the node started, as far as the node has kept them.
    pub fn observe_members(&self) -> Events {
        self.open_stream(Role::Monitor)
    }

    fn open_stream(&self, role: Role) -> Events {
        let state = self.shared.lock();
        let listed = if role == Role::Monitor { state.endpoint.members() } else { Vec::new() };
        let key = lock(&self.shared.subscribers).add(role, &listed);
        drop(state);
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
