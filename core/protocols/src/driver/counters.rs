//! The counters of a node. Everything that a node drops is counted.
//!
//! A *frame* is an encoded message with its header. An *epoch* distinguishes successive processes
//! at one address. A *step* is the state machine's handling of one event, and a *notice* is its
//! output to the application.

use rumormill_contract::wire::Malformed;
use serde::Serialize;

use super::Refused;
use super::session::OpenError;

/// The counters of a node since its start. All of them are taken at the same moment.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Counters {
    /// Received datagrams.
    pub incoming: Incoming,
    /// Sent datagrams.
    pub outgoing: Outgoing,
    /// Steps of the state machine.
    pub work: Work,
}

/// Received datagrams: `datagrams == accepted + refused.total()`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Incoming {
    /// Datagrams that were received.
    pub datagrams: u64,
    /// The bytes of the received datagrams.
    pub bytes: u64,
    /// Datagrams whose message was passed to the state machine or to key rotation.
    pub accepted: u64,
    /// Datagrams that were dropped, by reason.
    pub refused: Refusals,
    /// Handshake datagrams ([`session`](super::session)). Not included in `datagrams`.
    #[doc(alias = "handshakes")]
    pub greetings: u64,
    /// Errors of the socket while receiving.
    pub failures: u64,
}

/// Datagrams that were dropped, by reason: see [`Refused`], [`Malformed`] and [`OpenError`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Refusals {
    /// Larger than [`DriverConfig::max_datagram`](super::DriverConfig::max_datagram).
    pub oversized: u64,
    /// Without the magic number of rumormill.
    pub foreign: u64,
    /// Frames of another version of the format.
    pub version: u64,
    /// Frames of another cluster.
    pub label: u64,
    /// Truncated, or with an invalid value.
    pub garbled: u64,
    /// With a length above the limit of its field.
    pub too_long: u64,
    /// With a message of an unknown kind.
    pub unknown_kind: u64,
    /// With trailing bytes after the message.
    pub trailing: u64,
    /// Without the epoch of the sender.
    pub no_sender: u64,
    /// Addressed to another epoch of this address: an earlier or later process.
    pub another_epoch: u64,
    /// From this node's own address, or from an invalid one.
    pub source: u64,
    /// Encrypted, and this node has no key.
    pub encrypted: u64,
    /// Not encrypted, and this node has a key.
    pub not_encrypted: u64,
    /// Using a key that this node does not have.
    pub unknown_key: u64,
    /// Failed authentication: modified in transit, or from a cluster with the same key and another label.
    pub forged: u64,
    /// Replays of a datagram that was already accepted.
    pub replayed: u64,
    /// From an unknown session or an unvalidated address. Their senders are notified.
    pub no_session: u64,
    /// Handshake responses that this node did not ask for.
    pub unsolicited: u64,
}

/// Sent datagrams. Each of the [`attempted`](Self::attempted) datagrams is counted in exactly one of `sent`,
/// `lost`, `too_long`, `unanswered` and `failures`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Outgoing {
    /// Datagrams that were handed to the operating system.
    pub sent: u64,
    /// The bytes of the sent datagrams.
    pub bytes: u64,
    /// Datagrams dropped by injected [`Loss`](super::Loss).
    pub lost: u64,
    /// Messages that were not sent because their frame exceeds
    /// [`DriverConfig::max_datagram`](super::DriverConfig::max_datagram). A message counts once for
    /// each destination.
    pub too_long: u64,
    /// Messages that were not sent because the handshake did not complete: the destination has not answered, or has
    /// another key ([`session`](super::session)).
    pub unanswered: u64,
    /// Handshake datagrams. Not included in any other counter.
    pub greetings: u64,
    /// Datagrams that the operating system refused, by reason.
    pub failures: SendFailures,
}

/// Datagrams that the operating system refused, by reason.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct SendFailures {
    /// The socket's buffer or the transmit queue was full. To a protocol it is a lost message.
    pub no_room: u64,
    /// There is no route to the destination, or nothing receives there.
    pub unreachable: u64,
    /// All other reasons.
    pub other: u64,
}

/// Steps of the state machine, and the limits that it reached.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Work {
    /// Requests that were passed to the state machine.
    pub requests: u64,
    /// Timers that fired.
    pub timers: u64,
    /// Periods of timers that were skipped because the node was late by more than a period.
    pub skipped_periods: u64,
    /// Notices of the state machine.
    pub notices: u64,
    /// Notices that were dropped because the queue of the application was full.
    pub missed: u64,
    /// Operations that were refused because a step exceeded its limit of requests or view changes
    /// ([`Effects::overflow`](rumormill_contract::Effects::overflow)).
    pub overflows: u64,
    /// Changes of the neighbourhood that a protocol layer undid within the same step. A value above
    /// 0 means that two layers disagree about which peers should be neighbours
    /// ([`Effects::undone_changes`](rumormill_contract::Effects::undone_changes)).
    pub undone_changes: u64,
    /// Steps that were not recorded because the trace is full.
    pub unrecorded: u64,
}

impl Refusals {
    /// The sum of all reasons.
    #[must_use]
    pub fn total(&self) -> u64 {
        let Self { oversized, foreign, version, label, garbled, .. } = self;
        let Self { too_long, unknown_kind, trailing, no_sender, another_epoch, .. } = self;
        let Self { source, encrypted, not_encrypted, unknown_key, .. } = self;
        let Self { forged, replayed, no_session, unsolicited, .. } = self;
        let of_frames = oversized + foreign + version + label + no_sender + another_epoch;
        let of_messages = garbled + too_long + unknown_kind + trailing;
        let of_keys = encrypted + not_encrypted + unknown_key + forged;
        of_frames + of_messages + source + of_keys + replayed + no_session + unsolicited
    }

    pub(super) fn count(&mut self, reason: &Refused) {
        *match reason {
            Refused::Oversized { .. } => &mut self.oversized,
            Refused::Malformed(reason) => self.of_malformed(reason),
            Refused::NoSender => &mut self.no_sender,
            Refused::AnotherEpoch { .. } => &mut self.another_epoch,
        } += 1;
    }

    pub(super) fn count_unopened(&mut self, reason: &OpenError) {
        *match reason {
            OpenError::Source => &mut self.source,
            OpenError::Malformed(reason) => self.of_malformed(reason),
            OpenError::Encrypted => &mut self.encrypted,
            OpenError::NotEncrypted => &mut self.not_encrypted,
            OpenError::UnknownKey { .. } => &mut self.unknown_key,
            OpenError::Forged => &mut self.forged,
            OpenError::Replayed => &mut self.replayed,
            OpenError::NoSession => &mut self.no_session,
            OpenError::Unsolicited => &mut self.unsolicited,
        } += 1;
    }

    fn of_malformed(&mut self, reason: &Malformed) -> &mut u64 {
        match reason {
            Malformed::Foreign => &mut self.foreign,
            Malformed::Version { .. } => &mut self.version,
            Malformed::Label => &mut self.label,
            Malformed::TooLong { .. } => &mut self.too_long,
            Malformed::UnknownKind { .. } => &mut self.unknown_kind,
            Malformed::Trailing => &mut self.trailing,
            _ => &mut self.garbled,
        }
    }
}

impl Outgoing {
    /// Datagrams that the state machine asked to send.
    #[must_use]
    pub fn attempted(&self) -> u64 {
        self.sent + self.lost + self.too_long + self.unanswered + self.failures.total()
    }
}

impl SendFailures {
    /// The sum of all reasons.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.no_room + self.unreachable + self.other
    }
}
