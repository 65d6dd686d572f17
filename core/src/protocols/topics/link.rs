//! What a node knows of one member, as its publisher and as its subscriber.

use alloc::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::protocols::topics::outbox::Outbox;
use crate::protocols::topics::{Message, SubscriptionId};
use crate::subject::Pattern;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Link {
    pub(super) is_up: bool,
    /// The periods for which an acknowledgement is overdue.
    pub(super) silence: u8,
    /// Whether nothing waits for the member, and it is sent no publications.
    pub(super) is_stalled: bool,
    /// The version of this node's table that it has.
    pub(super) confirmed: u64,
    /// Whether it knew a subscription of this node, and one of the two has forgotten the other since.
    pub(super) was_forgotten: bool,

    /// The copy of its table, the version of that, and the latest version that it has mentioned.
    pub(super) table: BTreeMap<SubscriptionId, Pattern>,
    pub(super) known: u64,
    announced: Option<u64>,
    /// Its subscriptions that have asked for a pause, each with the periods that are left of it.
    pub(super) paused: BTreeMap<SubscriptionId, u8>,
    pub(super) outbox: Outbox,
    /// The latest publication of this node that has matched its table.
    pub(super) published: u64,

    /// The number of its next publication. Those from `intact` on were all queued.
    pub(super) received: u64,
    intact: u64,
    /// Whether it was asked for the current gap.
    pub(super) is_repairing: bool,
}

impl Link {
    /// `first` must not be less than the numbers of an earlier link to the same member.
    pub(super) fn new(first: u64, was_forgotten: bool) -> Self {
        Self { was_forgotten, outbox: Outbox::at(first), ..Self::default() }
    }

    pub(super) fn hear(&mut self, version: u64) {
        self.announced = self.announced.max(Some(version));
    }

    pub(super) fn is_current(&self) -> bool {
        self.announced == Some(self.known)
    }

    pub(super) fn receive(&mut self, count: u64, is_queued: bool) {
        (self.received, self.is_repairing) = (self.received.saturating_add(count), false);
        if !is_queued {
            self.intact = self.received;
        }
    }

    pub(super) fn count_period(&mut self, is_awaited: bool, patience: u8) {
        self.is_stalled |= is_awaited && self.silence >= patience;
        self.silence = if is_awaited && !self.is_stalled { self.silence + 1 } else { 0 };
        self.paused.retain(|_, left| left.checked_sub(1).inspect(|it| *left = *it).is_some());
    }

    /// `version` is that of this node's table.
    pub(super) fn ask(&self, version: u64) -> Message {
        Message::Ask { version, known: self.known, sent: self.outbox.next() }
    }

    pub(super) fn ack(&self, version: u64) -> Message {
        Message::Ack { version, known: self.known, intact: self.intact, received: self.received }
    }
}
