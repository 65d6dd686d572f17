//! The wire messages of [`Streams`](super::Streams), the reliable broadcast protocol.
//!
//! A node packs its broadcasts into numbered *segments*, which form its *stream*. That node is the
//! stream's *origin*.

use alloc::vec::Vec;

use rumormill_contract::Peer;
use rumormill_contract::rumor::MAX_PAYLOAD;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use serde::{Deserialize, Serialize};

use crate::protocols::streams::part::{Content, Part};

/// The maximum number of streams in a digest ([`Message::Heads`]). This many fit into a datagram of
/// the default size.
pub const MAX_HEADS: usize = 20;

/// The maximum size of a segment's header, in bytes: tag (1), origin (30), segment number (10),
/// silence (3), message number (10), key (11), fragment index (5), fragment count (5) and length
/// (3).
pub const PART_OVERHEAD: u32 = 1 + 30 + 10 + 3 + 10 + 11 + 5 + 5 + 3;

/// The maximum size of a digest entry ([`Head`]), in bytes: origin (30), age (1), oldest (10) and
/// next (10).
pub const HEAD_BYTES: u32 = 30 + 1 + 10 + 10;

/// The segment number that requests the oldest stored segment and all later ones.
pub const ANY: u64 = u64::MAX;

/// A message between nodes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// A segment of a stream.
    Part {
        /// The origin of the stream.
        origin: P,
        /// The segment number.
        number: u64,
        /// The number of periods for which the origin has been [idle](super::Stream::silence), as
        /// far as the sender knows.
        silence: u16,
        /// The segment.
        part: Part,
    },
    /// Subscribes to a stream, acknowledges its segments and grants credit.
    Want {
        /// The origin of the stream.
        origin: P,
        /// The sender has all segments before this number. The special value [`ANY`] instead asks
        /// for whatever the receiver still stores.
        next: u64,
        /// The sender has capacity for this many more segments, starting at `next`.
        credit: u16,
        /// The sender has lost this many segments, starting at `next`, and asks for their
        /// retransmission.
        lost: u16,
    },
    /// Unsubscribes from a stream.
    Stop {
        /// The origin of the stream.
        origin: P,
    },
    /// A digest. For each listed stream, it says which segments the sender has.
    Heads {
        /// One entry for each stream.
        heads: Vec<Head<P>>,
        /// Whether this is a reply to a digest. A reply gets no reply.
        answer: bool,
    },
}

/// A digest entry: the range of segments that a node has of one stream.
#[doc(alias = "digest")]
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Head<P: Peer> {
    /// The origin of the stream.
    pub origin: P,
    /// For how many periods the node has known the stream, up to
    /// [`Settings::young`](super::Settings::young).
    pub age: u8,
    /// The number of the oldest stored segment.
    pub oldest: u64,
    /// The number of the next segment.
    pub next: u64,
}

const MESSAGES: u8 = 0;
const FRAGMENT: u8 = 1;
const WANT: u8 = 2;
const STOP: u8 = 3;
const DIGEST: u8 = 4;

impl<P: Peer> Wire for Message<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Part { origin, number, silence, part } => {
                let header = (origin, number, silence, part.sequence, part.key);
                match part.content {
                    Content::Messages(_) => frame.value(&(MESSAGES, header)),
                    Content::Piece { index, count, .. } => {
                        frame.value(&(FRAGMENT, header, index, count));
                    }
                }
                frame.payload(part.bytes());
            }
            Self::Want { origin, next, credit, lost } => {
                frame.value(&(WANT, origin, next, credit, lost));
            }
            Self::Stop { origin } => frame.value(&(STOP, origin)),
            Self::Heads { heads, answer } => {
                frame.value(&(DIGEST, answer));
                frame.list(heads, Writer::value);
            }
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        match frame.byte()? {
            MESSAGES => {
                let (origin, number, silence, sequence, key) = frame.value()?;
                let content = Content::Messages(frame.payload(MAX_PAYLOAD)?);
                Ok(Self::Part { origin, number, silence, part: Part { sequence, key, content } })
            }
            FRAGMENT => {
                let (origin, number, silence, sequence, key, index, count) = frame.value()?;
                let content = Content::Piece { index, count, bytes: frame.payload(MAX_PAYLOAD)? };
                Ok(Self::Part { origin, number, silence, part: Part { sequence, key, content } })
            }
            WANT => {
                let (origin, next, credit, lost) = frame.value()?;
                Ok(Self::Want { origin, next, credit, lost })
            }
            STOP => Ok(Self::Stop { origin: frame.value()? }),
            DIGEST => {
                let answer = frame.value()?;
                Ok(Self::Heads { heads: frame.list(MAX_HEADS, Reader::value)?, answer })
            }
            tag => Err(Malformed::UnknownKind { tag }),
        }
    }
}
