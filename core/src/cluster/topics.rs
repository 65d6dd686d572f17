//! The topics of an [`Endpoint`]: subscriptions and publications.
//!
//! The node runs [`protocols::topics`](crate::protocols::topics) with itself as one of the members.
//!
//! ```
//! use std::time::Duration;
//! use rumormill_core::cluster::topics::Delivery;
//! use rumormill_core::cluster::{Config, Endpoint};
//! use rumormill_core::{Epoch, SocketPeer};
//!
//! let (id, now) = (SocketPeer::new("192.0.2.1:7101".parse()?, Epoch(1)), Duration::ZERO);
//! let mut config = Config::default();
//! config.expected_size = Some(1);
//! let mut node = Endpoint::builder().config(config).start(id, &[1; 32], now)?;
//! let orders = node.subscribe(now, "orders.*")?;
//! assert!(node.is_established(orders));
//!
//! assert_eq!(node.publish(now, "orders.eu", "two pizzas")?, 1);
//! assert_eq!(node.poll_readable(), Some(orders));
//! let delivery = node.poll_subscription(now, orders);
//! assert!(matches!(delivery, Some(Delivery::Message { topic, .. }) if topic == "orders.eu"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod publishing;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

pub use publishing::PublicationId;

use super::countdown::Countdown;
use super::hosting::{Host, Hosted, Parts};
use super::{Capability, Config, Endpoint, Member, MemberState, Recipients, ServiceError};
use crate::protocols::topics::{self, Message, Notice, Request, Topics};
pub use crate::protocols::topics::{MAX_PATTERNS, MAX_SUBSCRIPTIONS, SubscriptionId};
use crate::subject::Pattern;
use crate::transport::frame::Frame;
use crate::{Change, Event, SocketPeer};

/// What a subscription yields: a message, or a gap.
pub type Delivery = topics::Delivery<Member>;

type Machine = Topics<SocketPeer>;

pub(super) struct Messaging {
    machine: Machine,
    host: Host<Machine>,
    /// Whether the machine follows the member list. It does from its first use on.
    is_started: bool,
    readable: BTreeSet<SubscriptionId>,
    /// The confirmed publications, and when the earliest of them ends; possibly earlier.
    confirming: BTreeMap<u64, Countdown>,
    next_outcome: Option<Duration>,
}

impl Messaging {
    pub(super) fn new(config: &Config) -> Self {
        let (machine, host) = (Topics::new(config.topics()), Host::new(0));
        let (readable, confirming) = Default::default();
        Self { machine, host, is_started: false, readable, confirming, next_outcome: None }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.host.deadline().into_iter().chain(self.next_outcome).min()
    }

    pub(super) fn subscriptions(&self) -> usize {
        self.machine.subscriptions()
    }
}

impl Hosted for Machine {
    fn parts(node: &mut Endpoint) -> Parts<'_, Self> {
        let Messaging { machine, host, .. } = &mut node.services.topics;
        (&node.view.node.neighborhood, &mut node.transport, machine, host)
    }

    fn frame(message: Message) -> Frame {
        Frame::Topics(message)
    }

    fn on_notice(node: &mut Endpoint, notice: Self::Notice) -> Option<Self::Notice> {
        match notice {
            Notice::Readable(id) => _ = node.services.topics.readable.insert(id),
            Notice::Acknowledged { ticket, by, has } => node.on_publication_ack(ticket, by, has),
            reply => return Some(reply),
        }
        None
    }
}

impl Endpoint {
    /// Subscribes to the topics that match a [pattern](crate::subject). This includes the messages
    /// of this node. A member sends them from the moment at which it learns of the subscription; see
    /// [`is_established`](Self::is_established).
    ///
    /// # Errors
    /// If the pattern is invalid, the node has too many subscriptions, or has no member list.
    pub fn subscribe(
        &mut self,
        now: Duration,
        pattern: &str,
    ) -> Result<SubscriptionId, ServiceError> {
        let pattern = Pattern::new(pattern)?;
        self.admit_service(now)?;
        self.start_topics();
        match self.request_topics(Request::Subscribe(pattern)) {
            Some(Notice::Subscribed(id)) => Ok(id),
            _ if self.services.topics.subscriptions() == MAX_SUBSCRIPTIONS => {
                Err(ServiceError::TooMany { what: "subscriptions", limit: MAX_SUBSCRIPTIONS })
            }
            _ => Err(ServiceError::TooMany {
                what: "bytes of subscribed patterns",
                limit: MAX_PATTERNS,
            }),
        }
    }

    /// Ends a subscription, and drops what it has not yielded.
    pub fn unsubscribe(&mut self, now: Duration, id: SubscriptionId) {
        self.view.advance(now);
        self.request_topics(Request::Unsubscribe(id));
        self.services.topics.readable.remove(&id);
    }

    /// Whether the node has joined, and each live member has acknowledged a subscription or has been
    /// silent for the stall timeout.
    ///
    /// From the first moment at which this holds, the subscription gets every message that is published,
    /// or its report as missed. The exception is a member that [does not know](Self::unaware_of) it,
    /// until it does.
    #[must_use]
    pub fn is_established(&self, id: SubscriptionId) -> bool {
        !self.standing().is_unjoined() && self.services.topics.machine.is_established(id)
    }

    /// The live and the failed members that have topics, and have not acknowledged a subscription.
    #[must_use]
    pub fn unaware_of(&self, id: SubscriptionId) -> Vec<Member> {
        let machine = &self.services.topics.machine;
        let is_unaware =
            |it: &&Member| !machine.is_known_to(id, it.id) && !it.lacks(Capability::Topics);
        Recipients::all().among(&self.members()).filter(is_unaware).cloned().collect()
    }

    /// A subscription whose queue was empty, and no longer is.
    pub fn poll_readable(&mut self) -> Option<SubscriptionId> {
        self.services.topics.readable.pop_first()
    }

    /// The next message or gap of a subscription. If it [was behind](Self::is_behind), the node may
    /// have something to transmit afterwards.
    pub fn poll_subscription(&mut self, now: Duration, id: SubscriptionId) -> Option<Delivery> {
        self.view.advance(now);
        let Notice::Read(_, delivery) = self.request_topics(Request::Read(id))? else {
            return None;
        };
        let metrics = &mut self.metrics;
        match delivery {
            topics::Delivery::Message { .. } => metrics.topic_messages += 1,
            topics::Delivery::Missed { count, .. } => {
                metrics.topic_messages_missed = metrics.topic_messages_missed.saturating_add(count);
            }
        }
        Some(delivery.map(|from| self.view.describe(from)))
    }

    /// Reports that the application is still working on what a subscription has yielded. Like reading,
    /// this makes its publishers wait for another stall timeout.
    pub fn report_subscription_progress(&mut self, id: SubscriptionId) {
        self.request_topics(Request::Working(id));
    }

    /// Whether a subscription makes its publishers wait. It does from 1 MiB of unread messages on,
    /// until half of that is left, or nothing was read for the stall timeout.
    #[must_use]
    pub fn is_behind(&self, id: SubscriptionId) -> bool {
        self.services.topics.machine.is_congested(id)
    }

    fn request_topics(&mut self, request: Request<SocketPeer>) -> Option<Notice<SocketPeer>> {
        self.step::<Machine>(Event::Request(request))
    }

    fn start_topics(&mut self) {
        if !mem::replace(&mut self.services.topics.is_started, true) {
            self.review_links();
            self.report_lacking(Vec::from_iter(self.view.ids()), Capability::Topics);
        }
    }

    pub(super) fn on_topics_message(&mut self, from: SocketPeer, message: Message) {
        if self.services.topics.is_started || self.serves(from) {
            self.start_topics();
            self.step::<Machine>(Event::Message { from, message });
        }
    }

    /// On a slow link, an acknowledgement request waits behind the publications.
    pub(super) fn handle_topic_timeouts(&mut self) {
        if self.services.topics.host.deadline().is_some_and(|at| at <= self.view.now) {
            let lagging = self.services.topics.machine.lagging();
            for peer in
                Vec::from_iter(lagging.filter(|peer| self.transport.paths.is_draining(*peer)))
            {
                self.request_topics(Request::Progress(peer));
            }
            self.fire_timers::<Machine>();
        }
        self.end_publications(self.view.now);
    }

    pub(super) fn update_link(&mut self, id: SocketPeer) {
        if self.services.topics.is_started {
            let is_up = self.view.is_live(id) && !self.view.lacks(id, Capability::Topics);
            let change = if is_up { Change::Up } else { Change::Down };
            self.announce_change::<Machine>(change(id));
        }
    }

    /// A failed member may only be cut off, so it still learns what it has missed.
    pub(super) fn review_links(&mut self) {
        if !self.services.topics.is_started {
            return;
        }
        let is_gone = |id: &_| self.view.get(*id).is_none_or(|it| it.state == MemberState::Left);
        let gone = self.services.topics.machine.members().filter(is_gone);
        for id in Vec::from_iter(gone.filter(|id| *id != self.id())) {
            self.request_topics(Request::Forget(id));
        }
        Vec::from_iter(self.view.ids()).into_iter().for_each(|id| self.update_link(id));
    }
}
