//! The messages of [`Map`](super::Map), and their wire format.
//!
//! New entries are pushed to the other nodes. To repair losses, nodes also exchange digests. If the
//! digests differ, one node runs a *pass*: it compares the *fingerprints* (hashes) of key ranges
//! with its peer. It splits each differing range until the parts are small enough to fetch.
//!
//! A *probe* is the question about one range. A *dot* is the unique id of a write. The *floor* is
//! an upper bound on the timestamps of the tombstones that a replica has purged.

use alloc::borrow::ToOwned;
use alloc::vec::Vec;

use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use rumormill_contract::{Peer, as_set};
use serde::{Deserialize, Serialize};

use crate::protocols::fanout::Route;
use crate::protocols::map::LAST;
use crate::protocols::map::entry::{DOT, Dot, Entry, MAX_ENTRY, MAX_KEY};
use crate::protocols::map::replica::Replica;
use crate::protocols::map::seen::Interval;
use crate::protocols::map::tree::{Range, shared_prefix};

/// The maximum number of subranges in a split, and of write identifiers (dots) in a fetch.
pub(super) const MAX_BRANCHING: usize = 16;

/// The maximum number of ranges in a query.
pub(super) const MAX_PROBES: usize = 1024;

/// The maximum number of entries, intervals or peers in a list. Enough for a full batch of the
/// shortest entries.
const MAX_LIST: usize = 1 << 14;

/// The first byte of a query.
pub const QUERY: u8 = 2;

/// A message between nodes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// New entries.
    Writes {
        /// The entries.
        entries: Vec<Entry>,
        /// The members to which the receiver passes them on.
        #[serde(serialize_with = "as_set")]
        relay: Vec<P>,
    },
    /// Begins a round of anti-entropy.
    Digest(Digest),
    /// Compares or fetches ranges during an anti-entropy pass.
    Query(Query),
    /// The reply to a query.
    Answer(Answer),
    /// New entries that travel down a relay tree. Sent only to members known to support relaying.
    Routed {
        /// The entries.
        entries: Vec<Entry>,
        /// The members to which the receiver must relay the entries.
        route: Route<P>,
        /// Whether the sender is a relay rather than the writer.
        is_relayed: bool,
    },
    /// Asks for a digest in any case.
    Compare,
}

/// A summary of a replica. Its size does not depend on the number of keys.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Digest {
    pub(super) fingerprint: u128,
    pub(super) floor: u64,
    /// The number of writes that the sender has seen. `u64::MAX` asks the receiver to pull from the
    /// sender.
    pub(super) seen: u64,
    pub(super) is_synchronized: bool,
    /// Whether this digest answers another one. A reply is not answered.
    pub(super) is_reply: bool,
}

impl Digest {
    /// Whether its sender is [synchronized](super::Map::is_synchronized).
    #[must_use]
    pub fn is_synchronized(&self) -> bool {
        self.is_synchronized
    }

    /// The number of writes that the sender has seen, if the digest tells.
    pub fn seen(&self) -> Option<u64> {
        Some(self.seen).filter(|seen| *seen < u64::MAX)
    }

    /// Whether its sender's replica differs from this one.
    pub fn differs_from(&self, replica: &Replica) -> bool {
        self.fingerprint != replica.fingerprint()
    }

    /// Whether the digest is a reply that asks its receiver to pull.
    pub fn is_summons(&self) -> bool {
        self.is_reply && self.seen().is_none()
    }
}

/// Asks about ranges of a replica.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Query {
    pub(super) number: u64,
    pub(super) table: Table,
    pub(super) probes: Vec<(Range, Probe)>,
}

impl Query {
    /// The approximate memory that the query takes, in bytes.
    pub fn size(&self) -> usize {
        let contents: usize = self.probes.iter().map(|(range, probe)| probe.size(range)).sum();
        contents + size_of_val(&self.probes[..])
    }

    /// Whether the query belongs to the first phase of a pass.
    pub fn begins_pass(&self) -> bool {
        self.table == Table::Seen
    }
}

/// Which part of a replica a query is about.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Table {
    /// The set of dots that the replica has seen, stored as intervals.
    Seen,
    Entries,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Probe {
    /// Asks whether the range has this fingerprint.
    Compare(u128),
    /// Requests the items of the range, except the entries with these dots.
    Fetch(Vec<Dot>),
    /// Asks for keys that divide the range into equal parts.
    Split,
}

impl Probe {
    /// An approximate upper bound on the encoded size of the probe and its range.
    pub(super) fn size(&self, range: &Range) -> usize {
        let dots = if let Self::Fetch(dots) = self { dots.len() } else { 0 };
        range.start.len() + range.end.as_ref().map_or(0, Vec::len) + DOT * (dots + 1)
    }
}

/// Answers each range of a [`Query`].
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Answer {
    pub(super) number: u64,
    pub(super) floor: u64,
    pub(super) replies: Vec<Reply>,
}

impl Answer {
    /// Whether the entries of a range did not all fit into the answer.
    pub fn is_cut_short(&self) -> bool {
        self.replies.iter().any(|reply| matches!(reply, Reply::Entries { rest: Some(_), .. }))
    }

    /// The size of its entries.
    pub fn size(&self) -> u64 {
        let size = |reply: &Reply| match reply {
            Reply::Entries { entries, .. } => entries.iter().map(Entry::size).sum(),
            _ => 0,
        };
        self.replies.iter().map(size).sum()
    }
}

/// The reply to one probe. If `rest` is set, the reply was cut short, and covers only the keys
/// before `rest`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Reply {
    Equal,
    Differs,
    Intervals {
        intervals: Vec<Interval>,
        rest: Option<Vec<u8>>,
    },
    Entries {
        entries: Vec<Entry>,
        /// The dots from the `Fetch` probe whose entries have been deleted or replaced. The
        /// responder knows this because it has seen these dots, but no longer holds their entries.
        dead: Vec<Dot>,
        /// The dots from the `Fetch` probe that the responder has never seen. The asker should send
        /// the corresponding entries to the responder.
        unknown: Vec<Dot>,
        rest: Option<Vec<u8>>,
    },
    /// The keys that a `Split` probe has asked for, in order.
    Bounds(Vec<Vec<u8>>),
}

impl<P: Peer> Wire for Message<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Writes { entries, relay } => {
                frame.byte(0);
                frame.list(entries, write_entry);
                frame.list(relay, |frame, member| frame.value(member));
            }
            Self::Digest(Digest { fingerprint, floor, seen, is_synchronized, is_reply }) => {
                frame.byte(1);
                frame.value(&(fingerprint.to_be_bytes(), floor, seen, is_synchronized, is_reply));
            }
            Self::Query(Query { number, table, probes }) => {
                frame.byte(QUERY);
                frame.value(&(number, table));
                let mut bounds = Bounds::default();
                frame.list(probes, |frame, (range, probe)| {
                    bounds.write(frame, Some(&range.start));
                    bounds.write(frame, range.end.as_deref());
                    probe.encode(frame);
                });
            }
            Self::Answer(Answer { number, floor, replies }) => {
                frame.byte(3);
                frame.value(&(number, floor));
                frame.list(replies, |frame, reply| reply.encode(frame));
            }
            Self::Routed { entries, route, is_relayed } => {
                frame.byte(4);
                frame.list(entries, write_entry);
                route.encode(frame, Writer::value);
                frame.value(is_relayed);
            }
            Self::Compare => frame.byte(5),
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(match frame.byte()? {
            0 => Self::Writes {
                entries: frame.list(MAX_LIST, read_entry)?,
                relay: frame.list(MAX_LIST, Reader::value)?,
            },
            1 => Self::Digest(Digest {
                fingerprint: u128::from_be_bytes(frame.value()?),
                floor: read_floor(frame)?,
                seen: frame.number()?,
                is_synchronized: frame.value()?,
                is_reply: frame.value()?,
            }),
            QUERY => {
                let (number, table) = frame.value()?;
                let mut bounds = Bounds::default();
                let probes = frame.list(MAX_PROBES, |frame| {
                    let start = bounds.read(frame)?.ok_or(Malformed::Garbled)?;
                    Ok((Range { start, end: bounds.read(frame)? }, Probe::decode(frame)?))
                })?;
                Self::Query(Query { number, table, probes })
            }
            3 => Self::Answer(Answer {
                number: frame.number()?,
                floor: read_floor(frame)?,
                replies: frame.list(MAX_PROBES, Reply::decode)?,
            }),
            4 => Self::Routed {
                entries: frame.list(MAX_LIST, read_entry)?,
                route: Route::decode(frame, Reader::value)?,
                is_relayed: frame.value()?,
            },
            5 => Self::Compare,
            tag => return Err(Malformed::UnknownKind { tag }),
        })
    }
}

impl Wire for Probe {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Compare(fingerprint) => frame.value(&(0_u8, fingerprint.to_be_bytes())),
            Self::Fetch(dots) => {
                frame.byte(1);
                frame.list(dots, write_dot);
            }
            Self::Split => frame.byte(2),
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        match frame.byte()? {
            0 => frame.value().map(u128::from_be_bytes).map(Self::Compare),
            1 => frame.list(MAX_BRANCHING, read_dot).map(Self::Fetch),
            2 => Ok(Self::Split),
            tag => Err(Malformed::UnknownKind { tag }),
        }
    }
}

impl Wire for Reply {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Equal => frame.byte(0),
            Self::Differs => frame.byte(1),
            Self::Intervals { intervals, rest } => {
                frame.byte(2);
                frame.list(intervals, |frame, interval| frame.value(&interval.encode()));
                Bounds::default().write(frame, rest.as_deref());
            }
            Self::Entries { entries, dead, unknown, rest } => {
                frame.byte(3);
                frame.list(entries, write_entry);
                frame.list(dead, write_dot);
                frame.list(unknown, write_dot);
                Bounds::default().write(frame, rest.as_deref());
            }
            Self::Bounds(bounds) => {
                frame.byte(4);
                frame.list(bounds, |frame, bound| frame.bytes(bound));
            }
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let interval = |frame: &mut Reader<'_>| {
            Interval::decode(&frame.value::<[u8; Interval::LENGTH]>()?).ok_or(Malformed::Garbled)
        };
        Ok(match frame.byte()? {
            0 => Self::Equal,
            1 => Self::Differs,
            2 => Self::Intervals {
                intervals: frame.list(MAX_LIST, interval)?,
                rest: Bounds::default().read(frame)?,
            },
            3 => Self::Entries {
                entries: frame.list(MAX_LIST, read_entry)?,
                dead: frame.list(MAX_BRANCHING, read_dot)?,
                unknown: frame.list(MAX_BRANCHING, read_dot)?,
                rest: Bounds::default().read(frame)?,
            },
            4 => Self::Bounds(frame.list(MAX_BRANCHING, read_key)?),
            tag => return Err(Malformed::UnknownKind { tag }),
        })
    }
}

/// Prefix compression for range bounds; holds the previous bound.
///
/// A bound is encoded as a number and a suffix. The number is one more than the count of leading
/// bytes shared with the previous bound. For example, `apply` after `apple` becomes `5, "y"`. A
/// single 0 means unbounded.
#[derive(Default)]
struct Bounds(Vec<u8>);

impl Bounds {
    fn write(&mut self, frame: &mut Writer<'_>, bound: Option<&[u8]>) {
        let Some(bound) = bound else { return frame.number(0) };
        let shared = shared_prefix(&self.0, bound);
        frame.number(shared as u64 + 1);
        frame.bytes(&bound[shared..]);
        bound.clone_into(&mut self.0);
    }

    fn read(&mut self, frame: &mut Reader<'_>) -> Result<Option<Vec<u8>>, Malformed> {
        let Some(shared) = frame.number()?.checked_sub(1) else { return Ok(None) };
        if shared > self.0.len() as u64 {
            return Err(Malformed::Garbled);
        }
        self.0.truncate(shared as usize);
        self.0.extend_from_slice(&frame.payload(MAX_KEY - self.0.len())?);
        Ok(Some(self.0.clone()))
    }
}

fn write_entry(frame: &mut Writer<'_>, entry: &Entry) {
    frame.bytes(entry.encoded());
}

fn read_entry(frame: &mut Reader<'_>) -> Result<Entry, Malformed> {
    Entry::decode(&frame.payload(MAX_ENTRY)?).map_err(|_| Malformed::Garbled)
}

fn read_key(frame: &mut Reader<'_>) -> Result<Vec<u8>, Malformed> {
    Ok(frame.payload(MAX_KEY)?.to_vec())
}

fn write_dot(frame: &mut Writer<'_>, dot: &Dot) {
    frame.value(&(dot.writer.to_be_bytes(), dot.counter));
}

fn read_dot(frame: &mut Reader<'_>) -> Result<Dot, Malformed> {
    Ok(Dot { writer: u128::from_be_bytes(frame.value()?), counter: frame.number()? })
}

fn read_floor(frame: &mut Reader<'_>) -> Result<u64, Malformed> {
    Some(frame.number()?).filter(|floor| *floor < LAST).ok_or(Malformed::Garbled)
}
