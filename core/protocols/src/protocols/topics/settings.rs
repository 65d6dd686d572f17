//! The settings, requests and notices of [`topics`](super).

use alloc::vec::Vec;

use bytes::Bytes;
use rumormill_contract::Ticks;
use rumormill_contract::subject::{Pattern, Subject};
use serde::{Deserialize, Serialize};

use crate::protocols::fanout::{FANOUT, Rank, Zone};
use crate::protocols::topics::{Batch, Deliveries};

/// The longest payload, in bytes.
pub const MAX_PAYLOAD: usize = 1 << 20;

/// The maximum number of subscriptions per node.
pub const MAX_SUBSCRIPTIONS: usize = 1 << 14;

/// The maximum total size of one node's patterns, in bytes, so that its table fits one message.
pub const MAX_PATTERNS: usize = 1 << 20;

/// The settings of a node. For the byte limits, a message counts as its topic, its payload and 128
/// bytes of overhead.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The interval between requests for outstanding acknowledgements.
    pub period: Ticks,
    /// The number of periods for which publishers wait for a silent member, or for a subscription
    /// that is not being read.
    pub patience: u8,
    /// The send window: the limit on unacknowledged bytes per member. At most 512 KiB. An
    /// `Endpoint` widens the window of a member with a long path.
    pub window: u64,
    /// The unread bytes at which a subscription pauses its publishers. Above 0.
    pub backlog: u64,
    /// The unread bytes at which a subscription drops messages. At least `backlog`.
    pub capacity: u64,
    /// The number of children per relay. Up to `fanout²` subscribers in one zone get direct copies.
    #[serde(default = "fanout")]
    pub fanout: usize,
    /// How many bytes a publisher may queue for one lagging member after that member's send window has
    /// filled, or its reader has asked for a pause. A subscription may fall behind the other
    /// subscriptions of its node by the same amount.
    #[serde(default)]
    pub allowance: u64,
    /// The limit on the unread bytes of all subscriptions. A payload counts only once.
    #[serde(default = "total")]
    pub total: u64,
}

/// The default for `Settings::allowance`. At 1.5 MB/s, filling it takes longer than the timeout for
/// a silent member. Up to that rate, a silent member therefore never blocks the publisher.
pub const ALLOWANCE: u64 = 8 << 20;

/// The default for `Settings::total`.
pub const TOTAL: u64 = 128 << 20;

fn total() -> u64 {
    TOTAL
}

fn fanout() -> usize {
    FANOUT
}

impl Settings {
    /// Returns the default settings for this period. A subscription's queue can hold a full send
    /// window from each of about 60 publishers.
    #[must_use]
    pub fn every(period: Ticks) -> Self {
        Self {
            period,
            patience: 10,
            window: 512 << 10,
            backlog: 1 << 20,
            capacity: 32 << 20,
            fanout: FANOUT,
            allowance: ALLOWANCE,
            total: TOTAL,
        }
    }
}

/// What happens when a subscriber is slower than a publisher. Both the publisher and the subscriber
/// can choose.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Overflow {
    /// The publisher waits.
    #[default]
    Wait,
    /// Messages are dropped, and the subscriber gets [`Delivery::Missed`].
    ///
    /// If the publisher chooses this, its publication skips the members that are more than
    /// `Settings::allowance` bytes behind. If the subscriber chooses it, the subscription drops its
    /// oldest messages, and keeps the latest 1 MiB.
    Drop,
}

/// Identifies a subscription among those of its node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct SubscriptionId(pub(super) u64);

/// The only timer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Period;

/// What the application or the driver asks for.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request<P> {
    /// Adds a subscription. [`Notice::Subscribed`] follows at once.
    Subscribe(Pattern),
    /// Ends a subscription, and drops its queue.
    Unsubscribe(SubscriptionId),
    /// Takes the next delivery from a queue. If there is one, [`Notice::Read`] follows at once.
    Read(SubscriptionId),
    /// Signals that the application is still processing messages that it has read, so that
    /// publishers keep waiting for this subscription.
    Working(SubscriptionId),
    /// Requests the members' subscription tables that this node lacks. Required before the first
    /// publication.
    Learn,
    /// Sends a message. [`Notice::Published`] follows at once.
    Publish {
        /// The message's topic.
        topic: Subject,
        /// The message's content.
        payload: Bytes,
        /// An identifier of the caller's choice. If it is set, a [`Notice::Acknowledged`] with this
        /// ticket reports the result at each subscriber.
        ticket: Option<u64>,
    },
    /// Requests all outstanding acknowledgements now. Batches that relays have not delivered in
    /// time are sent directly.
    Flush,
    /// The transport is still delivering earlier messages to or from this member, so it is not
    /// silent.
    Progress(P),
    /// Drops all that is known of a former member.
    Forget(P),
    /// Records that a member supports batches and relaying, and is in this zone.
    Relays(P, Zone),
    /// Like `Publish`, but for a batch of messages that the driver has already accepted from the
    /// application. A send window may have filled in the meantime, or a subscriber may have paused.
    /// In that case, the batch is queued instead of refused.
    PublishBatch(Batch),
    /// Like `Read`, but takes all remaining messages of the next batch.
    ReadBatch(SubscriptionId),
    /// Limits the send window for a member to this many bytes.
    Window(P, u64),
    /// As `PublishBatch` with a ticket, and with [`Overflow::Drop`].
    PublishOrDrop(Batch, Option<u64>),
    /// As `Subscribe`, with [`Overflow::Drop`].
    SubscribeToLatest(Pattern),
    /// Lets a member get batches that contain several topics. The node requests this together with
    /// `Relays`; only stored traces of the suites tell the two apart.
    Multiplexes(P),
    /// Sets whether the reader of a subscription is reachable. An unattended subscription still
    /// queues messages, but has no part in confirming them.
    Attended(SubscriptionId, bool),
    /// Sends the publications that wait for slow readers, because this node is about to stop.
    IgnorePauses,
    /// Sets the ranks of the members that a publisher avoids as relays.
    Demote(Vec<(P, Rank)>),
    /// Extends the send window for a member by this many bytes, in place of any earlier extension.
    Widen(P, u64),
    /// Records that this node has met a member while it was joining, and so before any of its
    /// subscriptions began.
    MetOnJoining(P),
    /// Reports a gap of unknown size from a member to the subscriptions whose ids exceed `after`, up to `until`.
    Doubt {
        /// The publisher whose messages may be missing.
        member: P,
        /// The id of the last subscription that is not affected.
        after: u64,
        /// The id of the last subscription that is affected.
        until: u64,
    },
}

/// What the application learns.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Notice<P> {
    /// The request was rejected for lack of capacity.
    Refused,
    /// A subscription was added.
    Subscribed(SubscriptionId),
    /// The queue of this subscription is no longer empty.
    Readable(SubscriptionId),
    /// The next delivery of this subscription.
    Read(SubscriptionId, Delivery<P>),
    /// A message was accepted.
    Published {
        /// How many members subscribe to the message's topic.
        members: u32,
    },
    /// What has become of a publication at one member.
    Acknowledged {
        /// The publication.
        ticket: u64,
        /// The member.
        by: P,
        /// Whether the member certainly queued the publication: at least one subscription matched,
        /// and none dropped it.
        has: bool,
    },
    /// The next deliveries of this subscription.
    ReadBatch(SubscriptionId, Deliveries<P>),
    /// A subscription with [`Overflow::Wait`] has begun to drop messages.
    Overflowed {
        /// The subscription's pattern.
        pattern: Pattern,
        /// Whether the node's subscriptions are close to `Settings::total`.
        is_at_total: bool,
    },
}

/// What a subscription yields.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Delivery<P> {
    /// A message.
    #[non_exhaustive]
    Message {
        /// The publisher.
        from: P,
        /// The message's topic.
        topic: Subject,
        /// The message's content.
        payload: Bytes,
    },
    /// A gap: messages that will not be delivered. The gap takes their position in the topic's
    /// order.
    #[non_exhaustive]
    Missed {
        /// The publisher of the missed messages.
        from: P,
        /// The topic of the missed messages. If it is `None`, the messages may have been for
        /// another subscription.
        ///
        /// The topic is unknown in these cases:
        ///
        /// - Messages of more than 1,024 topics were missed at once.
        /// - The messages exceeded a memory limit.
        /// - Either node had dropped the other from its member list.
        /// - The publisher had published before it learned of the subscription, which is older than
        ///   the first contact of the two nodes. The subscription may then have missed nothing.
        /// - The member has learned of the subscription late, or has gone during an outage of this
        ///   node. It may never have published.
        topic: Option<Subject>,
        /// The number of missed messages, or 0 if it is unknown.
        count: u64,
        /// Whether the messages arrived, but were dropped because the subscription was not read.
        lagged: bool,
    },
}

impl<P> Delivery<P> {
    pub(super) fn missed(from: P, topic: Option<Subject>, count: u64) -> Self {
        Self::Missed { from, topic: topic.as_ref().map(Subject::detached), count, lagged: false }
    }

    pub(super) fn from(&self) -> P
    where
        P: Copy,
    {
        let (Self::Message { from, .. } | Self::Missed { from, .. }) = self;
        *from
    }

    pub(super) fn topic(&self) -> Option<&Subject> {
        match self {
            Self::Message { topic, .. } => Some(topic),
            Self::Missed { topic, .. } => topic.as_ref(),
        }
    }

    /// Converts the publisher.
    pub fn map<Q>(self, convert: impl FnOnce(P) -> Q) -> Delivery<Q> {
        match self {
            Self::Message { from, topic, payload } => {
                Delivery::Message { from: convert(from), topic, payload }
            }
            Self::Missed { from, topic, count, lagged } => {
                Delivery::Missed { from: convert(from), topic, count, lagged }
            }
        }
    }
}
