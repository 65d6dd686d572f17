//! The requests and responses of publish/subscribe.

use rumormill_tokio::cluster::topics;
use serde::{Deserialize, Serialize};

use super::confirmation::Proof;
use super::data::Data;
use super::freshness::Staleness;
use super::request::Payload;
use super::selection::Named;

/// Publishes messages, in this order.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Publish {
    pub topic: String,
    /// The messages. A message with a delivery requirement is confirmed before the next is sent.
    pub messages: Vec<Payload>,
    /// If set, a subscriber that lags too far misses messages. Otherwise the publisher
    /// waits for that subscriber.
    #[serde(default)]
    pub skip_lagging: bool,
}

/// The response to [`Publish`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Published {
    /// The number of messages.
    pub messages: usize,
    /// The number of subscribing members when the last message was published.
    pub subscribers: u32,
    /// The number of messages that were dropped, because no member subscribed.
    pub dropped: usize,
    /// One outcome for each message that had a delivery requirement. If the topic had no
    /// subscriber, the outcome is `missed`, with 0 of 0 members.
    pub confirmations: Vec<Proof>,
    /// Set if the node's member list is stale. The messages may then have missed some
    /// subscribers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale: Option<Staleness>,
}

/// Subscribes until the client disconnects.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Subscribe {
    pub pattern: String,
    /// What happens when this client reads too slowly. If set, the node drops the oldest unread
    /// messages. Otherwise the publishers wait.
    #[serde(default)]
    pub drop_oldest: bool,
}

/// A line of the response to [`Subscribe`].
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum Delivery {
    /// The first line: the subscription is established.
    Subscribed {
        /// The members that have not acknowledged the subscription.
        unaware: Vec<Named>,
        /// Set if the node's member list is stale. `unaware` may then be incomplete.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        stale: Option<Staleness>,
    },
    Message {
        topic: String,
        #[serde(flatten)]
        from: Named,
        #[serde(flatten)]
        payload: Data,
    },
    Missed {
        /// The topic of the missed messages, if it is known.
        topic: Option<String>,
        #[serde(flatten)]
        from: Named,
        /// The number of missed messages, or 0 if it is unknown.
        count: u64,
        cause: Loss,
    },
    /// The last line: the node has shut down.
    End,
}

/// Why messages are missing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Loss {
    /// The messages never reached the node.
    Lost,
    /// The node dropped the messages because the client did not read them in time.
    Unread,
}

impl Published {
    /// Adds the result of a later batch.
    pub fn extend(&mut self, later: Self) {
        self.messages += later.messages;
        self.subscribers = later.subscribers;
        self.dropped += later.dropped;
        self.stale = later.stale.or(self.stale.take());
        self.confirmations.extend(later.confirmations);
    }
}

impl Delivery {
    pub fn of(delivery: topics::Delivery) -> Option<Self> {
        Some(match delivery {
            topics::Delivery::Message { from, topic, payload, .. } => {
                Self::Message { topic: topic.into(), from: (&from).into(), payload: Data(payload) }
            }
            topics::Delivery::Missed { from, topic, count, lagged, .. } => {
                let cause = if lagged { Loss::Unread } else { Loss::Lost };
                Self::Missed { topic: topic.map(Into::into), from: (&from).into(), count, cause }
            }
            _ => return None,
        })
    }
}

/// Describes missed messages in a sentence.
pub fn describe_gap(topic: Option<&str>, from: &Named, count: u64, cause: Loss) -> String {
    let messages = match count {
        0 => "an unknown number of messages".into(),
        1 => "1 message".into(),
        count => format!("{count} messages"),
    };
    let topic =
        topic.map_or_else(|| "an unknown topic".into(), rumormill_contract::util::text::printable);
    let cause = if cause == Loss::Unread { ", because the subscription was not read" } else { "" };
    format!("missed {messages} of {from} on {topic}{cause}")
}
