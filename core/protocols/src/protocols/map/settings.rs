//! The settings, timers, requests and notices of [`Map`](super::Map).
//!
//! Replicas repair lost writes by anti-entropy. They periodically exchange *digests*, which contain
//! a hash (*fingerprint*) of the replica. If these differ, one replica runs a *pass*, which
//! compares key ranges and fetches the differences. A replica is *full* if it had to reject entries
//! for lack of space, and *synchronized* once it has made its first copy of the map.

use alloc::string::String;
use alloc::vec::Vec;

use rumormill_contract::{Peer, Ticks};
use serde::{Deserialize, Serialize};

use crate::protocols::fanout::{FANOUT, Route};
use crate::protocols::map::completeness::Mark;
use crate::protocols::map::entry::{Entry, InvalidEntry, Write};

/// The settings of [`Map`](super::Map). They may differ between nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// How writes reach the other nodes.
    pub spread: Spread,
    /// How long writes are batched.
    pub tick: Ticks,
    /// The time between two digests.
    pub period: Ticks,
    /// How many periods an anti-entropy pass waits for an answer. A full replica also pauses
    /// anti-entropy for this many periods.
    pub timeout: u8,
    /// The size after which a message takes no further entries; at most 256 KiB.
    pub batch: u32,
    /// The number of subranges into which a range is split; 2 to 16. A range with at most this many
    /// items is fetched instead.
    pub branching: u8,
    /// The [size](super::Replica::size) beyond which local writes are refused. Entries from other
    /// nodes are accepted up to 125 % of this size.
    pub capacity: u64,
    /// The size of all tombstones beyond which the oldest are purged.
    pub tombstones: u64,
    /// How long a tombstone is kept. It is purged after one to two times this duration.
    pub retention: Ticks,
    /// Limits the memory for the ids of seen writes, counted in [intervals](super::Seen). Each
    /// process that has ever written needs at least one interval.
    ///
    /// At half the limit, a node that has not written since it started refuses local writes, since
    /// they would add an interval. At the limit, a node ignores the writes that other nodes push,
    /// and fetches them by anti-entropy instead.
    pub intervals: u32,
    /// The fanout of the relay tree for bulk writes.
    #[serde(default = "children")]
    pub children: u8,
}

fn children() -> u8 {
    FANOUT as u8
}

impl Settings {
    /// The default settings, with `period` between two digests.
    #[must_use]
    pub fn every(period: Ticks) -> Self {
        Self {
            // With this fanout, two hops reach a thousand members.
            spread: Spread::Mail { fanout: 32 },
            tick: Ticks(1),
            period,
            timeout: 5,
            // Merging a batch of this size takes about a millisecond.
            batch: 256 << 10,
            // A lower value needs more round trips; a higher one sends more fingerprints.
            branching: 8,
            capacity: 512 << 20,
            tombstones: 8 << 20,
            retention: Ticks(period.0.saturating_mul(3600)),
            intervals: 1 << 19,
            children: children(),
        }
    }
}

/// How writes reach the other nodes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Spread {
    /// Sends one copy to each member. Requires the full member list.
    Mail {
        /// The maximum number of members that a node sends to directly. They relay to the rest.
        fanout: u8,
    },
    /// Rumour mongering, for a partial view.
    Rumor {
        /// The number of neighbours to which each node forwards a write. It should be a little
        /// above the natural logarithm of the cluster size.
        fanout: u8,
    },
}

impl Spread {
    pub(super) fn fanout(self) -> usize {
        let (Self::Mail { fanout } | Self::Rumor { fanout }) = self;
        fanout.max(1).into()
    }
}

/// The timers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// Sends the batched writes. Armed only after a write.
    Batch,
    /// Sends a digest.
    Period,
    /// Purges the tombstones that the replica held when this timer was armed.
    Purge,
    /// No bulk writes have arrived through the relay tree for a quarter of a period.
    Quiet,
}

/// The requests of the application.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// Puts or deletes a key.
    Write(Write),
    /// Drops the entry of a key without leaving a tombstone. Anti-entropy then removes that version
    /// from all replicas. Other versions of the key are not affected.
    Expire(String),
    /// Sends a digest to this peer now.
    Compare(P),
    /// Declares the replica synchronized. Used when there is no synchronized node to copy from.
    Synchronized,
    /// The driver, which runs this protocol, lacked the memory for an incoming message with entries
    /// and dropped it. The replica then counts as full.
    Overflow,
    /// Sets the members of the relay tree. When this node writes a lot (*bulk writes*), these
    /// members forward its writes to each other. The remaining members receive them in the ordinary
    /// way.
    Route(Route<P>),
    /// Deletes a key's value if this node wrote it since it last started. Unlike a delete, this
    /// never overrides a newer write by another node.
    Retract(String),
    /// Says whether the replica may lack writes, and why.
    Mark(Option<Mark>),
    /// Data is still arriving from the peer of the pass, so the pass should not time out.
    Progress,
    /// Lets the pass in progress keep this many queries in flight.
    Window(u8),
    /// Gives up any pass in progress, and begins a pass with this peer.
    Switch(P),
    /// Like `Compare`, but the peer answers even if it is busy, and this replica then pulls even if it
    /// has seen more writes.
    Insist(P),
    /// Drops the pass in progress without a notice.
    Abandon,
    /// Like `Write`, but mails the entry only to these members. The driver gets the entry in
    /// [`Notice::Withheld`], and passes it to the other members.
    WriteFor(Write, Vec<P>),
    /// As [`Switch`](Self::Switch), to a peer whose digest has just said that its replica is complete.
    SwitchToComplete(P),
}

/// What the map reports to the application.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// The entry of a key has changed. The old and the new entry may be tombstones.
    Changed {
        /// The entry that was held.
        old: Option<Entry>,
        /// The entry that is held now.
        new: Option<Entry>,
    },
    /// A round of anti-entropy has ended.
    Compared {
        /// The other node.
        with: P,
        /// The result of the round.
        result: Comparison,
    },
    /// A write was not made.
    Refused(Refusal),
    /// The entry of a [`Request::WriteFor`].
    Withheld(Entry),
}

/// The result of a round of anti-entropy.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Comparison {
    /// The fingerprints were equal.
    Equal,
    /// A pass has merged every entry that the other replica had when the pass began.
    Repaired,
    /// A pass has timed out, was given up, or has met entries that did not fit.
    Incomplete,
}

/// Why a write was not made.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The key or the value is invalid.
    #[error(transparent)]
    Invalid(#[from] InvalidEntry),
    /// The map would exceed its capacity.
    #[error(
        "the map is full: it takes {used} of {capacity} bytes, with hidden ephemeral entries, and this write does not fit; delete keys, or raise map_capacity on all nodes"
    )]
    #[non_exhaustive]
    Full {
        /// The map's size, in bytes.
        used: u64,
        /// The map's capacity, in bytes.
        capacity: u64,
    },
    /// Too many processes have written to the map during its life.
    #[error(
        "too many processes have written to this map; export it, and import it into a new cluster"
    )]
    TooManyWriters,
    /// The write would need a timestamp beyond the maximum.
    #[error(
        "the map has a timestamp at the end of time; export it, and import it into a new cluster"
    )]
    StampOverflow,
}
