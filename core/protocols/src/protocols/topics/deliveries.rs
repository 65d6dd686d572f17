//! The entries in the queue of a subscription.

use serde::{Deserialize, Serialize};

use crate::protocols::topics::batch::{Records, take_first};
use crate::protocols::topics::{Delivery, size_of_gap};

/// A queue entry: either a batch of `count` messages, or one report of missed messages.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Deliveries<P> {
    pub(super) count: u64,
    /// The entry's content. For a batch, `payload` holds all messages in encoded form, and `topic`
    /// is the first message's topic.
    pub(super) all: Delivery<P>,
}

impl<P> Deliveries<P> {
    pub(super) fn size(&self) -> u64 {
        match &self.all {
            Delivery::Message { topic, payload, .. } => {
                Records::new(topic, self.count, payload).size()
            }
            Delivery::Missed { topic, .. } => size_of_gap(topic.as_ref()),
        }
    }

    /// How many messages this entry delivers, and how many it reports as missed. A gap of unknown
    /// size counts as one message.
    pub fn counts(&self) -> (u64, u64) {
        match self.all {
            Delivery::Message { .. } => (self.count, 0),
            Delivery::Missed { count, .. } => (0, count.max(1)),
        }
    }

    /// Replaces the publisher, for example an identity by its member.
    pub fn map_publisher<Q>(self, convert: impl FnOnce(P) -> Q) -> Deliveries<Q> {
        Deliveries { count: self.count, all: self.all.map(convert) }
    }
}

impl<P: Clone> Deliveries<P> {
    /// Splits off the first message of a batch. Returns `None` if only one delivery is left.
    #[inline]
    pub(super) fn split_first(&mut self) -> Option<Delivery<P>> {
        match &mut self.all {
            Delivery::Message { from, topic, payload } if self.count > 1 => {
                let (topic, payload) = take_first(topic, payload)?;
                self.count -= 1;
                Some(Delivery::Message { from: from.clone(), topic, payload })
            }
            _ => None,
        }
    }

    /// Removes and returns the first delivery of the entry in `rest`. Taking the last delivery sets
    /// `rest` to `None`.
    #[inline]
    pub fn pop(rest: &mut Option<Self>) -> Option<Delivery<P>> {
        rest.as_mut()?.split_first().or_else(|| Some(rest.take()?.all))
    }
}

impl<P> From<Delivery<P>> for Deliveries<P> {
    fn from(delivery: Delivery<P>) -> Self {
        Self { count: 1, all: delivery }
    }
}
