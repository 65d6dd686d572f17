//! The results of encrypting and decrypting a datagram.

use core::ops::Range;

use rumormill_contract::wire::Malformed;

use super::HandshakeDatagram;
use crate::keys::KeyId;

/// Why a datagram does not reach the protocol.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OpenError {
    /// The datagram has an invalid source address, or seems to come from this node itself. For
    /// example, this node's own handshake request has come back to it.
    #[error("its source is this node, or an invalid address")]
    Source,
    /// The datagram is malformed.
    #[error(transparent)]
    Malformed(#[from] Malformed),
    /// The datagram is encrypted, and this node has no key.
    #[error("it is encrypted, and this node has no key")]
    Encrypted,
    /// The datagram is not encrypted, and this node has a key.
    #[error("it is not encrypted")]
    NotEncrypted,
    /// The datagram uses a key that this node does not have.
    #[error("it uses the key {id}, which this node does not have")]
    UnknownKey {
        /// The id of the key.
        id: KeyId,
    },
    /// The datagram failed authentication: it was modified in transit, or belongs to a cluster with
    /// the same key and another label.
    #[error("it failed authentication")]
    Forged,
    /// The datagram is a replay, or older than the replay window.
    #[error("it is a replay, or older than the replay window")]
    Replayed,
    /// The datagram belongs to an unknown session, such as one of an earlier process at this
    /// address.
    #[error("it belongs to an unknown session")]
    NoSession,
    /// The datagram responds to a handshake that this node did not begin.
    #[error("it is an unsolicited handshake response")]
    Unsolicited,
}

/// What a datagram contained.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Opened {
    /// A frame, in this byte range of the datagram.
    Frame(Range<usize>),
    /// A handshake datagram.
    Handshake {
        /// What to send back to its source.
        reply: Option<HandshakeDatagram>,
    },
}

/// The result of [`Sessions::seal`](super::Sessions::seal).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Sealed {
    /// The datagram was written.
    Yes,
    /// The datagram was written, and the session should be renewed: call
    /// [`Sessions::connect`](super::Sessions::connect).
    Renew,
    /// There is no session, and nothing was written: call [`Sessions::connect`](super::Sessions::connect) and
    /// [`Sessions::wait`](super::Sessions::wait).
    No,
}
