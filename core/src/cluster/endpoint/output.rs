//! `Endpoint::poll`, which merges the output of all services round-robin.

use alloc::collections::BTreeSet;
use core::iter;
use core::ops::Bound::{Excluded, Unbounded};
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::CallId;
use rumormill_contract::subject::Subject;

use super::Endpoint;
use super::queues::Queues;
use crate::cluster::Event;
use crate::cluster::hosting::ProtocolCommit;
use crate::cluster::map::{Change, Commit, WatchId};
use crate::cluster::placement::Job;
use crate::cluster::queries::{CallError, Query, QueryId, Reply};
use crate::cluster::topics::{Delivery, SubscriptionId};

/// The output of [`Endpoint::poll`]. Every node yields events; the other variants occur only if the
/// application uses their service.
///
/// A query, a job, a commit and [`Event::StoreKeys`] each demand an answer. If that answer is missing
/// after ten seconds, the node warns. A query with a longer timeout gets that time.
///
/// | output | until it is answered |
/// |---|---|
/// | `Commit` | Nothing more is stored. The next commit covers all changes made meanwhile. |
/// | `Job` | The shard serves no call, and cannot move. |
/// | `Query` | The asker waits, and then times out. |
/// | `ProtocolCommit` | The durable protocols pause, and the node is not ready. |
/// | `Event::StoreKeys` | The rotation cannot retire the old key. |
/// | `Notices` | Notices queue, and are then dropped, which `poll_notice` reports. |
/// | `Answer` | The call keeps its slot, so later calls can be refused. |
#[derive(Debug)]
#[non_exhaustive]
pub enum Output {
    /// A message, a change of the members, an outcome or a warning.
    Event(Event),
    /// A query for a [handler](Endpoint::add_handler). Call [`Endpoint::answer`], now or later.
    Query(Query),
    /// A reply to a [query](Endpoint::query) of this node.
    Reply(QueryId, Reply),
    /// A message or a gap of a [subscription](Endpoint::subscribe).
    Delivery(SubscriptionId, Delivery),
    /// A change that a [watch](Endpoint::map_watch) has seen.
    Change(WatchId, Change),
    /// Changes for the [storage](crate::cluster::EndpointBuilder::storage). Write them in one transaction, flush it to
    /// the disk, and call [`Endpoint::commit_finished`]. Until then there is no further commit. Poll once more after the
    /// node has left.
    Commit(Commit),
    /// The [hosted protocol](crate::cluster::hosting) of this name has new notices. Only the application
    /// knows their type: call [`Endpoint::poll_notice`] until it has none.
    Notices(Subject),
    /// A [call](Endpoint::protocol_call) to the protocol of this name has ended. Call [`Endpoint::take_answer`].
    Answer(Subject, CallId),
    /// States of [durable protocols](crate::cluster::EndpointBuilder::durable_protocol). Replace each record atomically,
    /// flush the records to disk, and call [`Endpoint::protocol_commit_finished`]. The node keeps running meanwhile, but
    /// yields no further commit.
    ProtocolCommit(ProtocolCommit),
    /// Work on a [shard](Endpoint::serve_shards) of this node. Call [`Endpoint::finish_job`], now or later.
    Job(Job),
    /// The result of a [call to a shard](Endpoint::call_shard).
    Called(CallId, Result<Bytes, CallError>),
}

/// A queue from which `Endpoint::poll` takes output.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Events,
    Handlers,
    Storage,
    Query(QueryId),
    Subscription(SubscriptionId),
    Watch(WatchId),
    Protocol(Subject),
    Answers,
    Jobs,
    Called,
}

/// The sources that may have output, served round-robin.
#[derive(Default)]
pub(super) struct RoundRobin {
    waiting: BTreeSet<Source>,
    /// The source that was served last.
    served: Option<Source>,
    /// Whether a commit was yielded after the node had stopped.
    has_final_commit: bool,
}

impl RoundRobin {
    fn pop(&mut self) -> Option<Source> {
        let after = self.served.as_ref().map_or(Unbounded, Excluded);
        let next = self.waiting.range((after, Unbounded)).next().or(self.waiting.first())?;
        self.waiting.take(self.served.insert(next.clone()))
    }
}

impl Endpoint {
    pub(super) fn next_output(&mut self, now: Duration) -> Option<Output> {
        // Durable protocols hold back their output until their state is committed, so poll for a
        // commit first. Finished calls take precedence, however. The application may react to them
        // with new calls, and one commit can then store those as well.
        if !self.services.hosting.has_answered()
            && let Some(commit) = self.poll_protocol_commit()
        {
            return Some(Output::ProtocolCommit(commit));
        }
        self.find_sources();
        loop {
            let source = self.outputs.pop()?;
            let output = match source {
                Source::Events => self.poll_event().map(Output::Event),
                Source::Handlers => self.poll_query().map(Output::Query),
                Source::Storage => self.next_commit().map(Output::Commit),
                Source::Query(id) => self.poll_reply(now, id).map(|it| Output::Reply(id, it)),
                Source::Subscription(id) => {
                    self.poll_subscription(now, id).map(|it| Output::Delivery(id, it))
                }
                Source::Watch(id) => self.poll_watch(id).map(|it| Output::Change(id, it)),
                Source::Answers => self.poll_answered().map(|(name, id)| Output::Answer(name, id)),
                Source::Jobs => self.poll_job().map(Output::Job),
                Source::Called => self.poll_called().map(|(id, it)| Output::Called(id, it)),
                Source::Protocol(name) => return Some(Output::Notices(name)),
            };
            if output.is_some() {
                self.outputs.waiting.insert(source);
                return output;
            }
        }
    }

    /// Returns the map's next commit. A stopped node yields at most one. Otherwise it would retry a
    /// failed commit without delay, and `poll` would never return `None`.
    fn next_commit(&mut self) -> Option<Commit> {
        if self.outputs.has_final_commit {
            return None;
        }
        self.poll_commit().inspect(|_| self.outputs.has_final_commit = self.is_closed())
    }

    fn find_sources(&mut self) {
        while let Some(id) = self.poll_readable() {
            self.outputs.waiting.insert(Source::Subscription(id));
        }
        let Self { services, outputs: RoundRobin { waiting, .. }, .. } = self;
        waiting.extend([Source::Events, Source::Handlers, Source::Storage]);
        waiting.extend(services.placements.jobs.front().map(|_| Source::Jobs));
        waiting.extend(services.placements.calling.finished.front().map(|_| Source::Called));
        waiting.extend(iter::from_fn(|| services.queries.readable.pop_first()).map(Source::Query));
        waiting
            .extend(iter::from_fn(|| services.map.watches.readable.pop_first()).map(Source::Watch));
        waiting.extend(iter::from_fn(|| services.hosting.poll_notified()).map(Source::Protocol));
        waiting.extend(services.hosting.has_answered().then_some(Source::Answers));
    }
}
