//! The publish/subscribe state that this node keeps for one member, covering both directions.
//!
//! A *table* is a node's list of subscriptions, and its *version* counts the changes. A node
//! *forgets* a former member by dropping this state. Times are counted in periods of the protocol's
//! timer.

use alloc::collections::BTreeMap;

use rumormill_contract::subject::Pattern;
use serde::{Deserialize, Serialize};

use crate::protocols::fanout::Zone;
use crate::protocols::topics::early::Early;
use crate::protocols::topics::hops::{Bypass, Detour};
use crate::protocols::topics::outbox::Outbox;
use crate::protocols::topics::{Batch, Message, SubscriptionId};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Link {
    pub(super) is_up: bool,
    /// The member's zone, if the member supports batches and relay routes.
    pub(super) zone: Option<Zone>,
    /// Whether the member supports batches with several topics.
    pub(super) multiplexes: bool,
    /// The periods for which an acknowledgement is overdue.
    pub(super) silence: u8,
    /// Whether the member has timed out or is down. Publications then skip it, and nothing waits
    /// for it.
    pub(super) is_stalled: bool,
    /// The version of this node's table that the member has acknowledged.
    pub(super) confirmed: u64,
    /// The subscriptions up to this version of the node's table are older than the link, so the
    /// member may have published without knowing them. Either the two nodes have met late, or one
    /// has forgotten the other.
    pub(super) predating: u64,

    /// This node's copy of the member's subscription table.
    pub(super) table: BTreeMap<SubscriptionId, Pattern>,
    /// The version of `table`.
    pub(super) known: u64,
    /// The latest table version that the member has mentioned.
    announced: Option<u64>,
    /// The member's paused subscriptions, each with the periods until its pause expires.
    pub(super) paused: BTreeMap<SubscriptionId, u8>,
    /// Whether the member had a paused subscription when the current period began.
    pub(super) has_slow_reader: bool,
    /// The total bytes that this node had published (`Topics::volume`) just after its latest
    /// publication for the member. `None` if nothing was published for the member recently.
    pub(super) served_at: Option<u64>,
    pub(super) outbox: Outbox,
    /// The unacknowledged batches that reach the member through a relay, by sequence number.
    pub(super) detours: BTreeMap<u64, Detour>,
    pub(super) bypass: Bypass,
    /// The periods until the outbox may be resent again.
    pub(super) resending: u8,

    /// The sequence number of the next publication expected from the member.
    pub(super) received: u64,
    /// All publications from this number up to `received` were queued, without a gap.
    intact: u64,
    pub(super) early: Early,
    /// Whether this node has requested a repair of the current gap.
    pub(super) is_repairing: bool,
}

impl Link {
    /// Creates a link whose outgoing sequence numbers start at `first`. This must not be below any
    /// number used on an earlier link to the member.
    ///
    /// If this node remembers an earlier link to the member, `received` is the next incoming number
    /// of that link. Continuing from there prevents a resent publication from being delivered
    /// twice. `version` is the version of this node's table.
    pub(super) fn new(first: u64, received: u64, version: u64) -> Self {
        Self {
            predating: version,
            received,
            intact: received,
            outbox: Outbox::at(first),
            ..Self::default()
        }
    }

    pub(super) fn note_version(&mut self, version: u64) {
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
        self.received = self.received.saturating_add(count);
        self.is_repairing = false;
        if !is_queued {
            self.intact = self.received;
        }
    }

    /// Marks the member as stalled, and frees its payloads, since it may never answer.
    pub(super) fn stall(&mut self) {
        self.is_stalled = true;
        self.outbox.drop_payloads();
        self.detours.clear();
    }

    pub(super) fn go_down(&mut self) {
        self.is_up = false;
        self.early = Early::default();
        self.stall();
    }

    /// Whether a request for an acknowledgement is unanswered after a whole period.
    pub(super) fn is_silent(&self) -> bool {
        self.is_stalled || self.silence > 1
    }

    /// Notes that the transport is still delivering to or from the member. This postpones the next
    /// resend, since the previous one may still be in flight.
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
        self.has_slow_reader = !self.paused.is_empty();
    }

    /// Builds an acknowledgement request. `version` is the version of this node's table.
    pub(super) fn ask(&self, version: u64) -> Message {
        // The request may overtake relayed batches, so it must not claim that they were sent.
        let sent = self.detours.keys().next().copied().unwrap_or(self.outbox.next());
        Message::Ask { version, known: self.known, sent }
    }

    pub(super) fn ack(&self, version: u64) -> Message {
        Message::Ack { version, known: self.known, intact: self.intact, received: self.received }
    }
}
