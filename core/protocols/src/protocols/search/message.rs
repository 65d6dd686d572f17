//! The messages of a search.
//!
//! A *query* spreads from neighbour to neighbour, by flooding or by random walks. A node with
//! matching results replies with a *hit*, which returns along the query's path.
//!
//! This module is internal.
#![doc(hidden)]

use alloc::vec::Vec;

use bytes::Bytes;
use rumormill_contract::Peer;
use rumormill_contract::rumor::Id;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use serde::{Deserialize, Serialize};

/// The longest query, in bytes.
pub const MAX_QUERY: usize = 128;

/// The maximum number of results in a hit.
pub const MAX_RESULTS: usize = 8;

/// The maximum length of a result, in bytes, chosen so that a hit fits into a 1200-byte datagram.
pub const MAX_RESULT: usize = 128;

/// How a query is forwarded.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Way {
    /// A node that receives the query for the first time forwards it to several neighbours.
    Flood {
        /// The fanout.
        degree: u8,
    },
    /// Each receiver forwards the query to one neighbour.
    Walk,
}

/// The messages between nodes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// Asks for matches.
    Query {
        /// The id of the query.
        id: Id<P>,
        /// The TTL: the remaining hops, including this one; at least 1.
        left: u8,
        /// The attempt number in an expanding-ring search, from 0. Each attempt has a larger TTL.
        ring: u8,
        /// How the query is forwarded.
        way: Way,
        /// The search text.
        text: Bytes,
    },
    /// Returns matches.
    Hit {
        /// The id of the query.
        id: Id<P>,
        /// The node that has the results.
        server: P,
        /// How many hops the hit has taken, including this one.
        hops: u8,
        /// The results.
        results: Vec<Bytes>,
    },
}

const FLOOD: u8 = 0;
const WALK: u8 = 1;
const HIT: u8 = 2;

impl<P: Peer> Wire for Message<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Query { id, left, ring, way, text } => {
                match way {
                    Way::Flood { degree } => frame.value(&(FLOOD, degree, id, left, ring)),
                    Way::Walk => frame.value(&(WALK, id, left, ring)),
                }
                frame.payload(text);
            }
            Self::Hit { id, server, hops, results } => {
                frame.value(&(HIT, id, server, hops));
                frame.list(results, Writer::payload);
            }
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let way = match frame.byte()? {
            FLOOD => Way::Flood { degree: frame.byte()? },
            WALK => Way::Walk,
            HIT => return hit(frame),
            tag => return Err(Malformed::UnknownKind { tag }),
        };
        let (id, left, ring) = frame.value()?;
        Ok(Self::Query { id, left, ring, way, text: frame.payload(MAX_QUERY)? })
    }
}

fn hit<P: Peer>(frame: &mut Reader<'_>) -> Result<Message<P>, Malformed> {
    let (id, server, hops) = frame.value()?;
    let results = frame.list(MAX_RESULTS, |frame| frame.payload(MAX_RESULT))?;
    Ok(Message::Hit { id, server, hops, results })
}
