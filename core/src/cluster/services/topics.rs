//! The topics of an [`Endpoint`](crate::cluster::Endpoint): subscriptions and publications.
//!
//! The node runs [`protocols::topics`](rumormill_protocols::protocols::topics), and treats itself like any other
//! member: its own subscriptions also receive what it publishes.
//!
//! ```
//! # mod rumormill { pub use {rumormill_contract::*, rumormill_core::cluster}; }
//! use std::time::Duration;
//! use rumormill::cluster::topics::Delivery;
//! use rumormill::cluster::{Config, Endpoint, Output};
//! use rumormill::{Epoch, SocketPeer};
//!
//! let id = SocketPeer::new("192.0.2.1:7101".parse()?, Epoch(1));
//! let now = Duration::ZERO;
//! let mut config = Config::default();
//! config.expected_size = Some(1);
//! let mut node = Endpoint::builder().config(config).start(id, &[1; 32], now)?;
//! let orders = node.subscribe(now, "orders.*")?;
//! assert!(node.is_established(orders));
//!
//! assert_eq!(node.publish(now, "orders.eu", "two pizzas")?, 1);
//! let Some(Output::Delivery(_, delivery)) = node.poll(now) else { panic!("it has a subscriber") };
//! assert!(matches!(delivery, Delivery::Message { topic, .. } if topic == "orders.eu"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod batching;
mod confirming;
mod doubts;
mod draining;
mod pacing;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use bytes::Bytes;
use rumormill_protocols::protocols::topics::{
    self, Batch, BatchBuilder, Deliveries, MAX_PAYLOAD, Message, Notice, Request, Topics,
};

use self::batching::{Batches, Candidate, OpenBatch};
use self::doubts::{Lost, Unaware, is_last_acknowledgement};
use self::draining::Draining;
use super::Service;
use super::bottlenecks::Bottlenecks;
use super::error::{ServiceError, check_epoch, check_joined, check_listed, check_usable};
use super::fitness::Fitness;
use super::machine::ServiceMachine;
use crate::cluster::config::layers::MachineSettings;
use crate::cluster::confirm::Tracker;
use crate::cluster::context::Cx;
use crate::cluster::event::sink::WarningKey;
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::view::{MemberChange, NodeView};
use crate::cluster::{Config, Member, MemberState, Metrics, Recipients, Requirement, Warning};
use rumormill_contract::rumor::PayloadTooLong;
use rumormill_contract::subject::{Pattern, Subject};
use rumormill_contract::{Change, SocketPeer};
pub use rumormill_protocols::protocols::topics::{
    MAX_PATTERNS, MAX_SUBSCRIPTIONS, Overflow, SubscriptionId,
};

use crate::transport::frame::Frame;
use crate::transport::path::Class;

/// The maximum number of blocked topics that are examined in each periodic check for slow
/// subscribers.
const BLOCKED_TOPICS: usize = 16;

/// What a subscription yields: a message, or a gap.
pub type Delivery = topics::Delivery<Member>;

/// Identifies a confirmed publication of this node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct PublicationId(u64);

pub(crate) struct TopicsService {
    pub(super) protocol: ServiceMachine<Topics<SocketPeer>>,
    /// Whether the protocol has begun to track the member list. Tracking begins when topics are
    /// first used.
    is_started: bool,
    /// Whether subscriptions can have begun. This stays set if a lone founder later joins a cluster.
    has_joined: bool,
    readable: BTreeSet<SubscriptionId>,
    batches: Batches,
    /// The *ticket* of the next publication: the number by which acknowledgements refer to it.
    published: u64,
    confirming: Tracker,
    /// The topics on which publishing was blocked since the last check for lagging subscribers.
    blocked: BTreeSet<Subject>,
    bottlenecks: Bottlenecks,
    fitness: Fitness,
    /// The publishers whose frames were dropped because of the memory limit. A publisher is removed
    /// once the loss has been reported to the subscriptions.
    refused: BTreeSet<SocketPeer>,
    /// The members that were not live at their latest change. Their last messages may still arrive until the next review.
    departed: BTreeSet<SocketPeer>,
    unaware: Unaware,
    lost: Lost,
    draining: Draining,
    /// The subscribers that were lagging when the node left.
    pub(super) unflushed: Vec<Member>,
}

impl TopicsService {
    pub(super) fn new(config: &Config) -> Self {
        let (is_started, readable, published, confirming, blocked, bottlenecks, unflushed) =
            Default::default();
        let protocol = ServiceMachine::new(Topics::new(config.topics()), send, 0);
        Self {
            protocol,
            is_started,
            has_joined: false,
            readable,
            batches: Batches::new(config.pacing_interval),
            published,
            confirming,
            blocked,
            bottlenecks,
            fitness: Fitness::default(),
            refused: BTreeSet::new(),
            departed: BTreeSet::new(),
            unaware: Unaware::default(),
            lost: Lost::default(),
            draining: Draining::default(),
            unflushed,
        }
    }

    pub(crate) fn report(&self, metrics: &mut Metrics) {
        metrics.subscriptions = self.machine().subscriptions() as u64;
        metrics.held_back_by.extend(self.bottlenecks.reported());
        for id in self.machine().lagging() {
            if self.machine().is_skipped(id) {
                metrics.skipped_subscribers.insert(id);
            } else if self.machine().is_behind(id) {
                metrics.lagging_subscribers.insert(id);
            }
        }
    }

    fn update_member(&mut self, cx: &mut Cx<'_>, id: SocketPeer) {
        if self.is_started {
            self.end_batches(cx, |_| true);
            self.confirming.on_member(cx.view, id);
            let is_up = cx.view.is_live(id);
            self.protocol.on_neighbor(cx, if is_up { Change::Up(id) } else { Change::Down(id) });
            self.drain(cx);
            self.has_joined |= !cx.lifecycle.is_unjoined();
            if is_up && !self.has_joined {
                self.request(cx, Request::MetOnJoining(id));
            }
            let relays = is_up && cx.view.relays(id) && cx.view.relays(cx.view.id());
            if relays && self.machine().zone_of(id) != Some(cx.view.zone_of(id)) {
                self.request(cx, Request::Relays(id, cx.view.zone_of(id)));
                self.request(cx, Request::Multiplexes(id));
            }
            if let Some(window) = cx.view.get(id).and_then(Member::window) {
                self.request(cx, Request::Window(id, window));
            }
        }
    }

    /// Keeps healthy subscribers on slow links from being stalled. The request for an acknowledgement
    /// can wait behind this node's bulk data, so moving that data counts as the subscriber's progress.
    fn excuse_slow_links(&mut self, cx: &mut Cx<'_>) {
        let paths = &cx.transport.paths;
        let excused = Vec::from_iter(self.machine().lagging().filter(|it| paths.is_draining(*it)));
        for peer in excused {
            self.request(cx, Request::Progress(peer));
        }
    }

    /// Tracks the progress of a flush. Called at its start, and then once per gossip interval.
    fn review_flush(&mut self, cx: &mut Cx<'_>) {
        if draining::is_urgent(cx.view) {
            self.request(cx, Request::IgnorePauses);
        }
        self.draining.sample(cx.now, &self.protocol.machine);
    }

    pub(crate) fn machine(&self) -> &Topics<SocketPeer> {
        &self.protocol.machine
    }

    pub(crate) fn subscribe(
        &mut self,
        cx: &mut Cx<'_>,
        pattern: &str,
        overflow: Overflow,
    ) -> Result<SubscriptionId, ServiceError> {
        let pattern = Pattern::new(pattern)?;
        check_usable(cx.lifecycle)?;
        self.start(cx);
        let request = match overflow {
            Overflow::Drop => Request::SubscribeToLatest(pattern),
            _ => Request::Subscribe(pattern),
        };
        match self.request(cx, request) {
            Some(Notice::Subscribed(id)) => Ok(id),
            _ if self.machine().subscriptions() == MAX_SUBSCRIPTIONS => {
                Err(ServiceError::TooMany { what: "subscriptions", limit: MAX_SUBSCRIPTIONS })
            }
            _ => Err(ServiceError::TooMany {
                what: "bytes of subscribed patterns",
                limit: MAX_PATTERNS,
            }),
        }
    }

    pub(crate) fn unsubscribe(&mut self, cx: &mut Cx<'_>, id: SubscriptionId) {
        self.request(cx, Request::Unsubscribe(id));
        self.readable.remove(&id);
    }

    pub(crate) fn unaware_of(
        &self,
        lifecycle: LifecycleView<'_>,
        id: SubscriptionId,
    ) -> Vec<Member> {
        let is_unaware = |it: &&Member| !self.machine().is_known_to(id, it.id);
        Recipients::all()
            .matching(lifecycle, &lifecycle.view.members())
            .filter(is_unaware)
            .cloned()
            .collect()
    }

    pub(crate) fn poll_readable(&mut self, cx: &mut Cx<'_>) -> Option<SubscriptionId> {
        self.end_due_batches(cx);
        self.readable.pop_first()
    }

    /// Takes the next delivery or, if `is_whole` is set, the next whole batch.
    pub(crate) fn read(
        &mut self,
        cx: &mut Cx<'_>,
        id: SubscriptionId,
        is_whole: bool,
    ) -> Option<Deliveries<Member>> {
        let read = if is_whole { Request::ReadBatch } else { Request::Read };
        let entry = match self.step(cx, read(id)) {
            Some(Notice::Read(_, delivery)) => delivery.into(),
            Some(Notice::ReadBatch(_, entry)) => entry,
            _ if self.batches.deadline(cx.now) != Some(cx.now) => return None,
            _ => {
                self.end_due_batches(cx);
                return self.read(cx, id, is_whole);
            }
        };
        let (messages, missed) = entry.counts();
        cx.metrics.topic_messages += messages;
        cx.metrics.topic_messages_missed = cx.metrics.topic_messages_missed.saturating_add(missed);
        Some(entry.map_publisher(|from| cx.view.describe(from)))
    }

    pub(crate) fn report_progress(&mut self, cx: &mut Cx<'_>, id: SubscriptionId) {
        self.step(cx, Request::Working(id));
    }

    pub(crate) fn set_attended(&mut self, cx: &mut Cx<'_>, id: SubscriptionId, is_attended: bool) {
        self.step(cx, Request::Attended(id, is_attended));
    }

    pub(crate) fn publish(
        &mut self,
        cx: &mut Cx<'_>,
        topic: &str,
        payload: Bytes,
        overflow: Overflow,
    ) -> Result<u32, ServiceError> {
        if let Some(members) = self.append(cx, topic, &payload, overflow) {
            return Ok(members);
        }
        let topic = self.admit(cx, topic, &payload)?;
        let size = topics::size(topic.as_bytes(), &payload);
        let may_wait = payload.len() <= BatchBuilder::MAX_PAYLOAD;
        self.end_conflicting_batches(cx, Candidate { topic: &topic, size, overflow, may_wait })?;
        if !may_wait {
            return Ok(self.send(cx, topic, payload, None, overflow));
        }
        cx.metrics.published += 1;
        Ok(self.batches.begin((&self.protocol.machine, cx.view.id()), topic, payload, overflow))
    }

    /// Publishes a message by adding it to an open batch, and returns the number of its
    /// subscribers. Returns `None`, without publishing, if no batch can accept it.
    pub(crate) fn append(
        &mut self,
        cx: &mut Cx<'_>,
        topic: &str,
        payload: &[u8],
        overflow: Overflow,
    ) -> Option<u32> {
        check_usable(cx.lifecycle).ok()?;
        let members =
            self.batches.append(&self.protocol.machine, topic.as_bytes(), payload, overflow)?;
        cx.metrics.published += 1;
        Some(members)
    }

    pub(crate) fn is_blocked(&mut self, cx: &Cx<'_>, topic: &str) -> bool {
        let is_open = check_usable(cx.lifecycle).is_ok() && self.machine().has_learned();
        let blocked = Subject::new(topic)
            .ok()
            .filter(|it| is_open && !self.machine().can_publish(it.as_bytes()));
        blocked.map(|topic| self.note_blocked(topic)).is_some()
    }

    fn note_blocked(&mut self, topic: Subject) {
        self.blocked.extend((self.blocked.len() < BLOCKED_TOPICS).then_some(topic));
    }

    pub(crate) fn end_due_batches(&mut self, cx: &mut Cx<'_>) {
        let now = cx.now;
        while let Some(batch) = self.batches.take(now, |it| it.is_due(now)) {
            self.submit(cx, batch);
        }
    }

    /// Closes and sends the batches that satisfy `must_end`. Call this before any step that may
    /// change a member's subscriptions or pause a topic, because open batches were checked against
    /// the old state.
    fn end_batches(&mut self, cx: &mut Cx<'_>, must_end: impl Fn(&OpenBatch) -> bool) {
        while let Some(batch) = self.batches.take(cx.now, &must_end) {
            self.submit(cx, batch);
        }
        self.batches.forget_audience();
    }

    /// Sends the batches that must precede a message, and then checks that flow control allows the
    /// message.
    ///
    /// A batch may be delayed on purpose, to collect more messages (*pacing*). Sending it early is
    /// pointless if the new message is blocked anyway. So if any batch is delayed, flow control is
    /// also checked beforehand.
    fn end_conflicting_batches(
        &mut self,
        cx: &mut Cx<'_>,
        message: Candidate<'_>,
    ) -> Result<(), ServiceError> {
        let Candidate { topic, overflow, .. } = message;
        if self.batches.are_waiting(cx.now) {
            self.check_capacity(topic, overflow)?;
        }
        while let Some(batch) =
            self.batches.take_conflicting(cx.now, &self.protocol.machine, message)
        {
            self.submit(cx, batch);
        }
        self.check_capacity(topic, overflow)
    }

    fn check_capacity(&mut self, topic: &Subject, overflow: Overflow) -> Result<(), ServiceError> {
        if self.machine().admits(topic, overflow) {
            return Ok(());
        } else if !self.machine().has_learned() {
            self.check_tables()?;
        }
        self.note_blocked(topic.clone());
        Err(ServiceError::Blocked)
    }

    /// Passes a publication to the machine, and returns the number of its subscribers.
    fn submit(&mut self, cx: &mut Cx<'_>, publication: Request<SocketPeer>) -> u32 {
        match self.step(cx, publication) {
            Some(Notice::Published { members }) => members,
            _ => unreachable!("it was admitted"),
        }
    }

    pub(crate) fn publish_confirmed(
        &mut self,
        cx: &mut Cx<'_>,
        topic: &str,
        payload: Bytes,
        requirement: &Requirement,
        overflow: Overflow,
    ) -> Result<PublicationId, ServiceError> {
        if requirement.processed {
            return Err(ServiceError::Processed);
        }
        let topic = self.admit(cx, topic, &payload)?;
        let ticket = self.published;
        let pending = self.await_subscribers(cx.lifecycle, &topic, requirement)?;
        let size = topics::size(topic.as_bytes(), &payload);
        let message = Candidate { topic: &topic, size, overflow, may_wait: false };
        self.end_conflicting_batches(cx, message)?;
        self.confirming.start(ticket, pending);
        self.send(cx, topic, payload, Some(ticket), overflow);
        Ok(PublicationId(ticket))
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_>, from: SocketPeer, message: Message) {
        if is_last_acknowledgement(cx.view, from, &message) {
            return;
        }
        if self.is_started || cx.view.serves(from) {
            self.start(cx);
            if let Message::Table { .. } = message {
                self.end_batches(cx, |_| true);
            } else if let Some(pattern) = self.machine().pattern_in(from, &message).cloned() {
                self.end_batches(cx, |it| it.concerns(&pattern));
            }
            if let Message::Ack { .. } = message {
                self.fit_window(cx, from);
            }
            // The node may have joined since the protocol's last step.
            self.unaware.observe(cx.lifecycle, &self.protocol.machine);
            if let Some(doubt) = self.unaware.on_message(from, &message) {
                self.request(cx, doubt);
            }
            if self.refused.contains(&from)
                && let Some(lost) = self.machine().lost_before(from, &message)
            {
                self.refused.remove(&from);
                self.protocol.step(cx, rumormill_contract::Event::Message { from, message: lost });
            }
            self.protocol.step(cx, rumormill_contract::Event::Message { from, message });
            self.drain(cx);
        }
    }

    /// Adapts the send window for a member to the path to that member.
    fn fit_window(&mut self, cx: &mut Cx<'_>, id: SocketPeer) {
        let wanted = cx.transport.paths.flow_window(id) as u64;
        if let Some(request) = self.machine().widening(id, wanted) {
            self.request(cx, request);
        }
    }

    pub(super) fn on_refused(&mut self, cx: &Cx<'_>, from: SocketPeer) {
        self.refused.insert(from);
        self.refused.retain(|id| cx.view.serves(*id));
    }

    /// Drops the state of the members that have left, or are no longer listed. A failed member may return.
    fn forget_departed(&mut self, cx: &mut Cx<'_>) {
        for id in mem::take(&mut self.departed) {
            let is_gone = cx.view.get(id).is_none_or(|it| it.state == MemberState::Left);
            if is_gone && id != cx.view.id() {
                self.unaware.forget(id);
                self.request(cx, Request::Forget(id));
            }
        }
    }

    fn start(&mut self, cx: &mut Cx<'_>) {
        if !mem::replace(&mut self.is_started, true) {
            cx.view.ids().for_each(|id| self.update_member(cx, id));
            self.review(cx);
        }
    }

    fn admit(
        &mut self,
        cx: &mut Cx<'_>,
        topic: &str,
        payload: &Bytes,
    ) -> Result<Subject, ServiceError> {
        let topic = Subject::new(topic)?;
        PayloadTooLong::check(payload, MAX_PAYLOAD as u32)?;
        check_usable(cx.lifecycle)?;
        check_epoch(cx.lifecycle)?;
        check_listed(cx.lifecycle)?;
        if !self.machine().has_learned() {
            check_joined(cx.lifecycle)?;
            self.start(cx);
            self.request(cx, Request::Learn);
        }
        Ok(topic)
    }

    fn check_tables(&self) -> Result<(), ServiceError> {
        self.machine()
            .awaited_table()
            .map_or(Ok(()), |id| Err(ServiceError::UnknownSubscriptions(id.address())))
    }

    fn send(
        &mut self,
        cx: &mut Cx<'_>,
        topic: Subject,
        payload: Bytes,
        ticket: Option<u64>,
        overflow: Overflow,
    ) -> u32 {
        self.batches.use_windows(topics::size(topic.as_bytes(), &payload));
        let request = match overflow {
            Overflow::Drop => Request::PublishOrDrop(Batch::of(topic, payload), ticket),
            _ => Request::Publish { topic, payload, ticket },
        };
        self.published += 1;
        cx.metrics.published += 1;
        self.submit(cx, request)
    }

    fn warn_of_slow_subscribers(&mut self, cx: &mut Cx<'_>) {
        let mut topics = BTreeMap::new();
        for topic in mem::take(&mut self.blocked) {
            let slow = self.machine().slowest_subscribers(&topic);
            topics.extend(slow.into_iter().map(|id| (id, topic.clone())));
        }
        for id in self.bottlenecks.sample(cx.now, &Vec::from_iter(topics.keys().copied())) {
            let member = cx.view.describe(id);
            let topic = topics[&id].as_str().into();
            let warning = Warning::SlowSubscriber { member, topic };
            cx.events.warn_about(cx.now, WarningKey::Subscriber(id), warning);
        }
    }

    fn request(
        &mut self,
        cx: &mut Cx<'_>,
        request: Request<SocketPeer>,
    ) -> Option<Notice<SocketPeer>> {
        self.end_batches(cx, |_| true);
        self.step(cx, request)
    }

    fn step(
        &mut self,
        cx: &mut Cx<'_>,
        request: Request<SocketPeer>,
    ) -> Option<Notice<SocketPeer>> {
        self.protocol.step(cx, rumormill_contract::Event::Request(request));
        self.drain(cx)
    }

    /// Handles the protocol's pending notices. If one of them is the result of the local `Request`
    /// just made, returns that notice.
    fn drain(&mut self, cx: &mut Cx<'_>) -> Option<Notice<SocketPeer>> {
        self.unaware.observe(cx.lifecycle, &self.protocol.machine);
        let mut reply = None;
        while let Some(notice) = self.protocol.host.poll_notice() {
            match notice {
                Notice::Readable(id) => _ = self.readable.insert(id),
                Notice::Acknowledged { ticket, by, has } => {
                    self.on_acknowledgement(cx, ticket, by, has)
                }
                Notice::Overflowed { pattern, is_at_total } => {
                    let warning =
                        Warning::SubscriptionFull { pattern: pattern.as_str().into(), is_at_total };
                    cx.events.warn_about(cx.now, WarningKey::Subscription(pattern), warning);
                }
                _ => reply = Some(notice),
            }
        }
        reply
    }
}

impl Service for TopicsService {
    fn deadline(&self, view: &NodeView) -> Option<Duration> {
        let batch = self.batches.deadline(view.now);
        [batch, self.protocol.host.deadline(), self.confirming.deadline()]
            .into_iter()
            .flatten()
            .min()
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        self.end_due_batches(cx);
        if self.protocol.host.deadline().is_some_and(|at| at <= cx.now) {
            self.end_batches(cx, |_| true);
            self.excuse_slow_links(cx);
            if self.fitness.judge(&self.machine().progress()) {
                self.request(cx, Request::Demote(self.fitness.demoted().into_iter().collect()));
            }
            self.protocol.fire_timers(cx);
            self.drain(cx);
            if cx.lifecycle.machine.leaving.is_flushing() {
                self.review_flush(cx);
            }
        }
        self.expire(cx, cx.now);
    }

    fn on_member(&mut self, cx: &mut Cx<'_>, change: &MemberChange) {
        self.lost.on_member(cx.lifecycle, change);
        self.update_member(cx, change.id);
        if self.is_started && !cx.view.is_live(change.id) {
            self.departed.insert(change.id);
        }
    }

    /// Forgets the members that have left. A failed member is kept: it may only be cut off, and
    /// must then learn what it has missed.
    fn review(&mut self, cx: &mut Cx<'_>) {
        self.forget_departed(cx);
        for doubt in self.lost.review(cx.lifecycle) {
            if self.machine().subscriptions() > 0 {
                self.request(cx, doubt);
            }
        }
        if self.is_started && self.bottlenecks.is_due(cx.now) {
            self.warn_of_slow_subscribers(cx);
        }
    }

    fn flush(&mut self, cx: &mut Cx<'_>) {
        self.request(cx, Request::Flush);
        self.review_flush(cx);
    }

    fn is_flushed(&self, _: LifecycleView<'_>) -> bool {
        self.batches.is_empty() && self.machine().unflushed().is_empty()
    }

    fn is_draining(&self, LifecycleView { view, machine, .. }: LifecycleView<'_>) -> bool {
        machine.leaving.is_flushing() && self.draining.goes_on(view, self.machine())
    }

    fn close(&mut self, cx: &mut Cx<'_>, after_flush: bool) {
        self.end_batches(cx, |_| true);
        let mut subscribers = self.machine().unflushed();
        if cx.lifecycle.may_be_cut_off() {
            let has_failed =
                |id: &_| cx.view.get(*id).is_some_and(|it| it.state == MemberState::Failed);
            subscribers.extend(self.machine().unreached().filter(has_failed));
        }
        for id in subscribers.into_iter().filter(|_| after_flush) {
            self.unflushed.push(cx.view.describe(id));
            cx.events.warn(Warning::UnconfirmedPublications(cx.view.describe(id)));
        }
        self.expire(cx, Duration::MAX);
    }
}

fn send(cx: &mut Cx<'_>, to: &[SocketPeer], mut message: Message) {
    let (class, payload) = match &mut message {
        Message::Publication(it) => (Class::Windowed, mem::take(&mut it.payload)),
        Message::Relayed(it) if it.publisher.is_empty() => {
            (Class::Windowed, mem::take(&mut it.publication.payload))
        }
        // `Windowed` frames bypass the transport's queue limit. That is safe for this node's own
        // publications, which flow control already bounds. Forwarded publications have no such
        // bound here, so send them as `Plain`.
        Message::Relayed(it) => {
            cx.metrics.topic_bytes_relayed += it.publication.payload.len() as u64;
            (Class::Plain, mem::take(&mut it.publication.payload))
        }
        _ => (Class::Plain, Bytes::new()),
    };
    cx.send_bulk(to, class, &Frame::Topics(message), payload);
}
