//! The queues of output that [`Endpoint::poll`] merges.

use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::subject::Subject;
use rumormill_contract::{CallId, Protocol, SocketPeer};
use rumormill_protocols::protocols::topics::Deliveries;

use super::Endpoint;
use crate::cluster::event::messages::Messages;
use crate::cluster::hosting::{ProtocolCommit, ProtocolError};
use crate::cluster::map::{Change, Commit, WatchId};
use crate::cluster::placement::Job;
use crate::cluster::queries::{CallError, Query, QueryId, Reply};
use crate::cluster::topics::{Delivery, SubscriptionId};
use crate::cluster::{Event, Member};

/// Reads each queue of output alone. [`Endpoint::poll`] calls these methods in turn. The tokio adapter calls them
/// directly, because each of its readers drains its own queue at its own pace. The facade does not export this trait.
pub trait Queues {
    /// The next event. Once 1 MiB of events is unread, the node applies backpressure to the
    /// senders.
    fn poll_event(&mut self) -> Option<Event>;

    /// The next events, if they are messages that share a buffer. This is faster than a call of `poll_event` for each.
    fn poll_messages(&mut self) -> Option<Messages>;

    /// Returns a subscription that has become readable: its queue was empty, and now has something
    /// to read.
    fn poll_readable(&mut self) -> Option<SubscriptionId>;

    /// Returns the next message of a subscription, or a report of missed messages. If the
    /// subscription [was behind](Endpoint::is_behind), reading may resume its publishers, so poll for
    /// datagrams to transmit afterwards.
    fn poll_subscription(&mut self, now: Duration, id: SubscriptionId) -> Option<Delivery>;

    /// As `poll_subscription`, but takes the whole rest of the next batch.
    fn poll_batch(&mut self, now: Duration, id: SubscriptionId) -> Option<Deliveries<Member>>;

    /// Sets whether a reader is connected to a subscription. Without a reader, the subscription
    /// still queues messages, but does not count when they are confirmed. Used by the `rumormill`
    /// agent.
    fn set_subscription_attended(&mut self, id: SubscriptionId, is_attended: bool);

    /// The next query for a handler of this node. Each is yielded at most once.
    fn poll_query(&mut self) -> Option<Query>;

    /// A query of this node that had no unread reply, and has one now.
    fn poll_replied(&mut self) -> Option<QueryId>;

    /// The next reply to a query. Long replies are fetched only as fast as they are read, so the
    /// node may have something to transmit afterwards.
    fn poll_reply(&mut self, now: Duration, id: QueryId) -> Option<Reply>;

    /// A watch that may have new changes since this method last returned it.
    fn poll_changed(&mut self) -> Option<WatchId>;

    /// The next change of a watch. A watch first yields the existing keys in order, and then the
    /// keys that change, in the order of their changes. A key that changes several times before it
    /// is polled is yielded once, with its latest value.
    fn poll_watch(&mut self, id: WatchId) -> Option<Change>;

    /// The next changes to store, if the node has [storage](crate::cluster::EndpointBuilder::storage).
    /// Write them in one transaction, flush it to the disk, and call
    /// [`commit_finished`](Endpoint::commit_finished). Until then there is no further commit.
    ///
    /// Poll after each input, and once more after the node has left.
    fn poll_commit(&mut self) -> Option<Commit>;

    /// The name of a hosted protocol for which [`poll_notice`](Endpoint::poll_notice) has something new.
    fn poll_notified(&mut self) -> Option<Subject>;

    /// A [call](Endpoint::protocol_call) that has ended, and the name of its protocol.
    fn poll_answered(&mut self) -> Option<(Subject, CallId)>;

    /// Like `take_answer`, but returns the whole notice that ended the call.
    fn take_answer_notice<X: Protocol<SocketPeer>>(
        &mut self,
        name: &str,
        call: CallId,
    ) -> Option<Result<X::Notice, ProtocolError>>;

    /// Returns the next states of [durable
    /// protocols](crate::cluster::EndpointBuilder::durable_protocol) to store. Replace each record
    /// atomically, flush the records to disk, and call
    /// [`protocol_commit_finished`](Endpoint::protocol_commit_finished). The node keeps running
    /// meanwhile, but yields no further commit.
    ///
    /// If you do not use [`poll`](Endpoint::poll), call this method after each batch of input and
    /// before polling other output. A durable protocol's output is held back until its state is
    /// stored. If the state has not changed, there is nothing to store, and this method releases
    /// the output at once.
    fn poll_protocol_commit(&mut self) -> Option<ProtocolCommit>;

    /// The next job for a shard of this node. [Finish](Endpoint::finish_job) it, now or later.
    fn poll_job(&mut self) -> Option<Job>;

    /// The result of a [call to a shard](Endpoint::call_shard).
    fn poll_called(&mut self) -> Option<(CallId, Result<Bytes, CallError>)>;
}

impl Queues for Endpoint {
    fn poll_event(&mut self) -> Option<Event> {
        self.events
            .queue
            .pop()
            .inspect(|_| self.services.broadcast.backpressure.on_event_read(self.view.now))
    }

    fn poll_messages(&mut self) -> Option<Messages> {
        let messages = self.events.queue.pop_messages()?;
        self.services.broadcast.backpressure.on_event_read(self.view.now);
        Some(messages)
    }

    fn poll_readable(&mut self) -> Option<SubscriptionId> {
        let (services, cx) = &mut self.parts();
        services.topics.poll_readable(cx)
    }

    fn poll_subscription(&mut self, now: Duration, id: SubscriptionId) -> Option<Delivery> {
        let (services, cx) = &mut self.at(now);
        Deliveries::pop(&mut services.topics.read(cx, id, false))
    }

    fn poll_batch(&mut self, now: Duration, id: SubscriptionId) -> Option<Deliveries<Member>> {
        let (services, cx) = &mut self.at(now);
        services.topics.read(cx, id, true)
    }

    fn set_subscription_attended(&mut self, id: SubscriptionId, is_attended: bool) {
        let (services, cx) = &mut self.parts();
        services.topics.set_attended(cx, id, is_attended);
    }

    fn poll_query(&mut self) -> Option<Query> {
        self.services.queries.received.pop_front()
    }

    fn poll_replied(&mut self) -> Option<QueryId> {
        self.services.queries.readable.pop_first()
    }

    fn poll_reply(&mut self, now: Duration, id: QueryId) -> Option<Reply> {
        let (services, cx) = &mut self.at(now);
        services.queries.poll_reply(cx, id)
    }

    fn poll_changed(&mut self) -> Option<WatchId> {
        self.services.map.watches.readable.pop_first()
    }

    fn poll_watch(&mut self, id: WatchId) -> Option<Change> {
        self.services.map.poll_watch(id)
    }

    fn poll_commit(&mut self) -> Option<Commit> {
        self.services.map.poll_commit(self.lifecycle.with_view(&self.view))
    }

    fn poll_notified(&mut self) -> Option<Subject> {
        self.services.hosting.poll_notified()
    }

    fn poll_answered(&mut self) -> Option<(Subject, CallId)> {
        self.services.hosting.poll_answered()
    }

    fn take_answer_notice<X: Protocol<SocketPeer>>(
        &mut self,
        name: &str,
        call: CallId,
    ) -> Option<Result<X::Notice, ProtocolError>> {
        self.services.hosting.take_answer::<X>(name, call).transpose()
    }

    fn poll_protocol_commit(&mut self) -> Option<ProtocolCommit> {
        if !self.services.hosting.needs_commit() || self.is_closed() {
            return None;
        }
        let (services, cx) = &mut self.parts();
        services.hosting.poll_commit(cx)
    }

    fn poll_job(&mut self) -> Option<Job> {
        self.services.placements.jobs.pop_front()
    }

    fn poll_called(&mut self) -> Option<(CallId, Result<Bytes, CallError>)> {
        self.services.placements.calling.finished.pop_front()
    }
}
