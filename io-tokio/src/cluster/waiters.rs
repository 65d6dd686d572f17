//! Tracks the application's futures and streams that wait for a result from the `Endpoint`, the
//! node's sans-IO state machine.
//!
//! The node's event loop uses this table to deliver results and to wake the waiters.

use std::collections::BTreeMap;
use std::mem;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use rumormill_contract::reach::{Millionths, Reach};
use rumormill_contract::{CallId, SocketPeer};
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::endpoint::queueing::{self, Ticket};
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::endpoint::securing;
use rumormill_core::cluster::gauges::{CollectionId, Stats};
use rumormill_core::cluster::map::{WatchId, WriteError, WriteId};
use rumormill_core::cluster::queries::{CallError, QueryId};
use rumormill_core::cluster::topics::{PublicationId, SubscriptionId};
use rumormill_core::cluster::{Endpoint, Event, Hit, Outcome, SearchId};
use tokio::sync::{Mutex, mpsc, oneshot};

use super::lines::Lines;
use super::members;
use super::reachability::Tests;
use crate::latch::Latch;
use crate::sent::Reporter;

pub(super) type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

type CallResult = Result<Bytes, CallError>;

/// The results of calls, each with the channel to its caller.
pub(super) type Returns = Vec<(oneshot::Sender<CallResult>, CallResult)>;

/// The outcome to return if the node stops before a confirmation has ended.
pub(super) fn unreported() -> Outcome<SocketPeer> {
    Outcome::Open(Reach { have: 0, of: 1, doubt: Millionths::ZERO, silent: Vec::new() })
}

/// Everything that waits for a result from the endpoint. Dropping this ends every wait.
#[derive(Default)]
pub(super) struct Waiters {
    /// The confirmed messages by their sequence numbers.
    messages: BTreeMap<u64, Reporter>,
    pub(super) lines: Lines,
    pub(super) writes: Calls<WriteId, Outcome<SocketPeer>>,
    pub(super) plain_writes: Calls<WriteId, Result<(), WriteError>>,
    pub(super) watches: Streams<WatchId>,
    pub(super) members: members::Wakers,
    /// The hits of each search. The channels need no bound, since the protocol limits the hits.
    pub(super) searches: BTreeMap<SearchId, mpsc::UnboundedSender<Hit>>,
    pub(super) subscriptions: Streams<SubscriptionId>,
    /// The queries that wait to be sent.
    pub(super) tickets: Calls<Ticket, ()>,
    pub(super) queries: Streams<QueryId>,
    pub(super) calls: Calls<QueryId, CallResult>,
    pub(super) publications: Calls<PublicationId, Outcome<SocketPeer>>,
    /// The topics whose publishers are waiting for capacity. Removing an entry wakes them. Grouping
    /// by topic lets the node's task check each topic once, however many publishers wait.
    blocked: BTreeMap<String, Latch>,
    pub(super) collections: Calls<CollectionId, Stats>,
    pub(super) reachability: Tests,
    /// The streams of notices, by protocol name and stream number.
    pub(super) notices: Streams<(Arc<str>, u64)>,
    pub(super) answers: Streams<(Arc<str>, CallId)>,
    /// One fair lock per hosted protocol, by name. Callers queue at this lock until the protocol
    /// has capacity.
    pub(super) turns: BTreeMap<String, Arc<Mutex<()>>>,
    pub(super) shard_calls: Calls<CallId, CallResult>,
    /// The watches of placements, by stream number.
    pub(super) rebalances: Streams<u64>,
    /// The endpoint's counter of placement changes, as last seen. When it changes, the `rebalances`
    /// are woken.
    revision: u64,
    /// The number of the newest stream. Streams of notices, rebalances and members are numbered,
    /// since the endpoint gives them no id.
    last_stream: u64,
}

/// Calls that wait for one result each.
pub(super) struct Calls<K, T>(BTreeMap<K, oneshot::Sender<T>>);

/// Streams that wait for their next item.
pub(super) struct Streams<K>(BTreeMap<K, Waker>);

impl Waiters {
    pub(super) fn add_message(&mut self, sequence: u64, reporter: Reporter) {
        // Prune abandoned entries only now and then, so that not every message scans the table.
        if self.messages.len().is_multiple_of(64) {
            self.messages.retain(|_, reporter| !reporter.is_closed());
        }
        self.messages.insert(sequence, reporter);
    }

    pub(super) fn add_publisher(&mut self, topic: &str) -> impl Future<Output = ()> + Send + use<> {
        self.blocked.entry(topic.into()).or_default().opened()
    }

    /// Lets the node's task read the reply to a call, so that the caller need not lock the node again.
    pub(super) fn add_call(
        &mut self,
        endpoint: &mut Endpoint,
        now: Duration,
        id: QueryId,
    ) -> oneshot::Receiver<CallResult> {
        let result = self.calls.add(id);
        // A call that was sent from the queue may have been answered before its caller has woken.
        if let Some(reply) = endpoint.poll_reply(now, id) {
            self.calls.complete(id, reply.into_result());
        }
        result
    }

    pub(super) fn number_stream(&mut self) -> u64 {
        self.last_stream += 1;
        self.last_stream
    }

    /// Passes an event to the call that waits for it. Returns the event if it needs further
    /// handling.
    pub(super) fn dispatch(&mut self, event: Event) -> Option<Event> {
        match event {
            Event::Acknowledged { sequence, by, .. } => {
                self.messages.entry(sequence).and_modify(|sent| sent.acknowledge(&by));
            }
            Event::Outcome { sequence, ref outcome, .. } => {
                self.messages.entry(sequence).and_modify(|sent| sent.end(outcome));
                return Some(event);
            }
            Event::WriteOutcome { write, outcome, .. } => self.writes.complete(write, outcome),
            Event::PublicationOutcome { publication, outcome, .. } => {
                self.publications.complete(publication, outcome);
            }
            Event::Stats { id, stats, .. } => self.collections.complete(id, *stats),
            Event::Reachability(result) => self.reachability.complete(*result),
            Event::SearchHit(id, hit) => {
                // The application may have dropped the search.
                self.searches.entry(id).and_modify(|search| drop(search.send(hit)));
            }
            Event::SearchEnded(id) => drop(self.searches.remove(&id)),
            _ => return Some(event),
        }
        None
    }

    /// Wakes the streams that have something to yield, and the publishers that can go on.
    /// Adds the results of calls to `returns`.
    pub(super) fn wake(&mut self, endpoint: &mut Endpoint, now: Duration, returns: &mut Returns) {
        self.blocked.retain(|topic, waiting| waiting.has_waiters() && endpoint.is_blocked(topic));
        while let Some(id) = endpoint.poll_readable() {
            self.subscriptions.remove(id).into_iter().for_each(Waker::wake);
        }
        while let Some(ticket) = queueing::poll_dequeued(endpoint) {
            self.tickets.complete(ticket, ());
        }
        while let Some((id, result)) = securing::poll(endpoint) {
            self.plain_writes.complete(id, result);
        }
        while let Some(id) = endpoint.poll_replied() {
            self.queries.remove(id).into_iter().for_each(Waker::wake);
            if let Some(caller) = self.calls.remove(id) {
                returns.extend(endpoint.poll_reply(now, id).map(|it| (caller, it.into_result())));
            }
        }
        while let Some(name) = endpoint.poll_notified() {
            let notified = self.notices.0.extract_if(.., |key, _| name == &*key.0);
            notified.for_each(|(_, waker)| waker.wake());
        }
        while let Some((name, call)) = endpoint.poll_answered() {
            self.answers.remove((name.as_str().into(), call)).into_iter().for_each(Waker::wake);
        }
        while let Some((id, result)) = endpoint.poll_called() {
            self.shard_calls.complete(id, result);
        }
        if mem::replace(&mut self.revision, endpoint.placement_revision()) != self.revision {
            self.rebalances.wake_all();
        }
        self.members.wake(endpoint, now);
        while let Some(id) = endpoint.poll_changed() {
            self.watches.remove(id).into_iter().for_each(Waker::wake);
        }
    }
}

impl<K: Ord, T> Calls<K, T> {
    pub(super) fn add(&mut self, id: K) -> oneshot::Receiver<T> {
        let (sender, receiver) = oneshot::channel();
        self.0.insert(id, sender);
        receiver
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn remove(&mut self, id: K) -> Option<oneshot::Sender<T>> {
        self.0.remove(&id)
    }

    pub(super) fn complete(&mut self, id: K, result: T) {
        // The application may have dropped the future.
        drop(self.remove(id).map(|call| call.send(result)));
    }
}

impl<K, T> Default for Calls<K, T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord> Streams<K> {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn wait<T>(&mut self, id: K, waker: &Waker) -> Poll<T> {
        self.0.insert(id, waker.clone());
        Poll::Pending
    }

    pub(super) fn remove(&mut self, id: K) -> Option<Waker> {
        self.0.remove(&id)
    }
}

impl<K> Streams<K> {
    pub(super) fn wake_all(&mut self) {
        mem::take(&mut self.0).into_values().for_each(Waker::wake);
    }
}

impl<K> Default for Streams<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K> Drop for Streams<K> {
    fn drop(&mut self) {
        self.wake_all();
    }
}
