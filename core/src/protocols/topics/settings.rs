//! The settings of [`topics`](super), and how the application talks to it.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::Ticks;
use crate::protocols::topics::{Batch, Deliveries};
use crate::subject::{Pattern, Subject};
use crate::unstable::fanout::{FANOUT, Zone};

/// The longest payload, in bytes.
pub const MAX_PAYLOAD: usize = 1 << 20;

/// The most subscriptions of one node.
pub const MAX_SUBSCRIPTIONS: usize = 1 << 14;

/// The most bytes of their patterns, so that a table is one message.
pub const MAX_PATTERNS: usize = 1 << 20;

/// The settings of a node. A message counts with its topic, its payload and 128 bytes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Settings {
    /// How often a member is asked for what it has not acknowledged.
    pub period: Ticks,
    /// For how many periods a silent member, or a subscription that is not read, holds up a topic.
    pub patience: u8,
    /// The unacknowledged bytes at which a member is sent no more. At most 512 KiB.
    pub window: u64,
    /// The unread bytes at which a subscription pauses its publishers. Above 0.
    pub backlog: u64,
    /// The unread bytes at which it drops messages. At least the backlog.
    pub capacity: u64,
    /// The children of a relay. Up to its square, subscribers in one zone get direct copies.
    #[doc(hidden)]
    #[serde(default = "fanout")]
    pub fanout: usize,
    /// The bytes beyond its window by which a member may fall behind the other subscribers.
    #[serde(default)]
    pub allowance: u64,
}

/// The default allowance. Our choice: a stream of 1.5 MB a second outlasts the default stall timeout.
pub(crate) const ALLOWANCE: u64 = 8 << 20;

fn fanout() -> usize {
    FANOUT
}

impl Settings {
    /// The defaults for this period. Our choices: a subscription holds the windows of 60 publishers.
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
        }
    }
}

/// What happens when a subscriber is slower than a publisher. Each of the two can choose.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Overflow {
    /// The publisher waits.
    #[default]
    Wait,
    /// The subscriber gets [`Delivery::Missed`]. A publication skips the members that have used up their
    /// allowance. A subscription drops its oldest messages, and keeps the latest 1 MiB.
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
#[non_exhaustive]
pub enum Request<P> {
    /// Adds a subscription. [`Notice::Subscribed`] follows at once.
    Subscribe(Pattern),
    /// Ends a subscription, and drops its queue.
    Unsubscribe(SubscriptionId),
    /// Takes the next delivery from a queue. If there is one, [`Notice::Read`] follows at once.
    Read(SubscriptionId),
    /// The application is still working on what it has read, which counts as reading.
    Working(SubscriptionId),
    /// Asks for the tables that are not known, which the first publication needs.
    Learn,
    /// Sends a message. [`Notice::Published`] follows at once.
    Publish {
        /// Its topic.
        topic: Subject,
        /// Its content.
        payload: Bytes,
        /// Asks for [`Notice::Acknowledged`].
        ticket: Option<u64>,
    },
    /// Asks for the outstanding acknowledgements now, and sends directly what relays are late with.
    Flush,
    /// The transport is still delivering earlier messages to this member, so it is not silent.
    Progress(P),
    /// Drops all that is known of a former member.
    Forget(P),
    /// A member reads batches and routes, and is in this zone.
    #[doc(hidden)]
    Relays(P, Zone),
    /// As `Publish`, for several messages that the driver has admitted. If a window has filled since, or a
    /// pause has begun, they join the backlog.
    #[doc(hidden)]
    PublishBatch(Batch),
    /// As `Read`, for all that is left of the next batch.
    #[doc(hidden)]
    ReadBatch(SubscriptionId),
    /// A member takes no larger window than this.
    #[doc(hidden)]
    Window(P, u64),
    /// As `PublishBatch` with a ticket, and with [`Overflow::Drop`].
    #[doc(hidden)]
    PublishOrDrop(Batch, Option<u64>),
    /// As `Subscribe`, with [`Overflow::Drop`].
    #[doc(hidden)]
    SubscribeToLatest(Pattern),
    /// A member that reads batches also reads those of several topics.
    #[doc(hidden)]
    Multiplexes(P),
}

/// What the application learns.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Notice<P> {
    /// There is no room for the request.
    Refused,
    /// A subscription was added.
    Subscribed(SubscriptionId),
    /// The queue of this subscription is no longer empty.
    Readable(SubscriptionId),
    /// The next delivery of this subscription.
    Read(SubscriptionId, Delivery<P>),
    /// A message was accepted.
    Published {
        /// How many members subscribe to it.
        members: u32,
    },
    /// What has become of a publication at one member.
    Acknowledged {
        /// The publication.
        ticket: u64,
        /// The member.
        by: P,
        /// Whether it has certainly queued it in each matching subscription, and in at least one.
        has: bool,
    },
    /// The next deliveries of this subscription.
    #[doc(hidden)]
    ReadBatch(SubscriptionId, Deliveries<P>),
}

/// What a subscription yields.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Delivery<P> {
    /// A message.
    #[non_exhaustive]
    Message {
        /// Its publisher.
        from: P,
        /// Its topic.
        topic: Subject,
        /// Its content.
        payload: Bytes,
    },
    /// Messages that will not be delivered. They would have come at this place in their topic.
    #[non_exhaustive]
    Missed {
        /// Their publisher.
        from: P,
        /// Their topic. It is unknown beyond 1,024 topics in one gap, for what exceeds a memory limit,
        /// and after one of the two nodes has dropped the other from its member list.
        /// They may then be those of another subscription.
        topic: Option<Subject>,
        /// Their number; 0 if that is unknown, too.
        count: u64,
        /// Whether they arrived, and were dropped because the subscription was not read.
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
