//! The messages between the processes that keep streams.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::Peer;
use crate::protocols::streams::part::{Content, Part};
use crate::rumor::MAX_PAYLOAD;
use crate::wire::{Malformed, Reader, Wire, Writer};

/// The most streams in a [`Message::Heads`].
///
/// Our choice: as many as fit into a datagram of the default size.
pub const MAX_HEADS: usize = 20;

/// The most bytes of a message besides the content of its part. It holds for peers that encode in
/// at most 30 bytes.
pub const PART_OVERHEAD: u32 = 1 + 30 + 10 + 3 + 10 + 11 + 5 + 5 + 3;

/// The most bytes of a [`Head`], for the same peers.
pub const HEAD_BYTES: u32 = 30 + 1 + 10 + 10;

/// The number with which a process asks for the oldest stored part and all after it.
pub const ANY: u64 = u64::MAX;

/// The messages between processes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// A part of a stream.
    Part {
        /// The stream.
        origin: P,
        /// The number of the part.
        number: u64,
        /// The [silence](super::Stream::silence) of the stream at the sender.
        silence: u16,
        /// The part.
        part: Part,
    },
    /// Subscribes to a stream, and acknowledges its parts.
    Want {
        /// The stream.
        origin: P,
        /// The sender has all parts before this number, or accepts [`ANY`].
        next: u64,
        /// How many parts from there on the sender accepts.
        credit: u16,
        /// How many parts from `next` on were lost, and are to be sent again.
        lost: u16,
    },
    /// Ends the subscription to a stream.
    Stop {
        /// The stream.
        origin: P,
    },
    /// Tells what the sender has of some streams.
    Heads {
        /// One entry for each stream.
        heads: Vec<Head<P>>,
        /// Whether this answers such a message. An answer is not answered.
        answer: bool,
    },
}

/// What a process has of a stream.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Head<P: Peer> {
    /// The stream.
    pub origin: P,
    /// For how many periods the process has known it, up to
    /// [`Settings::young`](super::Settings::young).
    pub age: u8,
    /// The number of the oldest stored part.
    pub oldest: u64,
    /// The number of the next part.
    pub next: u64,
}

const MESSAGES: u8 = 0;
const PIECE: u8 = 1;
const WANT: u8 = 2;
const STOP: u8 = 3;
const HEADS: u8 = 4;

impl<P: Peer> Wire for Message<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Part { origin, number, silence, part: Part { sequence, key, content } } => {
                match content {
                    Content::Messages(bytes) => {
                        frame.byte(MESSAGES);
                        frame.value(&(origin, number, silence, sequence, key));
                        frame.payload(bytes);
                    }
                    Content::Piece { index, count, bytes } => {
                        frame.byte(PIECE);
                        frame.value(&(origin, number, silence, sequence, key, index, count));
                        frame.payload(bytes);
                    }
                }
            }
            Self::Want { origin, next, credit, lost } => {
                frame.byte(WANT);
                frame.value(&(origin, next, credit, lost));
            }
            Self::Stop { origin } => {
                frame.byte(STOP);
                frame.value(origin);
            }
            Self::Heads { heads, answer } => {
                frame.byte(HEADS);
                frame.value(answer);
                frame.list(heads, |frame, head| frame.value(head));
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
            PIECE => {
                let (origin, number, silence, sequence, key, index, count) = frame.value()?;
                let content = Content::Piece { index, count, bytes: frame.payload(MAX_PAYLOAD)? };
                Ok(Self::Part { origin, number, silence, part: Part { sequence, key, content } })
            }
            WANT => {
                let (origin, next, credit, lost) = frame.value()?;
                Ok(Self::Want { origin, next, credit, lost })
            }
            STOP => Ok(Self::Stop { origin: frame.value()? }),
            HEADS => {
                let answer = frame.value()?;
                Ok(Self::Heads { heads: frame.list(MAX_HEADS, Reader::value)?, answer })
            }
            tag => Err(Malformed::UnknownKind { tag }),
        }
    }
}
