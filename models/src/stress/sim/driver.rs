//! The calls by which a simulated process sends its datagrams, and reads the output of its endpoint.
//!
//! Real event loops use different calls for that. Each scenario imitates one [`Style`] of loop, and
//! the simulated application sees the same interface in all styles.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use rumormill_contract::CallId;
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::map::{Change, Commit, WatchId};
use rumormill_core::cluster::placement::Job;
use rumormill_core::cluster::queries::{CallError, Query, QueryId, Reply};
use rumormill_core::cluster::topics::{Delivery, SubscriptionId};
use rumormill_core::cluster::{Endpoint, Event, Member, Output};
use rumormill_protocols::driver::Transmit;
use rumormill_protocols::driver::transmit::Transmits;
use rumormill_protocols::protocols::topics::Deliveries;

use super::socket::LONGEST_BATCH;
use crate::stress::scenario::Style;

/// The event loop of a process, at one moment.
pub(crate) struct Driver<'a> {
    pub(super) style: Style,
    /// The time on the process's clock.
    pub(super) now: Duration,
    pub(super) node: &'a mut Endpoint,
    pub(super) unread: &'a mut Unread,
}

/// The output that has left the endpoint, and that the application has not read yet.
#[derive(Default)]
pub(crate) struct Unread {
    events: VecDeque<Event>,
    map: VecDeque<MapOutput>,
    queries: VecDeque<Query>,
    replies: VecDeque<(QueryId, Reply)>,
    deliveries: BTreeMap<SubscriptionId, VecDeque<Delivery>>,
    jobs: VecDeque<Job>,
    called: VecDeque<(CallId, Result<Bytes, CallError>)>,
    /// The rest of each subscription's current batch, in the adapter's style.
    batches: BTreeMap<SubscriptionId, Option<Deliveries<Member>>>,
}

/// A commit follows all the changes that it stores.
pub(crate) enum MapOutput {
    Change(Change),
    Commit(Commit),
}

impl Unread {
    /// Whether `Endpoint::poll` has yielded something that awaits the application.
    pub(super) fn has_polled_output(&self) -> bool {
        let lengths = [
            self.events.len(),
            self.map.len(),
            self.queries.len(),
            self.replies.len(),
            self.jobs.len(),
            self.called.len(),
        ];
        lengths.into_iter().chain(self.deliveries.values().map(VecDeque::len)).any(|it| it > 0)
    }
}

impl Driver<'_> {
    /// Passes each group of datagrams to `send`. Only the adapter's socket sends several at once.
    pub(super) fn transmit(&mut self, mut send: impl FnMut(Transmit<'_>)) {
        if self.style == Style::Adapter {
            let mut transmits = Transmits::default();
            while self.node.take_transmits(&mut transmits) {
                while let Some(transmit) = transmits.pop(LONGEST_BATCH) {
                    send(transmit);
                }
            }
        } else {
            while let Some(transmit) = self.node.poll_transmit(1) {
                send(transmit);
            }
        }
    }

    pub(crate) fn next_event(&mut self) -> Option<Event> {
        match self.style {
            Style::Plain => self.node.poll_event(),
            Style::Poll => self.polled(|it| it.events.pop_front()),
            Style::Adapter => {
                if self.unread.events.is_empty() {
                    self.unread.events.extend(self.node.poll_messages().into_iter().flatten());
                }
                self.unread.events.pop_front().or_else(|| self.node.poll_event())
            }
        }
    }

    /// The next change of the process's only watch. `Endpoint::poll` also yields the commits here.
    pub(crate) fn next_of_map(&mut self, watch: WatchId) -> Option<MapOutput> {
        match self.style {
            Style::Poll => self.polled(|it| it.map.pop_front()),
            _ => self.node.poll_watch(watch).map(MapOutput::Change),
        }
    }

    /// The next commit, unless [`next_of_map`](Self::next_of_map) yields the commits.
    pub(crate) fn next_commit(&mut self) -> Option<Commit> {
        match self.style {
            Style::Poll => None,
            _ => self.node.poll_commit(),
        }
    }

    pub(crate) fn next_query(&mut self) -> Option<Query> {
        match self.style {
            Style::Poll => self.polled(|it| it.queries.pop_front()),
            _ => self.node.poll_query(),
        }
    }

    pub(crate) fn next_reply(&mut self, id: QueryId) -> Option<Reply> {
        let pop = |unread: &mut Unread| {
            let position = unread.replies.iter().position(|(query, _)| *query == id)?;
            unread.replies.remove(position).map(|(_, reply)| reply)
        };
        match self.style {
            Style::Poll => self.polled(pop),
            _ => self.node.poll_reply(self.now, id),
        }
    }

    pub(crate) fn next_job(&mut self) -> Option<Job> {
        match self.style {
            Style::Poll => self.polled(|it| it.jobs.pop_front()),
            _ => self.node.poll_job(),
        }
    }

    pub(crate) fn next_called(&mut self) -> Option<(CallId, Result<Bytes, CallError>)> {
        match self.style {
            Style::Poll => self.polled(|it| it.called.pop_front()),
            _ => self.node.poll_called(),
        }
    }

    /// Delivers the due batches that the node has published to itself. `Endpoint::poll` does so
    /// unasked.
    pub(crate) fn deliver_own_publications(&mut self) {
        if self.style != Style::Poll {
            self.node.poll_readable();
        }
    }

    pub(crate) fn next_delivery(&mut self, id: SubscriptionId) -> Option<Delivery> {
        match self.style {
            Style::Plain => self.node.poll_subscription(self.now, id),
            Style::Poll => self.polled(|it| it.deliveries.get_mut(&id)?.pop_front()),
            Style::Adapter => {
                let batch = self.unread.batches.entry(id).or_default();
                match batch {
                    Some(_) => self.node.report_subscription_progress(id),
                    None => *batch = self.node.poll_batch(self.now, id),
                }
                Deliveries::pop(batch)
            }
        }
    }

    pub(crate) fn unsubscribe(&mut self, id: SubscriptionId) {
        self.node.unsubscribe(self.now, id);
        self.unread.deliveries.remove(&id);
        self.unread.batches.remove(&id);
    }

    /// Takes one output from a queue, which `Endpoint::poll` refills if necessary.
    fn polled<T>(&mut self, pop: impl Fn(&mut Unread) -> Option<T>) -> Option<T> {
        pop(self.unread).or_else(|| {
            self.poll_all();
            pop(self.unread)
        })
    }

    fn poll_all(&mut self) {
        let unread = &mut *self.unread;
        let mut commits = Vec::new();
        while let Some(output) = self.node.poll(self.now) {
            match output {
                Output::Event(event) => unread.events.push_back(event),
                Output::Change(_, change) => unread.map.push_back(MapOutput::Change(change)),
                Output::Commit(commit) => commits.push(MapOutput::Commit(commit)),
                Output::Query(query) => unread.queries.push_back(query),
                Output::Reply(id, reply) => unread.replies.push_back((id, reply)),
                Output::Delivery(id, it) => unread.deliveries.entry(id).or_default().push_back(it),
                Output::Job(job) => unread.jobs.push_back(job),
                Output::Called(id, result) => unread.called.push_back((id, result)),
                other => panic!("a node that hosts no protocol yields {other:?}"),
            }
        }
        unread.map.extend(commits);
    }
}
