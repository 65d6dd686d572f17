//! The messages of CYCLON. Each node knows a few neighbours, its *view*, and periodically swaps
//! some entries of that view with a neighbour.
//!
//! This module is internal.
#![doc(hidden)]

use arrayvec::ArrayVec;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use rumormill_contract::{MAX_CHANGES, Peer, as_set};
use serde::{Deserialize, Serialize};

/// The maximum number of entries in a message.
///
/// Handling a message may change the view at most `MAX_CHANGES` times. Each entry can cause two
/// changes (a removal and an addition), and two more are reserved for replacing the sender's own
/// entry if the sender has restarted.
pub const MAX_LENGTH: usize = MAX_CHANGES / 2 - 1;

/// The maximum size of a message without its entries, in bytes: the kind, the sequence number and
/// the number of entries.
const MESSAGE_OVERHEAD: usize = 1 + 3 + 1;

/// The maximum size, in bytes, of an entry, for peers that encode in at most 30 bytes, such as
/// [`SocketPeer`](rumormill_contract::SocketPeer).
const LONGEST_ENTRY: usize = 30 + 1;

/// The number of entries that fit into a message of `bytes` bytes; at least 1. The caller must
/// first subtract the framing, and the tag byte that each enclosing protocol stack adds to name the
/// layer.
#[must_use]
pub const fn entries_within(bytes: usize) -> u8 {
    match bytes.saturating_sub(MESSAGE_OVERHEAD) / LONGEST_ENTRY {
        0 => 1,
        few if few < MAX_LENGTH => few as u8,
        _ => MAX_LENGTH as u8,
    }
}

/// A view entry: a neighbour, and the age of the link to it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Entry<P: Peer> {
    /// The neighbour.
    pub peer: P,
    /// The number of periods since the neighbour created this entry.
    pub age: u8,
}

/// The entries of a message.
pub type Entries<P> = ArrayVec<Entry<P>, MAX_LENGTH>;

/// The peers that a node has offered.
pub type Names<P> = ArrayVec<P, MAX_LENGTH>;

/// The messages between nodes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// Begins an exchange.
    Shuffle {
        /// The sender's sequence number for the exchange.
        number: u16,
        /// The sender, and some of its neighbours.
        #[serde(serialize_with = "as_set")]
        entries: Entries<P>,
    },
    /// The reply to a shuffle.
    Answer {
        /// The sequence number of the shuffle.
        number: u16,
        /// Some of the sender's neighbours.
        #[serde(serialize_with = "as_set")]
        entries: Entries<P>,
    },
}

const SHUFFLE: u8 = 0;
const ANSWER: u8 = 1;

impl<P: Peer> Wire for Message<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        let (kind, number, entries) = match self {
            Self::Shuffle { number, entries } => (SHUFFLE, number, entries),
            Self::Answer { number, entries } => (ANSWER, number, entries),
        };
        frame.value(&(kind, number));
        frame.list(entries, Writer::value);
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let kind = frame.byte()?;
        if kind > ANSWER {
            return Err(Malformed::UnknownKind { tag: kind });
        }
        let number = frame.value()?;
        let entries = frame.short_list(Reader::value)?;
        Ok(match kind {
            SHUFFLE => Self::Shuffle { number, entries },
            _ => Self::Answer { number, entries },
        })
    }
}
