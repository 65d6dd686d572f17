//! Rumors: the messages that dissemination protocols spread, and the notices that report them.

use core::fmt;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::Peer;
use crate::util::seen::Refusal;
use crate::wire::{Malformed, Reader, Wire, Writer};

pub use crate::util::id::Id;

/// The maximum payload of a frame, in bytes: the capacity of one UDP datagram.
pub const MAX_PAYLOAD: usize = 65_507;

/// The maximum size of an encoded rumor without its payload: the origin (30 bytes), the sequence
/// number (10) and the payload length (3). This assumes that a peer encodes in at most 30 bytes, as
/// [`SocketPeer`](crate::SocketPeer) does.
pub const RUMOR_OVERHEAD: usize = 30 + 10 + 3;

/// A broadcast message of the application. Clones share the payload.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Rumor<P: Peer> {
    /// The message id.
    pub id: Id<P>,
    /// The content.
    pub payload: Bytes,
}

/// Formats as `origin/sequence payload`, which keeps printed traces short.
impl<P: Peer> fmt::Debug for Rumor<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} {:?}", self.id, self.payload)
    }
}

impl<P: Peer> Wire for Rumor<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        self.id.encode(frame);
        frame.payload(&self.payload);
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self { id: Id::decode(frame)?, payload: frame.payload(MAX_PAYLOAD)? })
    }
}

/// What a dissemination protocol reports to the layer above.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// A new rumor: it arrived for the first time, or was started here.
    Delivered(Rumor<P>),
    /// A rumor was not started, because its payload is too long.
    NotStarted(PayloadTooLong),
    /// A rumor was rejected, although it may be new.
    #[doc(alias = "Rejected")]
    TurnedAway {
        /// The rumor.
        id: Id<P>,
        /// The reason.
        refusal: Refusal,
    },
    /// The rumor was dropped from this node's gossip: newer ones evicted it from the buffer, or its
    /// payload exceeds this node's limit.
    #[doc(alias = "Evicted")]
    CrowdedOut(Id<P>),
    /// Feedback from this peer was ignored. Feedback is a reply that says which rumors the peer
    /// already knew. It is ignored if this node sent the peer no rumor in this period, or contacted
    /// too many other peers.
    FeedbackRefused(P),
}

/// A payload that does not fit into a message.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, thiserror::Error)]
#[error("the payload has {length} bytes; a message holds at most {limit}")]
pub struct PayloadTooLong {
    /// The payload's length in bytes.
    pub length: u64,
    /// The maximum length in bytes.
    pub limit: u32,
}

impl PayloadTooLong {
    /// Checks that the payload is at most `limit` bytes long.
    ///
    /// # Errors
    /// If it is longer.
    pub fn check(payload: &Bytes, limit: u32) -> Result<(), Self> {
        let length = payload.len() as u64;
        if length > u64::from(limit) { Err(Self { length, limit }) } else { Ok(()) }
    }
}
