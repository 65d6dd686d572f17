//! The messages that move shards and their states between nodes, and their wire format.
//!
//! The *participants* are the members that share a set of shards. In a *check*, a participant (the
//! *asker*) asks all others whether they have any of its shards.

use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;
use rumormill_contract::Peer;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use serde::{Deserialize, Serialize};

use super::{MAX_SHARDS, Shard};

/// The maximum number of state bytes per message.
pub(super) const MAX_CHUNK: u32 = 64 << 10;

/// The messages of the handover. Each message is the last item of its frame.
///
/// A node *owns* a shard if placement assigns the shard to it. A node *holds* a shard if it
/// currently has the shard's state.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// The sender holds these shards, and believes that the receiver owns them.
    Offer(Vec<Shard>),
    /// The sender agrees that it owns these shards, and requests them.
    Want(Vec<Shard>),
    /// Carries a chunk of a shard's state.
    Give(Chunk),
    /// Acknowledges a state up to this position.
    Got(Position),
    /// Asks whether a state has arrived up to this position.
    Poll(Position),
    /// Answers a poll: the state has arrived only up to this position.
    Lack(Position),
    /// Asks whether the receiver holds any shards that the sender owns. Used to detect lost shards.
    Check {
        /// The round of the check, which the answer echoes.
        pass: Pass,
        /// The fingerprint of the sender's participant list. Only nodes with an equal fingerprint
        /// answer.
        fingerprint: u64,
    },
    /// Answers a check.
    Checked(Pass, Answer),
}

/// A message with its routing information. A direct message is encoded without a routing header.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Envelope<P: Peer> {
    /// The part of the route that the message is on.
    pub leg: Leg<P>,
    /// The message.
    pub message: Message,
}

/// A part of a route. A route is either direct, or has two legs with a *relay* between them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Leg<P: Peer> {
    /// No relay is involved.
    Direct,
    /// The receiver is a relay, and forwards the message to this participant.
    To(P),
    /// The sender is a relay, and has received the message from this participant.
    From(P),
}

/// A position in a state that is being transferred.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Position {
    /// The shard.
    pub shard: Shard,
    /// The sequence number of the transfer at its sender.
    pub number: u64,
    /// The byte offset in the state. The end of the state counts as one extra byte, like TCP's FIN.
    /// So a state of 10 bytes is complete at offset 11.
    pub offset: u32,
}

/// A part of a state.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Chunk {
    /// The position of the chunk's first byte.
    pub start: Position,
    /// Whether this chunk ends the state.
    pub is_last: bool,
    /// The chunk's content.
    pub bytes: Bytes,
}

/// Identifies one round of a node's check.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Pass {
    /// The version of the node's participant list. It increases with each change.
    pub version: u64,
    /// Counts the passes of that version.
    pub number: u64,
}

/// The answer to a check.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Answer {
    /// The version of the sender's participant list.
    pub version: u64,
    /// The shards that may still reach the asker. A shard is listed in either of two cases:
    ///
    /// - The asker owns it, and the answering node holds it or is sending it to any node.
    /// - The answering node is sending it to the asker, whoever owns it.
    pub shards: Vec<Shard>,
}

impl Chunk {
    /// How far the chunk advances the offset: its length, plus one if it ends the state.
    pub(super) fn span(&self) -> u32 {
        self.bytes.len() as u32 + u32::from(self.is_last)
    }
}

impl<P: Peer> From<Message> for Envelope<P> {
    fn from(message: Message) -> Self {
        Self { leg: Leg::Direct, message }
    }
}

impl<P: Peer> Envelope<P> {
    /// The envelope in which a relay forwards a message that it has received from `sender`.
    #[must_use]
    pub fn forwarded(self, sender: P) -> Self {
        Self { leg: Leg::From(sender), ..self }
    }
}

impl Message {
    /// Takes the payload out of a `Give` message, so that it can be sent without copying. The
    /// payload is the last part of the encoding. Other messages return no bytes.
    pub fn take_payload(&mut self) -> Bytes {
        if let Self::Give(chunk) = self { mem::take(&mut chunk.bytes) } else { Bytes::new() }
    }
}

const OFFER: u8 = 0;
const WANT: u8 = 1;
const GIVE: u8 = 2;
const GOT: u8 = 3;
const POLL: u8 = 4;
const LACK: u8 = 5;
const CHECK: u8 = 6;
const CHECKED: u8 = 7;
const TO: u8 = 8;
const FROM: u8 = 9;

impl<P: Peer> Wire for Envelope<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self.leg {
            Leg::Direct => {}
            Leg::To(peer) => frame.value(&(TO, peer)),
            Leg::From(peer) => frame.value(&(FROM, peer)),
        }
        self.message.encode(frame);
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let (leg, tag) = match frame.byte()? {
            TO => (Leg::To(frame.value()?), frame.byte()?),
            FROM => (Leg::From(frame.value()?), frame.byte()?),
            tag => (Leg::Direct, tag),
        };
        Ok(Self { leg, message: Message::decode(tag, frame)? })
    }
}

impl Message {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Offer(shards) => frame.value(&(OFFER, shards)),
            Self::Want(shards) => frame.value(&(WANT, shards)),
            Self::Give(Chunk { start, is_last, bytes }) => {
                frame.value(&(GIVE, start, is_last));
                frame.tail(bytes);
            }
            Self::Got(end) => frame.value(&(GOT, end)),
            Self::Poll(end) => frame.value(&(POLL, end)),
            Self::Lack(end) => frame.value(&(LACK, end)),
            Self::Check { pass, fingerprint } => frame.value(&(CHECK, pass, fingerprint)),
            Self::Checked(pass, answer) => frame.value(&(CHECKED, pass, answer)),
        }
    }

    fn decode(tag: u8, frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let shards = |frame: &mut Reader<'_>| frame.list(MAX_SHARDS as usize, Reader::value);
        Ok(match tag {
            OFFER => Self::Offer(shards(frame)?),
            WANT => Self::Want(shards(frame)?),
            GIVE => {
                let (start, is_last) = frame.value()?;
                Self::Give(Chunk { start, is_last, bytes: frame.tail(MAX_CHUNK as usize)? })
            }
            GOT => Self::Got(frame.value()?),
            POLL => Self::Poll(frame.value()?),
            LACK => Self::Lack(frame.value()?),
            CHECK => Self::Check { pass: frame.value()?, fingerprint: frame.value()? },
            CHECKED => {
                let (pass, version) = frame.value()?;
                Self::Checked(pass, Answer { version, shards: shards(frame)? })
            }
            tag => return Err(Malformed::UnknownKind { tag }),
        })
    }
}
