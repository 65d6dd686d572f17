//! Streams of events, each with a queue of its own.

use std::collections::BTreeMap;
use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use futures_core::Stream;
use rumormill_core::cluster::{Event, EventQueue};
use tokio::task::coop;

use super::Cluster;
use super::shared::Shared;
use crate::system::lock;

/// The limit of a queue without backpressure, in bytes: twice what the others store for a node that joins.
const OBSERVED: usize = 16 << 20;

/// The node's task is woken each time a backlog shrinks by this many bytes.
const STEP: usize = 1 << 18;

/// The events of a node, as a [`Stream`]. It ends when the node has stopped, and all events are read.
#[must_use = "a stream that is dropped discards its events"]
pub struct Events {
    shared: Arc<Shared>,
    key: u64,
}

#[derive(Clone, Copy, PartialEq)]
enum Role {
    Consumer,
    Observer,
    /// An observer that gets no messages.
    Monitor,
}

struct Subscriber {
    role: Role,
    queue: EventQueue,
    waker: Option<Waker>,
}

pub(super) struct Subscribers {
    all: BTreeMap<u64, Subscriber>,
    last_key: u64,
    is_closed: bool,
}

/// The key of the queue that collects events for the first consumer.
const FIRST: u64 = 0;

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
    /// Waits for the next event. Cancel safe.
    pub async fn next(&mut self) -> Option<Event> {
        poll_fn(|context| Pin::new(&mut *self).poll_next(context)).await
    }

    /// The next event, if one is waiting.
    pub fn try_next(&mut self) -> Option<Event> {
        match self.pop(Waker::noop()) {
            Poll::Ready(event) => event,
            Poll::Pending => None,
        }
    }

    /// Reports that the application is still working on the events that it has read. Like reading an event, this makes
    /// the senders wait for another [stall timeout](super::Config::stall_timeout).
    pub fn report_progress(&self) {
        self.shared.update(|state, _| state.endpoint.report_progress());
    }

    fn pop(&self, waker: &Waker) -> Poll<Option<Event>> {
        let Subscribers { all, is_closed, .. } = &mut *lock(&self.shared.subscribers);
        let subscriber = all.get_mut(&self.key).expect("only this stream removes its queue");
        let (before, event) = (subscriber.queue.bytes(), subscriber.queue.pop());
        if before / STEP != subscriber.queue.bytes() / STEP {
            self.shared.work.notify_one();
        }
        if event.is_some() || *is_closed {
            return Poll::Ready(event);
        }
        subscriber.waker = Some(waker.clone());
        Poll::Pending
    }
}

impl Stream for Events {
    type Item = Event;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Event>> {
        // A long backlog must not starve the node's task on a single-threaded runtime.
        let budget = ready!(coop::poll_proceed(context));
        let event = ready!(self.pop(context.waker()));
        budget.made_progress();
        Poll::Ready(event)
    }
}

impl Drop for Events {
    fn drop(&mut self) {
        let _queue = lock(&self.shared.subscribers).all.remove(&self.key);
        self.shared.work.notify_one();
    }
}

impl fmt::Debug for Events {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Events").field("node", &self.shared.id).finish_non_exhaustive()
    }
}

impl Default for Subscribers {
    fn default() -> Self {
        let all = BTreeMap::from([(FIRST, Subscriber::new(Role::Observer))]);
        Self { all, last_key: FIRST, is_closed: false }
    }
}

impl Subscribers {
    fn add(&mut self, role: Role) -> u64 {
        let mut new = Subscriber::new(role);
        match role {
            Role::Consumer => new.queue = self.all.remove(&FIRST).map_or(new.queue, |it| it.queue),
            Role::Monitor => {
                let mut earlier = self.all.get(&FIRST).map(|first| first.queue.clone());
                while let Some(event) = earlier.as_mut().and_then(EventQueue::pop) {
                    new.push(&event);
                }
            }
            Role::Observer => {}
        }
        self.last_key += 1;
        self.all.insert(self.last_key, new);
        self.last_key
    }

    pub(super) fn publish(&mut self, event: Event) {
        self.all.values_mut().for_each(|subscriber| subscriber.push(&event));
    }

    /// Wakes the streams that have something to yield. Returns the backlog of the slowest consumer, in bytes.
    pub(super) fn wake(&mut self) -> usize {
        let ready = self.all.values_mut().filter(|it| self.is_closed || it.queue.bytes() > 0);
        ready.filter_map(|subscriber| subscriber.waker.take()).for_each(Waker::wake);
        let consumers = self.all.values().filter(|it| it.role == Role::Consumer);
        consumers.map(|consumer| consumer.queue.bytes()).max().unwrap_or_default()
    }

    pub(super) fn close(&mut self) {
        self.is_closed = true;
        self.wake();
    }
}

impl Subscriber {
    fn new(role: Role) -> Self {
        Self { role, queue: EventQueue::default(), waker: None }
    }

    fn push(&mut self, event: &Event) {
        match self.role {
            Role::Monitor if matches!(event, Event::Message { .. } | Event::Missed { .. }) => {}
            Role::Monitor | Role::Observer => self.queue.push(event.clone(), OBSERVED),
            Role::Consumer => self.queue.push(event.clone(), EventQueue::LIMIT),
        }
    }
}
