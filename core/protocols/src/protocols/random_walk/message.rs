//! The messages of random walks.
//!
//! A walk moves from neighbour to neighbour for a fixed number of hops, and each hop is
//! acknowledged. The node at which the walk ends reports to the node that started it, the *origin*.
//!
//! This module is internal.
#![doc(hidden)]

use alloc::vec::Vec;

use rumormill_contract::Peer;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use serde::{Deserialize, Serialize};

/// The longest path that a message can hold.
///
/// This many peers fit into a datagram of the default size.
pub const MAX_PATH: usize = 36;

/// How the next hop of a walk is chosen.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Mode {
    /// Each neighbour has the same probability.
    Plain,
    /// Metropolis-Hastings: a neighbour may reject the walk if it has more neighbours than the
    /// sender. This offsets the tendency of walks to end at well-connected nodes.
    Metropolis,
}

/// A walk, as it is sent from one node to the next.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Walk<P: Peer> {
    /// Identifies the walk and this hop.
    pub hop: Hop<P>,
    /// How hops are chosen.
    pub mode: Mode,
    /// The number of neighbours of the sender.
    pub degree: u32,
    /// The nodes that the walk has visited, at most [`Settings::path`](super::Settings::path) of
    /// them.
    pub path: Vec<P>,
}

/// A hop of a walk.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Hop<P: Peer> {
    /// The node that started the walk.
    pub origin: P,
    /// The origin's sequence number for the walk.
    pub number: u16,
    /// How many hops are left, including this one.
    pub left: u8,
}

/// The messages between nodes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// The next hop of a walk.
    Walk(Walk<P>),
    /// Acknowledges a hop: the sender has accepted the walk.
    Taken(Hop<P>),
    /// The sender has not accepted this hop: the walk stays with the receiver.
    Stays(Hop<P>),
    /// A walk of the receiver has ended at the sender.
    End {
        /// The sequence number of the walk.
        number: u16,
        /// How many hops were left.
        left: u8,
        /// The nodes that the walk visited, at most [`Settings::path`](super::Settings::path) of
        /// them.
        path: Vec<P>,
    },
    /// Acknowledges an [`End`](Self::End).
    Heard {
        /// The sequence number of the walk.
        number: u16,
    },
}

const WALK: u8 = 0;
const TAKEN: u8 = 1;
const STAYS: u8 = 2;
const END: u8 = 3;
const HEARD: u8 = 4;

impl<P: Peer> Wire for Message<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Walk(Walk { hop, mode, degree, path }) => {
                frame.value(&(WALK, hop, mode, degree));
                frame.list(path, Writer::value);
            }
            Self::Taken(hop) => frame.value(&(TAKEN, hop)),
            Self::Stays(hop) => frame.value(&(STAYS, hop)),
            Self::End { number, left, path } => {
                frame.value(&(END, number, left));
                frame.list(path, Writer::value);
            }
            Self::Heard { number } => frame.value(&(HEARD, number)),
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        match frame.byte()? {
            WALK => {
                let (hop, mode, degree) = frame.value()?;
                Ok(Self::Walk(Walk {
                    hop,
                    mode,
                    degree,
                    path: frame.list(MAX_PATH, Reader::value)?,
                }))
            }
            TAKEN => Ok(Self::Taken(frame.value()?)),
            STAYS => Ok(Self::Stays(frame.value()?)),
            END => {
                let (number, left) = frame.value()?;
                Ok(Self::End { number, left, path: frame.list(MAX_PATH, Reader::value)? })
            }
            HEARD => Ok(Self::Heard { number: frame.value()? }),
            tag => Err(Malformed::UnknownKind { tag }),
        }
    }
}
