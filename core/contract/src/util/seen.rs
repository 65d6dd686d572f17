//! The duplicate filter: each node delivers a message at most once.
//!
//! A plain set of all received ids would grow without bound. Instead, each *origin* (a node that
//! creates messages) numbers its messages. The filter remembers a bounded number of origins, and
//! for each of them a window of the [`WINDOW`] latest sequence numbers.
//!
//! **What is guaranteed.** While an origin is remembered, none of its messages is accepted twice.
//! The price is that very late messages are refused, even if they are new. This affects messages
//! that are [`WINDOW`] or more numbers behind their origin's latest. A forged number near
//! `u64::MAX` therefore blocks an origin for as long as that origin is remembered.
//!
//! **When the filter is full**, it refuses new origins ([`Refusal::NoRoom`]). Forgetting the oldest
//! origin instead would break the guarantee silently: a late copy would be delivered and spread
//! again, and an attacker could clear the filter with invented origins. The application is informed
//! of each refusal, so the limit can be raised.
//!
//! **Forgetting is optional.** With [`Memory::forget_after`], an origin may be replaced once it has
//! sent nothing new for that many periods. If several origins qualify, the one seen first is
//! replaced. Periods are counted by calls of [`Seen::period_passed`].
//!
//! A late copy from a forgotten origin would be accepted again. To rule this out, all copies must
//! arrive within `forget_after - 1` periods of the origin's last new message.

use alloc::vec::Vec;
use core::fmt;
use core::hash::{BuildHasher, Hash, Hasher};

use hashbrown::DefaultHashBuilder;
use serde::{Deserialize, Serialize};

use crate::Peer;
use crate::util::id::Id;
use crate::util::index::Index;

/// How many of the latest sequence numbers of each origin the filter can tell apart.
///
/// The window is a bitmap in the widest integer type, which covers the reordering within a burst.
pub const WINDOW: u32 = u128::BITS;

/// The capacity and the retention of a duplicate filter.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Memory {
    /// The maximum number of origins that are remembered at the same time.
    pub origins: u32,
    /// The number of silent periods after which an origin may be replaced by a new one. With
    /// `None`, origins are never replaced.
    pub forget_after: Option<u8>,
}

/// Why a message is not accepted.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Refusal {
    /// The message was accepted before.
    Repeated,
    /// The message is [`WINDOW`] or more numbers behind its origin's latest, so the filter cannot
    /// tell whether it is new.
    TooOld,
    /// The filter is full, and no origin may be forgotten yet.
    NoRoom,
}

/// A duplicate filter: the set of received message [`Id`]s, in bounded memory.
#[derive(Clone, Serialize, Deserialize)]
#[serde(bound = "", try_from = "Unindexed<P>", into = "Unindexed<P>")]
pub struct Seen<P: Peer> {
    memory: Memory,
    /// The remembered origins, in the order in which they were first seen.
    origins: Vec<Origin<P>>,
    /// The position of each origin. It is used once a linear search would be slower.
    positions: Index,
    hasher: DefaultHashBuilder,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Origin<P: Peer> {
    peer: P,
    /// For how many periods no new message has arrived; at most `forget_after`.
    silent: u8,
    latest: u64,
    /// Bit `i` is set if `latest - i` was received.
    received: u128,
}

impl<P: Peer> Origin<P> {
    fn first(id: Id<P>) -> Self {
        Self { peer: id.origin, silent: 0, latest: id.sequence, received: 1 }
    }

    fn insert(&mut self, sequence: u64) -> Result<(), Refusal> {
        if sequence > self.latest {
            let advance = sequence - self.latest;
            let kept = u32::try_from(advance).ok().and_then(|by| self.received.checked_shl(by));
            self.received = kept.unwrap_or(0) | 1;
            self.latest = sequence;
        } else {
            let bit = 1 << self.age_within_window(sequence)?;
            if self.received & bit != 0 {
                return Err(Refusal::Repeated);
            }
            self.received |= bit;
        }
        self.silent = 0;
        Ok(())
    }

    /// Validates a deserialised origin. `silent` must be within its limit, the bit for `latest`
    /// must be set, and no set bit may stand for a negative sequence number.
    fn is_sound(&self, memory: Memory) -> bool {
        self.silent <= memory.forget_after.unwrap_or(0)
            && self.received & 1 == 1
            && u64::from(self.received.ilog2()) <= self.latest
    }

    fn age_within_window(&self, sequence: u64) -> Result<u32, Refusal> {
        let age = self.latest - sequence;
        if age < u64::from(WINDOW) { Ok(age as u32) } else { Err(Refusal::TooOld) }
    }
}

/// Up to this number of origins, a linear search is faster than hashing.
const MAX_LINEAR_SEARCH: usize = 8;

impl<P: Peer> Seen<P> {
    /// An empty filter.
    #[must_use]
    pub fn new(memory: Memory) -> Self {
        Self {
            memory,
            origins: Vec::new(),
            positions: Index::default(),
            hasher: DefaultHashBuilder::default(),
        }
    }

    /// Whether the message was accepted. It is false for messages that are older than the window.
    #[must_use]
    pub fn contains(&self, id: &Id<P>) -> bool {
        let Some(index) = self.find(&id.origin) else { return false };
        let origin = &self.origins[index];
        id.sequence <= origin.latest
            && origin
                .age_within_window(id.sequence)
                .is_ok_and(|age| origin.received & (1 << age) != 0)
    }

    /// Accepts a message that is new.
    ///
    /// # Errors
    /// If it was accepted before, or if the filter cannot tell.
    pub fn insert(&mut self, id: Id<P>) -> Result<(), Refusal> {
        if let Some(index) = self.find(&id.origin) {
            return self.origins[index].insert(id.sequence);
        }
        if self.is_full() {
            self.evict_silent_origin()?;
        }
        self.remember(Origin::first(id));
        Ok(())
    }

    /// Advances time by one period, which increments each origin's count of silent periods.
    pub fn period_passed(&mut self) {
        let limit = self.memory.forget_after.unwrap_or(0);
        for origin in &mut self.origins {
            origin.silent = limit.min(origin.silent.saturating_add(1));
        }
    }

    /// How many origins are remembered.
    #[must_use]
    pub fn origins(&self) -> usize {
        self.origins.len()
    }

    fn find(&self, peer: &P) -> Option<usize> {
        if self.origins.len() <= MAX_LINEAR_SEARCH {
            return self.origins.iter().position(|origin| origin.peer == *peer);
        }
        let is_it = |index: usize| self.origins[index].peer == *peer;
        self.positions.find(self.hasher.hash_one(peer), is_it)
    }

    fn is_full(&self) -> bool {
        self.origins.len() >= self.memory.origins as usize
    }

    fn remember(&mut self, origin: Origin<P>) {
        if self.origins.is_empty() {
            // Allocate space for just one origin at first, since in many clusters only one node
            // broadcasts.
            self.origins.reserve_exact(1);
        }
        self.origins.push(origin);
        self.index_last();
    }

    fn evict_silent_origin(&mut self) -> Result<(), Refusal> {
        let limit = self.memory.forget_after.ok_or(Refusal::NoRoom)?;
        let index = self.origins.iter().position(|origin| origin.silent >= limit);
        self.origins.remove(index.ok_or(Refusal::NoRoom)?);
        self.index_all();
        Ok(())
    }

    fn index_last(&mut self) {
        if self.origins.len() > MAX_LINEAR_SEARCH {
            let Self { origins, positions, hasher, .. } = self;
            positions.insert(origins.len() - 1, |index| hasher.hash_one(origins[index].peer));
        }
    }

    fn index_all(&mut self) {
        let Self { origins, positions, hasher, .. } = self;
        let indexed = if origins.len() > MAX_LINEAR_SEARCH { origins.len() } else { 0 };
        positions.rebuild(indexed, |index| hasher.hash_one(origins[index].peer));
    }
}

/// The index is derived from the list, so it is not part of the value.
impl<P: Peer> PartialEq for Seen<P> {
    fn eq(&self, other: &Self) -> bool {
        self.memory == other.memory && self.origins == other.origins
    }
}

impl<P: Peer> Eq for Seen<P> {}

impl<P: Peer> Hash for Seen<P> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.memory.hash(state);
        self.origins.hash(state);
    }
}

impl<P: Peer> fmt::Debug for Seen<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { memory, origins, .. } = self;
        f.debug_struct("Seen").field("memory", memory).field("origins", origins).finish()
    }
}

#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
struct Unindexed<P: Peer> {
    memory: Memory,
    origins: Vec<Origin<P>>,
}

impl<P: Peer> From<Seen<P>> for Unindexed<P> {
    fn from(seen: Seen<P>) -> Self {
        Self { memory: seen.memory, origins: seen.origins }
    }
}

#[derive(Debug, thiserror::Error)]
#[error("the filter holds an origin twice, too many origins, or an impossible window")]
struct Unsound;

impl<P: Peer> TryFrom<Unindexed<P>> for Seen<P> {
    type Error = Unsound;

    fn try_from(unindexed: Unindexed<P>) -> Result<Self, Unsound> {
        let mut seen = Self::new(unindexed.memory);
        for origin in unindexed.origins {
            let known = seen.find(&origin.peer).is_some();
            if known || seen.is_full() || !origin.is_sound(unindexed.memory) {
                return Err(Unsound);
            }
            seen.remember(origin);
        }
        Ok(seen)
    }
}
