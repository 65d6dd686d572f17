//! What a node knows of one member, as its publisher and as its subscriber.

use alloc::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::protocols::topics::early::Early;
use crate::protocols::topics::hops::{Bypass, Detour};
use crate::protocols::topics::outbox::Outbox;
use crate::protocols::topics::{Batch, Message, SubscriptionId};
use crate::subject::Pattern;
use crate::unstable::fanout::Zone;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Link {
    pub(super) is_up: bool,
    /// Its zone, if it reads batches and routes.
    pub(super) zone: Option<Zone>,
    /// Whether such a batch may have several topics.
    pub(super) multiplexes: bool,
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
    /// The numbers in the outbox that reach it through a relay.
    pub(super) detours: BTreeMap<u64, Detour>,
    pub(super) bypass: Bypass,
    /// The periods before its outbox may be resent again.
    pub(super) resending: u8,

    /// The number of its next publication. Those from `intact` on were all queued.
    pub(super) received: u64,
    intact: u64,
    pub(super) early: Early,
    /// Whether it was asked for the current gap.
    pub(super) is_repairing: bool,
}

impl Link {
    /// `first` must not be less than the numbers of an earlier link to the same member. If this node has
    /// forgotten one, it had `received` that far, and must not take a resent publication for a new one.
    pub(super) fn new(first: u64, received: Option<u64>) -> Self {
        let (was_forgotten, received) = (received.is_some(), received.unwrap_or(0));
        Self {
            was_forgotten,
            received,
            intact: received,
            outbox: Outbox::at(first),
            ..Self::default()
        }
    }

    pub(super) fn hear(&mut self, version: u64) {
        self.announced = self.announced.max(Some(version));
    }

    pub(super) fn is_current(&self) -> bool {
        self.announced == Some(self.known)
    }

    pub(super) fn has_paused(&self, topic: &[u8]) -> bool {
        self.paused.keys().filter_map(|id| self.table.get(id)).any(|it| it.matches_bytes(topic))
    }

    pub(super) fn has_paused_any(&self, batch: &Batch) -> bool {
        !self.paused.is_empty() && batch.records().runs().any(|run| self.has_paused(run.topic))
    }

    pub(super) fn has_paused_all(&self, batch: &Batch) -> bool {
        batch.records().runs().all(|run| self.has_paused(run.topic))
    }

    pub(super) fn receive(&mut self, count: u64, is_queued: bool) {
        (self.received, self.is_repairing) = (self.received.saturating_add(count), false);
        if !is_queued {
            self.intact = self.received;
        }
    }

    /// No payload is kept for a member that may never answer.
    pub(super) fn stall(&mut self) {
        self.is_stalled = true;
        self.outbox.drop_payloads();
        self.detours.clear();
    }

    pub(super) fn go_down(&mut self) {
        (self.is_up, self.early) = (false, Early::default());
        self.stall();
    }

    /// Whether a request for an acknowledgement is unanswered after a whole period.
    pub(super) fn is_silent(&self) -> bool {
        self.is_stalled || self.silence > 1
    }

    /// The transport is still delivering, perhaps what was resent.
    pub(super) fn on_progress(&mut self) {
        self.silence = 0;
        self.resending = if self.resending > 0 { 2 } else { 0 };
    }

    pub(super) fn count_period(&mut self, is_awaited: bool, patience: u8) {
        if is_awaited && self.silence >= patience {
            self.stall();
        }
        self.bypass.count_period();
        self.resending = self.resending.saturating_sub(1);
        self.silence = if is_awaited && !self.is_stalled { self.silence + 1 } else { 0 };
        self.paused.retain(|_, left| left.checked_sub(1).inspect(|it| *left = *it).is_some());
    }

    /// `version` is that of this node's table.
    pub(super) fn ask(&self, version: u64) -> Message {
        let sent = self.detours.keys().next().copied().unwrap_or(self.outbox.next());
        Message::Ask { version, known: self.known, sent }
    }

    pub(super) fn ack(&self, version: u64) -> Message {
        Message::Ack { version, known: self.known, intact: self.intact, received: self.received }
    }
}
