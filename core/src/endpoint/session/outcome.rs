//! What can happen to a datagram.

use core::ops::Range;

use crate::wire::Malformed;

use super::HandshakeDatagram;
use crate::keys::KeyId;

/// Why a datagram does not reach the protocol.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, thiserror::Error)]
pub enum OpenError {
    /// It is a Hello of this node, or comes from its address, or from one that no node can have.
    #[error("its source is this node, or an invalid address")]
    Source,
    /// It does not have the format of a node with a key.
    #[error(transparent)]
    Malformed(#[from] Malformed),
    /// It is encrypted, and this node has no key.
    #[error("it is encrypted, and this node has no key")]
    Encrypted,
    /// It is not encrypted, and this node has a key.
    #[error("it is not encrypted")]
    NotEncrypted,
    /// It was made with a key that this node does not have.
    #[error("it uses the key {id}, which this node does not have")]
    UnknownKey {
        /// The name of the key.
        id: KeyId,
    },
    /// It was changed on its way, or belongs to a cluster with the same key and another label.
    #[error("it failed authentication")]
    Forged,
    /// It has arrived before, or is too late to know.
    #[error("it is a replay, or older than the replay window")]
    Replayed,
    /// It belongs to a session that this node does not know, such as one of an earlier process at this address.
    #[error("it belongs to an unknown session")]
    NoSession,
    /// It answers no question of this node.
    #[error("it is an unsolicited handshake response")]
    Unsolicited,
}

/// What a datagram contained.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Opened {
    /// A frame, at this place of the datagram.
    Frame(Range<usize>),
    /// A datagram of the handshake.
    Greeting {
        /// What to send back to its source.
        reply: Option<HandshakeDatagram>,
    },
}

/// Whether a datagram was made of a frame.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Sealed {
    /// It was.
    Yes,
    /// It was, and the session should be replaced: call [`Sessions::connect`](super::Sessions::connect).
    Renew,
    /// There is no session, and nothing was written: call [`Sessions::connect`](super::Sessions::connect) and
    /// [`Sessions::wait`](super::Sessions::wait).
    No,
}

/// What [`Sessions::tick`](super::Sessions::tick) wants to be sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Due<'a> {
    /// A datagram of the handshake.
    Handshake(&'a HandshakeDatagram),
    /// A plain frame for a peer that may have no handshake. Only a node that accepts unvalidated addresses has these.
    Frame(&'a [u8]),
}
