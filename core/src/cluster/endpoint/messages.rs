//! The methods of `Endpoint` for broadcast, search, topics, queries and gauges.

use alloc::string::String;
use alloc::vec::Vec;
use core::ops::RangeInclusive;
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::SocketPeer;

use super::Endpoint;
use crate::cluster::confirm::check_list;
use crate::cluster::gauges::CollectionId;
use crate::cluster::queries::{Ask, CallError, Callee, QueryId, RequestId};
use crate::cluster::services::search;
use crate::cluster::topics::{Overflow, PublicationId, SubscriptionId};
#[cfg(doc)]
use crate::cluster::{Event, queries::Answer};
use rumormill_contract::rumor::Id;
use rumormill_protocols::protocols::reach::Progress;
use rumormill_protocols::protocols::search::{Failure, Mode};

use crate::cluster::{
    Member, RecentMessage, Recipients, Request, Requirement, SearchId, SendError, ServiceError,
};

/// # Broadcast
impl Endpoint {
    /// Sends a message to all members, and returns its sequence number. A node without peers keeps
    /// the message until it has one.
    ///
    /// # Errors
    /// After [`SendError::Blocked`], try again when the node has handled a datagram or a timeout.
    pub fn broadcast(
        &mut self,
        now: Duration,
        payload: impl Into<Bytes>,
    ) -> Result<u64, SendError> {
        let payload = payload.into();
        let (services, cx) = &mut self.at(now);
        let sequence = services.broadcast.broadcast(cx, &payload)?;
        self.request(Request::broadcast(payload));
        self.on_sent();
        Ok(sequence)
    }

    /// Sends a message to all members, and asks the recipients to acknowledge it. Returns its sequence
    /// number and its reach so far. [`Event::Acknowledged`] and one [`Event::Outcome`] follow.
    ///
    /// # Errors
    /// After a [transient](SendError::is_transient) error, try again when the node has handled a
    /// datagram or a timeout.
    pub fn send(
        &mut self,
        now: Duration,
        payload: impl Into<Bytes>,
        requirement: &Requirement,
    ) -> Result<Progress<SocketPeer>, SendError> {
        let payload = payload.into();
        let (services, cx) = &mut self.at(now);
        // Broadcasts that are still being batched precede this message in its stream.
        services.collecting.expedite(cx);
        let request = services.broadcast.begin_send(cx, payload.clone(), requirement)?;
        self.request(request);
        let (services, cx) = &mut self.parts();
        services.broadcast.finish_send(cx, &payload, requirement).inspect(|_| self.on_sent())
    }

    /// Checks the member list as [`send`](Self::send) does, without sending.
    ///
    /// # Errors
    /// Why a message with this requirement would be refused now.
    pub fn check_members(&self, requirement: &Requirement) -> Result<(), SendError> {
        check_list(self.lifecycle_view(), requirement, &self.view.members())
    }

    /// Reports that the application has processed these messages of `sender`, for senders that
    /// [require it](crate::cluster::Requirement::processed).
    ///
    /// Acknowledge each sender's messages in order. A message that is skipped counts as never
    /// processed.
    pub fn acknowledge(
        &mut self,
        now: Duration,
        sender: SocketPeer,
        sequences: RangeInclusive<u64>,
    ) {
        let (services, cx) = &mut self.at(now);
        services.broadcast.acknowledge(cx, sender, sequences);
    }

    /// Reports the size of the events that the application has polled and not yet handled, in bytes.
    /// Call this if you move events into a queue of your own, so that they still count towards
    /// backpressure.
    pub fn set_backlog(&mut self, bytes: usize) {
        self.services.broadcast.backpressure.set_backlog(self.view.now, bytes);
    }

    /// Reports that the application is still working on the events that it has polled. Like reading
    /// an event, this makes the senders wait for another stall timeout.
    pub fn report_progress(&mut self) {
        self.services.broadcast.backpressure.on_progress(self.view.now);
    }

    /// The last 20 messages that this node has sent or received, the latest first.
    pub fn recent_messages(&mut self) -> Vec<RecentMessage> {
        self.services.broadcast.recent.messages(&self.view)
    }
}

/// # Searching
impl Endpoint {
    /// Starts a search. [`Event::SearchHit`]s and one [`Event::SearchEnded`] follow.
    ///
    /// # Errors
    /// If query or mode exceed a limit, too many searches run, or the node has no neighbour.
    pub fn search(
        &mut self,
        now: Duration,
        query: impl Into<Bytes>,
        mode: Mode,
    ) -> Result<SearchId, Failure> {
        let (services, cx) = &mut self.at(now);
        let (id, request) = services.search.start(cx, query.into(), mode)?;
        self.request_for(request, search::failure).map_or(Ok(id), Err)
    }

    /// Answers an [`Event::SearchRequest`]. A request that matches nothing needs no answer. Returns
    /// how many results were left out because they are too many, too long or too late.
    pub fn answer_search(&mut self, now: Duration, id: Id<SocketPeer>, results: Vec<Bytes>) -> u32 {
        self.view.advance(now);
        self.request_for(Request::matches(id, results), search::left_out).unwrap_or_default()
    }
}

/// # Topics
impl Endpoint {
    /// Subscribes to the topics that match a [pattern](rumormill_contract::subject). The subscription also
    /// receives this node's own publications. Each member starts sending when it learns of the
    /// subscription; see [`is_established`](Self::is_established).
    ///
    /// # Errors
    /// If the pattern is invalid, the node has too many subscriptions, or has no member list.
    pub fn subscribe(
        &mut self,
        now: Duration,
        pattern: &str,
    ) -> Result<SubscriptionId, ServiceError> {
        self.subscribe_with(now, pattern, Overflow::Wait)
    }

    /// Like [`subscribe`](Self::subscribe), with an overflow policy. With [`Overflow::Drop`], a
    /// full subscription drops its oldest messages instead of pausing its publishers. It may drop
    /// messages that it has already acknowledged.
    ///
    /// # Errors
    /// As for `subscribe`.
    pub fn subscribe_with(
        &mut self,
        now: Duration,
        pattern: &str,
        overflow: Overflow,
    ) -> Result<SubscriptionId, ServiceError> {
        let (services, cx) = &mut self.at(now);
        services.topics.subscribe(cx, pattern, overflow)
    }

    /// Ends a subscription, and drops what it has not yielded.
    pub fn unsubscribe(&mut self, now: Duration, id: SubscriptionId) {
        let (services, cx) = &mut self.at(now);
        services.topics.unsubscribe(cx, id);
    }

    /// Whether a subscription is established. The node must have joined, and each live member must
    /// have acknowledged the subscription. The node stops waiting for a silent member after the
    /// stall timeout.
    ///
    /// Once a subscription is established, every matching publication is either delivered or
    /// reported as missed. A silent publisher may still be [unaware](Self::unaware_of) of the subscription.
    /// Its gap is reported when it has learned of the subscription.
    #[must_use]
    pub fn is_established(&self, id: SubscriptionId) -> bool {
        !self.lifecycle_view().is_unjoined() && self.services.topics.machine().is_established(id)
    }

    /// The live or failed members that support topics but have not acknowledged this subscription.
    #[must_use]
    pub fn unaware_of(&self, id: SubscriptionId) -> Vec<Member> {
        self.services.topics.unaware_of(self.lifecycle_view(), id)
    }

    /// Reports that the application is still working on what a subscription has yielded. Like reading,
    /// this makes its publishers wait for another stall timeout.
    pub fn report_subscription_progress(&mut self, id: SubscriptionId) {
        let (services, cx) = &mut self.parts();
        services.topics.report_progress(cx, id);
    }

    /// Whether a subscription is so far behind that its publishers have to wait.
    ///
    /// The wait begins at 1 MiB of unread messages. It ends when half of that is left, or when
    /// nothing was read for the stall timeout. If another subscription of this node keeps up, both
    /// thresholds grow by the [lag allowance](crate::cluster::Config::lag_allowance).
    #[must_use]
    pub fn is_behind(&self, id: SubscriptionId) -> bool {
        self.services.topics.machine().is_congested(id)
    }

    /// Sends a message to the members that subscribe to a [topic](rumormill_contract::subject), and returns
    /// their number. If there are no subscribers, the message is dropped.
    ///
    /// Messages for the same members are batched, so publish all available messages before you
    /// transmit. Batches for many subscribers are [paced](crate::cluster::Config::pacing_interval).
    ///
    /// # Errors
    /// After a [transient](ServiceError::is_transient) error, try again when the node has handled a
    /// datagram or a timeout. The first call usually fails in this way, because the node must first
    /// ask the members for their subscriptions.
    pub fn publish(
        &mut self,
        now: Duration,
        topic: &str,
        payload: impl Into<Bytes>,
    ) -> Result<u32, ServiceError> {
        self.publish_with(now, topic, payload, Overflow::Wait)
    }

    /// As [`publish`](Self::publish), with an overflow policy. With [`Overflow::Drop`], slow
    /// subscribers never block the call. Instead, a subscriber that has used up its [lag
    /// allowance](crate::cluster::Config::lag_allowance) misses the message.
    ///
    /// # Errors
    /// As for `publish`.
    pub fn publish_with(
        &mut self,
        now: Duration,
        topic: &str,
        payload: impl Into<Bytes>,
        overflow: Overflow,
    ) -> Result<u32, ServiceError> {
        let (services, cx) = &mut self.at(now);
        services.topics.publish(cx, topic, payload.into(), overflow)
    }

    /// As [`publish`](Self::publish), and asks the subscribers to acknowledge. One
    /// [`Event::PublicationOutcome`] follows.
    ///
    /// The recipients are the members that match the requirement and subscribe to the topic. A
    /// member whose subscriptions are unknown is a recipient too.
    ///
    /// A recipient acknowledges when the message is in the queues of its subscriptions. All
    /// recipients are counted, so `error_probability` has no effect.
    ///
    /// # Errors
    /// As for `publish`. Also if there is no subscriber, or the member list may be incomplete.
    pub fn publish_confirmed(
        &mut self,
        now: Duration,
        topic: &str,
        payload: impl Into<Bytes>,
        requirement: &Requirement,
    ) -> Result<PublicationId, ServiceError> {
        self.publish_confirmed_with(now, topic, payload, requirement, Overflow::Wait)
    }

    /// As [`publish_confirmed`](Self::publish_confirmed), with an overflow policy as in
    /// [`publish_with`](Self::publish_with).
    ///
    /// # Errors
    /// As for `publish_confirmed`.
    pub fn publish_confirmed_with(
        &mut self,
        now: Duration,
        topic: &str,
        payload: impl Into<Bytes>,
        requirement: &Requirement,
        overflow: Overflow,
    ) -> Result<PublicationId, ServiceError> {
        self.expedite_updates(now);
        let (services, cx) = &mut self.parts();
        services.topics.publish_confirmed(cx, topic, payload.into(), requirement, overflow)
    }
}

/// # Queries
impl Endpoint {
    /// Asks the recipients to run their handler with this [name](rumormill_contract::subject). The query yields
    /// exactly one [reply](crate::cluster::Output::Reply) per recipient, at the latest after the timeout. A
    /// member that has failed is reported as silent immediately.
    ///
    /// # Errors
    /// After a [transient](ServiceError::is_transient) error, try again when the node has handled a
    /// datagram or a timeout.
    pub fn query(
        &mut self,
        now: Duration,
        name: &str,
        payload: impl Into<Bytes>,
        to: &Recipients,
        timeout: Duration,
    ) -> Result<QueryId, ServiceError> {
        let (services, cx) = &mut self.at(now);
        let ask = Ask::query(cx, name, payload.into(), to, timeout)?;
        services.queries.open(cx, ask)
    }

    /// Asks one member to run its handler of this name, at a cost that does not grow with the cluster.
    /// It is a [query](Self::query) with one reply; see [`Reply::into_result`](crate::cluster::queries::Reply::into_result).
    ///
    /// # Errors
    /// If nothing was sent. After a [transient](CallError::is_transient) error, try again when the
    /// node has handled a datagram or a timeout.
    pub fn call(
        &mut self,
        now: Duration,
        to: &Callee,
        name: &str,
        payload: impl Into<Bytes>,
        timeout: Duration,
    ) -> Result<QueryId, CallError> {
        let (services, cx) = &mut self.at(now);
        let to = services.queries.resolve(cx.lifecycle, to)?;
        let ask = Ask::call(cx, to, name, payload.into(), timeout)?;
        Ok(services.queries.open(cx, ask)?)
    }

    /// Whether a query has a reply left to yield, now or later.
    #[must_use]
    pub fn is_query_open(&self, id: QueryId) -> bool {
        self.services.queries.is_open(id)
    }

    /// Ends a query whose replies are not all read. Its handlers may still run.
    pub fn close_query(&mut self, now: Duration, id: QueryId) {
        let (services, cx) = &mut self.at(now);
        services.queries.close_query(cx, id);
    }

    /// Registers a handler, so that [`poll`](Self::poll) yields the queries of this
    /// name. Queries for unregistered names are answered with [`Answer::NoHandler`].
    ///
    /// # Errors
    /// If the name is invalid, the node has too many handlers, or has no member list.
    pub fn add_handler(&mut self, name: &str) -> Result<(), ServiceError> {
        let (services, cx) = &mut self.parts();
        services.queries.add_handler(cx, name)
    }

    /// Undoes [`add_handler`](Self::add_handler). Queries that have arrived can still be answered.
    pub fn remove_handler(&mut self, name: &str) {
        let (services, cx) = &mut self.parts();
        services.queries.remove_handler(cx, name);
    }

    /// Answers a query with a reply of up to 1 MiB, or with an error text. The error text is
    /// truncated to 1 KiB. A second or a late answer is ignored.
    pub fn answer(&mut self, now: Duration, id: RequestId, result: Result<Bytes, String>) {
        self.unanswered.on_answer(id);
        let (services, cx) = &mut self.at(now);
        services.queries.answer(cx, id, result);
    }
}

/// # Gauges
impl Endpoint {
    /// Sets a gauge of this node. The [name](rumormill_contract::subject) must not contain a wildcard. The value
    /// is rounded to nine decimal places. This call sends nothing.
    ///
    /// # Errors
    /// If the name or the value is invalid, or the node has too many gauges.
    pub fn set_gauge(&mut self, name: &str, value: f64) -> Result<(), ServiceError> {
        let (services, cx) = &mut self.parts();
        services.gauges.set(cx, name, value)
    }

    /// Removes a gauge of this node, if it has it.
    pub fn remove_gauge(&mut self, name: &str) {
        let (services, cx) = &mut self.parts();
        services.gauges.remove(cx, name);
    }

    /// The value of a gauge of this node.
    #[must_use]
    pub fn gauge(&self, name: &str) -> Option<f64> {
        self.services.gauges.get(name)
    }

    /// The gauges of this node, in the order of their names.
    pub fn gauges(&self) -> impl Iterator<Item = (&str, f64)> {
        self.services.gauges.values()
    }

    /// Aggregates a gauge over the recipients. If `by` names a tag, such as `zone`, the members are
    /// also grouped by its value. One [`Event::Stats`] follows, at the latest after the timeout,
    /// unless the node stops first.
    ///
    /// # Errors
    /// After a [transient](ServiceError::is_transient) error, try again when the node has handled a
    /// datagram or a timeout.
    pub fn collect_stats(
        &mut self,
        now: Duration,
        name: &str,
        of: &Recipients,
        by: Option<&str>,
        timeout: Duration,
    ) -> Result<CollectionId, ServiceError> {
        let (services, cx) = &mut self.at(now);
        services.gauges.collect(cx, name, of, by, timeout)
    }

    /// Lets the members probe each other directly. One [`Event::Reachability`] follows within 12 s, unless
    /// the node stops first. If this node's previous test still runs, its result answers both calls.
    ///
    /// # Errors
    /// If the node is a client, runs in an overlay, or is leaving.
    pub fn test_reachability(&mut self, now: Duration) -> Result<(), ServiceError> {
        let (services, cx) = &mut self.at(now);
        services.reachability.start(cx)
    }
}
