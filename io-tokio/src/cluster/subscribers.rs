//! Distributes a node's events to the application's `Events` streams. Each stream has a queue and a [`Role`].
//!
//! An *observer* is a stream that gets all events without backpressure. There can be many observers, so they
//! read from one shared log, each at its own position. When that log overflows, its oldest events are
//! dropped. An observer's own queue holds only the reports of the dropped events that it has missed.

mod roster;

use std::collections::BTreeMap;
use std::iter;
use std::ops::Range;
use std::task::{Poll, Waker};

use rumormill_core::cluster::event::messages::Messages;
use rumormill_core::cluster::{Event, EventQueue, Member};
use tokio::sync::Notify;

use self::roster::{Roster, Unreported};

/// The size limit of a queue without backpressure, in bytes. This is twice the amount of stored
/// messages that a node can receive when it joins.
const OBSERVED: usize = 16 << 20;

/// The node's task is woken each time a stream's queue shrinks by this many bytes, so that the task can relax
/// the backpressure.
const STEP: usize = 1 << 18;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Role {
    /// Gets all events, and slows the senders down if it lags.
    Consumer,
    /// Gets all events, and loses the oldest ones if it lags.
    Observer,
    /// Like `Observer`, but does not get the events about broadcast messages.
    Monitor,
    /// Keeps the latest events for the first consumer.
    Buffer,
}

struct Subscriber {
    role: Role,
    queue: EventQueue,
    /// For an observer, the number of the next event that it reads from the log.
    position: Option<u64>,
    /// For a monitor, the members for which it has had no `Joined`.
    unreported: Unreported,
    waker: Option<Waker>,
}

pub(super) struct Subscribers {
    all: BTreeMap<u64, Subscriber>,
    log: Log,
    roster: Roster,
    last_key: u64,
    is_closed: bool,
}

/// The events that some observer has yet to read.
#[derive(Default)]
struct Log {
    events: EventQueue,
    numbers: Range<u64>,
}

impl Log {
    fn push(&mut self, event: Event) {
        self.events.push(event, usize::MAX);
        self.numbers.end += 1;
    }

    fn pop(&mut self) -> Option<(u64, Event)> {
        self.numbers.next().zip(self.events.pop())
    }

    /// Returns the event at an observer's position, and advances that position.
    fn read(&self, position: &mut u64) -> Option<Event> {
        let event = self.events.get((*position - self.numbers.start) as usize)?;
        *position += 1;
        Some(event.clone())
    }
}

/// The key of the queue that buffers events from the node's start, until the first consumer takes
/// it over.
const FIRST: u64 = 0;

impl Default for Subscribers {
    fn default() -> Self {
        let all = BTreeMap::from([(FIRST, Subscriber::new(Role::Buffer))]);
        Self {
            all,
            log: Log::default(),
            roster: Roster::default(),
            last_key: FIRST,
            is_closed: false,
        }
    }
}

impl Subscribers {
    /// Returns the key of a new queue. `listed` is the node's member list.
    pub(super) fn add(&mut self, role: Role, listed: &[Member]) -> u64 {
        let mut new = Subscriber::new(role);
        match role {
            Role::Consumer => new.queue = self.all.remove(&FIRST).map_or(new.queue, |it| it.queue),
            Role::Monitor => self.introduce_members(&mut new, listed),
            Role::Observer => new.position = Some(self.log.numbers.end),
            Role::Buffer => {}
        }
        self.last_key += 1;
        self.all.insert(self.last_key, new);
        self.last_key
    }

    /// Gives a new monitor the events since the node's start. If some of these are gone, the present members replace
    /// the membership events.
    fn introduce_members(&self, monitor: &mut Subscriber, listed: &[Member]) {
        let mut buffer = self.all.get(&FIRST).map(|first| first.queue.clone());
        let mut history = Vec::from_iter(iter::from_fn(|| buffer.as_mut()?.pop()));
        if buffer.is_some() && !matches!(history.first(), Some(Event::Lagged(_))) {
            return history.iter().for_each(|event| monitor.push(event));
        }
        history.retain(|event| roster::subject(event).is_none());
        self.roster.events().chain(history).for_each(|event| monitor.push(&event));
        monitor.unreported = self.roster.unreported(listed);
    }

    /// Returns the queue, so that the caller can free it outside the lock.
    pub(super) fn remove(&mut self, key: u64) -> Option<EventQueue> {
        self.all.remove(&key).map(|subscriber| subscriber.queue)
    }

    pub(super) fn pop(&mut self, key: u64, waker: &Waker, task: &Notify) -> Poll<Option<Event>> {
        let subscriber = self.all.get_mut(&key).expect("only its stream removes a queue");
        let before = subscriber.queue.bytes();
        let event = subscriber.queue.pop();
        if before / STEP != subscriber.queue.bytes() / STEP {
            task.notify_one();
        }
        let event = event.or_else(|| self.log.read(subscriber.position.as_mut()?));
        if event.is_some() || self.is_closed {
            return Poll::Ready(event);
        }
        subscriber.waker = Some(waker.clone());
        Poll::Pending
    }

    pub(super) fn publish(&mut self, event: Event) {
        self.roster.apply(&event);
        self.all.values_mut().for_each(|subscriber| subscriber.push(&event));
        if self.has_observer() {
            self.append_to_log(event);
        }
    }

    pub(super) fn publish_messages(&mut self, messages: Messages) {
        self.all.values_mut().for_each(|subscriber| subscriber.push_messages(&messages));
        if self.has_observer() {
            messages.for_each(|event| self.append_to_log(event));
        }
    }

    fn has_observer(&self) -> bool {
        self.all.values().any(|it| it.role == Role::Observer)
    }

    fn append_to_log(&mut self, event: Event) {
        self.log.push(event);
        while self.log.events.bytes() > OBSERVED
            && let Some((number, oldest)) = self.log.pop()
        {
            for observer in self.all.values_mut().filter(|it| it.position == Some(number)) {
                // Pushing with a limit of 0 discards the event, and queues a report of its loss instead.
                observer.queue.push(oldest.clone(), 0);
                observer.position = Some(number + 1);
            }
        }
    }

    /// Wakes the streams that have something to yield. Returns the backlog of the slowest consumer, in bytes.
    pub(super) fn wake(&mut self) -> usize {
        let Range { start, end } = self.log.numbers;
        let slowest = self.all.values().filter_map(|it| it.position).min().unwrap_or(end);
        (start..slowest).for_each(|_| drop(self.log.pop()));
        let has_events =
            |it: &Subscriber| it.queue.bytes() > 0 || it.position.is_some_and(|at| at < end);
        let ready = self.all.values_mut().filter(|it| self.is_closed || has_events(it));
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
        Self {
            role,
            queue: EventQueue::default(),
            position: None,
            unreported: Unreported::default(),
            waker: None,
        }
    }

    fn push(&mut self, event: &Event) {
        match self.role {
            Role::Monitor if matches!(event, Event::Message { .. } | Event::Missed { .. }) => {}
            Role::Observer => {}
            Role::Monitor => {
                if let Some(event) = self.unreported.translate(event) {
                    self.queue.push(event, OBSERVED);
                }
            }
            Role::Buffer => self.queue.push(event.clone(), OBSERVED),
            Role::Consumer => self.queue.push(event.clone(), EventQueue::LIMIT),
        }
    }

    fn push_messages(&mut self, messages: &Messages) {
        match self.role {
            Role::Monitor | Role::Observer => {}
            Role::Buffer => self.queue.push_messages(messages.clone(), OBSERVED),
            Role::Consumer => self.queue.push_messages(messages.clone(), EventQueue::LIMIT),
        }
    }
}
