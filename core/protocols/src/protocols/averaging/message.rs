//! The messages of push-pull averaging.
//!
//! In an *exchange*, two nodes send each other their states, and both adopt the mean. The
//! computation restarts regularly; each run is an *epoch*.

use alloc::vec::Vec;

use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use rumormill_contract::{Peer, as_set};
use serde::{Deserialize, Serialize};

/// The maximum number of concurrent counts that a node holds. A *count* is one estimate of the
/// cluster size.
///
/// For peers with IP addresses, this limit keeps a message within 770 bytes.
pub const MAX_COUNTS: usize = 16;

/// The maximum size of a message without its counts, in bytes, excluding framing.
pub const MESSAGE_OVERHEAD: usize = 50;

/// The maximum size of a count in bytes, for peers that encode in at most 30 bytes.
pub const COUNT_LENGTH: usize = 45;

/// The number of counts that fit into a message of `bytes` bytes; at most [`MAX_COUNTS`]. `bytes`
/// must exclude the framing. If the protocol is nested in protocol stacks, it must also exclude one
/// byte per stack.
#[must_use]
pub fn counts_within(bytes: usize) -> u8 {
    let counts = bytes.saturating_sub(MESSAGE_OVERHEAD) / COUNT_LENGTH;
    counts.min(MAX_COUNTS) as u8
}

/// A point in time: an epoch and a round.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Time {
    /// The number of the epoch.
    pub epoch: u32,
    /// The number of periods since the epoch began.
    pub round: u16,
}

/// A node's share of a *count*: one run of the algorithm that estimates the cluster size.
///
/// One node, the count's *leader*, starts with a fixed amount (`Settings::unit`), and all other
/// nodes start with 0. Averaging leaves each of the `n` nodes with `unit / n`, which reveals `n`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Count<P: Peer> {
    /// The leader's random priority. The counts with the smallest tickets are kept.
    pub ticket: u32,
    /// The node that has started the count.
    pub leader: P,
    /// This node's share of [`Settings::unit`](super::Settings::unit).
    pub part: u64,
}

impl<P: Peer> Count<P> {
    /// Whether both are shares of the same count.
    #[must_use]
    pub fn is_of(&self, other: &Self) -> bool {
        (self.ticket, self.leader) == (other.ticket, other.leader)
    }
}

/// A node's aggregation state, which it sends in an exchange.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Held<P: Peer> {
    /// The node's current estimate of the mean: its share of the sum of all values.
    pub value: i64,
    /// The minimum value seen.
    pub least: i64,
    /// The maximum value seen.
    pub greatest: i64,
    /// The cut-off for tickets. When there are too many counts, those with the largest tickets are
    /// dropped. This is the smallest ticket dropped so far, or `u32::MAX` if there is none.
    pub cut: u32,
    /// The node's shares of the counts, sorted by ticket. All tickets are below `cut`.
    #[serde(serialize_with = "as_set")]
    pub counts: Vec<Count<P>>,
}

/// The messages between nodes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// Begins an exchange.
    Push {
        /// The epoch and the round of the sender.
        time: Time,
        /// The sender's sequence number for the exchange, within this epoch.
        number: u32,
        /// The sender's state. It does not change until the reply arrives.
        held: Held<P>,
    },
    /// The reply to a push: the sender now holds the mean.
    Answer {
        /// The epoch of the exchange.
        epoch: u32,
        /// The sequence number of the push.
        number: u32,
        /// The sender's state before the exchange.
        held: Held<P>,
    },
    /// Declines a push.
    Declined {
        /// The epoch of the exchange.
        epoch: u32,
        /// The sequence number of the push.
        number: u32,
        /// The sender's current epoch and round, or `None` if it takes part in no epoch.
        time: Option<Time>,
    },
}

const PUSH: u8 = 0;
const ANSWER: u8 = 1;
const DECLINED: u8 = 2;

impl<P: Peer> Wire for Message<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Push { time, number, held } => {
                frame.value(&(PUSH, time, number));
                held.encode(frame);
            }
            Self::Answer { epoch, number, held } => {
                frame.value(&(ANSWER, epoch, number));
                held.encode(frame);
            }
            Self::Declined { epoch, number, time } => frame.value(&(DECLINED, epoch, number, time)),
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        match frame.byte()? {
            PUSH => {
                let (time, number) = frame.value()?;
                Ok(Self::Push { time, number, held: Held::decode(frame)? })
            }
            ANSWER => {
                let (epoch, number) = frame.value()?;
                Ok(Self::Answer { epoch, number, held: Held::decode(frame)? })
            }
            DECLINED => {
                let (epoch, number, time) = frame.value()?;
                Ok(Self::Declined { epoch, number, time })
            }
            tag => Err(Malformed::UnknownKind { tag }),
        }
    }
}

impl<P: Peer> Wire for Held<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        frame.value(&(self.value, self.least, self.greatest, self.cut));
        frame.list(&self.counts, Writer::value);
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let (value, least, greatest, cut) = frame.value()?;
        let counts = frame.list(MAX_COUNTS, Reader::value)?;
        Ok(Self { value, least, greatest, cut, counts })
    }
}
