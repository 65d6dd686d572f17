//! The messages of periodic gossip. A *rumor* is an application message that is being spread.
//!
//! This module is internal.
#![doc(hidden)]

use alloc::vec::Vec;

use rumormill_contract::rumor::{Id, Rumor};
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use rumormill_contract::{Peer, wire_by_serde};
use serde::{Deserialize, Serialize};

/// The maximum number of rumors, of rumor ids, and of verdicts in one message.
///
/// This is more than a datagram of the default size can hold, even with items of minimum size.
pub const MAX_RUMORS: usize = 64;

/// The maximum size of a message without its rumors and ids, in bytes: its kind, and the lengths of
/// two lists.
pub const MESSAGE_OVERHEAD: u32 = 3;

/// The messages between nodes.
///
/// The order of the variants matters to a simulation that delivers each round's messages in sorted
/// order. A node must answer from the rumors that it had at the start of the round, so `Pull` and
/// `Exchange` sort before `Push`, which adds rumors. The position of `Feedback` is arbitrary, since
/// feedback takes effect only in the next period.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// Asks for rumors.
    Pull {
        /// The ids of the sender's latest rumors, which it does not need.
        have: Vec<Id<P>>,
    },
    /// Sends rumors and asks for others.
    Exchange {
        /// The ids of the sender's latest rumors.
        have: Vec<Id<P>>,
        /// Some of the sender's rumors.
        rumors: Vec<Rumor<P>>,
    },
    /// Sends rumors.
    Push {
        /// Rumors of the sender.
        rumors: Vec<Rumor<P>>,
    },
    /// Reports which rumors the sender needed.
    Feedback {
        /// One verdict for each rumor.
        verdicts: Vec<Verdict<P>>,
    },
}

/// Whether a receiver needed a rumor.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Verdict<P: Peer> {
    /// The rumor.
    pub id: Id<P>,
    /// True if the rumor was unknown to its receiver at the start of the receiver's current period.
    pub needed: bool,
}

const PULL: u8 = 0;
const EXCHANGE: u8 = 1;
const PUSH: u8 = 2;
const FEEDBACK: u8 = 3;

impl<P: Peer> Wire for Message<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Pull { have } => {
                frame.byte(PULL);
                write(frame, have);
            }
            Self::Exchange { have, rumors } => {
                frame.byte(EXCHANGE);
                write(frame, have);
                write(frame, rumors);
            }
            Self::Push { rumors } => {
                frame.byte(PUSH);
                write(frame, rumors);
            }
            Self::Feedback { verdicts } => {
                frame.byte(FEEDBACK);
                write(frame, verdicts);
            }
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        match frame.byte()? {
            PULL => Ok(Self::Pull { have: read(frame)? }),
            EXCHANGE => Ok(Self::Exchange { have: read(frame)?, rumors: read(frame)? }),
            PUSH => Ok(Self::Push { rumors: read(frame)? }),
            FEEDBACK => Ok(Self::Feedback { verdicts: read(frame)? }),
            tag => Err(Malformed::UnknownKind { tag }),
        }
    }
}

wire_by_serde!(<P> Verdict<P>);

fn write<T: Wire>(frame: &mut Writer<'_>, list: &[T]) {
    frame.list(list, |frame, item| item.encode(frame));
}

fn read<T: Wire>(frame: &mut Reader<'_>) -> Result<Vec<T>, Malformed> {
    frame.list(MAX_RUMORS, T::decode)
}
