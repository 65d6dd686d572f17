//! Detects a driver that supplies a wrong time, epoch or entropy.
//!
//! # A reused epoch
//!
//! A node's broadcasts form a *stream* of numbered *segments*. If a node restarts with the same
//! epoch, its peers take its new segments for duplicates, and acknowledge messages that they never
//! deliver. The evidence is a peer that has more segments than this node has sent.
//!
//! ```text
//! when a peer sends the first page of its list  ▷ Two round trips before a member has joined
//!   ask that peer for its digest entry of this node's stream
//! when a peer's digest or acknowledgement covers more than this node has sent
//!   drop the acknowledgement
//!   if it is a digest that replies to a recent request then the epoch is reused
//!   else ask that peer for its digest entry     ▷ One damaged datagram must not disable the node
//! ```
//!
//! Publications are numbered, too. A publisher asks each member for an acknowledgement before its
//! first publication, so topics need no request of their own.

use core::mem;
use core::net::SocketAddr;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_protocols::driver::Dropped;
use rumormill_protocols::driver::session::OpenError;
use rumormill_protocols::protocols::{membership, reach, streams, topics};
use rumormill_protocols::stacks::{delivery, provider};

use super::Endpoint;
use crate::cluster::event::sink::WarningKey;
use crate::cluster::{Message, Warning};
use crate::transport::frame::Frame;

/// The time may go back by this much without a warning. Such a step delays the timers by no more
/// than a busy host does.
const TOLERANCE: Duration = Duration::from_secs(1);

/// For this long after a request, a digest counts as its reply. This is a generous round trip.
const REPLY_TIMEOUT: Duration = Duration::from_secs(3);

/// Compares each reading of the event loop's clock with the node's time at the previous reading.
///
/// A comparison with the node's current time would raise false alarms. An event loop may be
/// suspended after it has read its clock, while another thread passes a later time.
pub(super) struct TimeCheck {
    /// The latest reading. All calls of one iteration of the loop may share it.
    reading: Duration,
    /// The node's time when that reading was first passed.
    floor: Duration,
}

impl TimeCheck {
    pub(super) fn new(now: Duration) -> Self {
        Self { reading: now, floor: now }
    }
}

#[derive(Default)]
pub(super) struct EpochCheck {
    /// When the node last asked a peer for its digest entry.
    asked_at: Option<Duration>,
    /// Whether a peer has acknowledged more publications than the node had sent.
    has_excessive_ack: bool,
}

impl Endpoint {
    /// Marks the node as stale while the event loop's time is behind the node's time.
    pub(super) fn check_time(&mut self, now: Duration) {
        if now == self.time_check.reading || self.is_closed() {
            return;
        }
        let lag = self.time_check.floor.saturating_sub(now);
        self.time_check = TimeCheck { reading: now, floor: self.view.now.max(now) };
        let is_frozen = lag > TOLERANCE;
        if is_frozen == self.view.is_time_frozen {
            return;
        }
        self.view.is_time_frozen = is_frozen;
        if is_frozen {
            self.events.warn_about(self.view.now, WarningKey::Time, Warning::TimeWentBack(lag));
        }
        let freshness = self.map_freshness();
        self.services.map.watches.set_freshness(freshness);
    }

    /// Warns if another member's handshake was dropped as this node's own. Handshake tokens are
    /// derived from the entropy.
    pub(super) fn check_entropy(&mut self, source: SocketAddr, reason: Dropped) {
        if reason == Dropped::Session(OpenError::Source)
            && let Some(member) = self.view.live_at(source)
            && member != self.id()
        {
            let warning = Warning::EqualEntropy(self.view.describe(member));
            self.events.warn_about(self.view.now, WarningKey::Entropy, warning);
        }
    }

    /// Looks for evidence of a reused epoch. Returns whether the node may handle the message.
    pub(super) fn check_epoch(&mut self, from: SocketPeer, message: &Message) -> bool {
        use delivery::Message::{Reach, Streams};
        let me = self.id();
        match message {
            Message::Neighbors(provider::Message::List(list))
                if self.epoch_check.asked_at.is_none()
                    && !self.view.config.client
                    && matches!(list.kind, membership::Kind::Piece { .. }) =>
            {
                self.ask_for_own_head(from);
                true
            }
            Message::Delivery(Reach(reach::Message::Have { first, next, .. })) => {
                if self.view.is_epoch_reused {
                    return false;
                }
                // A member that has given up on messages may report an empty range beyond `sent`.
                let sent = self.services.broadcast.sent();
                let is_excessive = *first < sent && sent < *next;
                if is_excessive {
                    self.ask_for_own_head(from);
                }
                !is_excessive
            }
            Message::Delivery(Streams(streams::Message::Heads { heads, answer })) => {
                let sent = self.view.streams().stream(me).map_or(0, |own| own.next);
                if heads.iter().any(|it| it.origin == me && it.next > sent) {
                    self.on_excessive_digest(from, *answer);
                }
                true
            }
            _ => true,
        }
    }

    /// As `check_epoch`, for a message of the topics.
    pub(super) fn check_epoch_of_topics(
        &mut self,
        from: SocketPeer,
        message: &topics::Message,
    ) -> bool {
        let topics::Message::Ack { received, .. } = *message else {
            return true;
        };
        if self.view.is_epoch_reused {
            return false;
        } else if received <= self.services.topics.machine().published() {
            return true;
        }
        // Without encryption, one such acknowledgement may be a damaged one.
        let is_repeated = mem::replace(&mut self.epoch_check.has_excessive_ack, true);
        if is_repeated || self.is_encrypted() {
            self.report_reused_epoch(from);
        }
        false
    }

    fn report_reused_epoch(&mut self, witness: SocketPeer) {
        self.view.is_epoch_reused = true;
        self.events.warn(Warning::EpochReused(self.view.describe(witness)));
    }

    fn on_excessive_digest(&mut self, from: SocketPeer, is_reply: bool) {
        if self.view.is_epoch_reused {
            return;
        }
        let is_recent = |at| self.view.now < at + REPLY_TIMEOUT;
        if is_reply && self.epoch_check.asked_at.is_some_and(is_recent) {
            self.report_reused_epoch(from);
        } else {
            self.ask_for_own_head(from);
        }
    }

    /// Asks a peer how much it has of this node's stream. A peer that has nothing does not reply.
    fn ask_for_own_head(&mut self, peer: SocketPeer) {
        self.epoch_check.asked_at = Some(self.view.now);
        let request = delivery::Message::Streams(streams::Message::head_request(self.id()));
        // Bypass the reliable path, whose state at the peer may belong to the earlier run, too.
        let frame = Frame::Machine(Message::Delivery(request));
        self.transport.datagrams.send(self.view.now, &[peer], &frame);
    }
}
