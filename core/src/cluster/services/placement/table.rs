//! The placement function: rendezvous hashing over a fixed number of shards. All releases must
//! compute the same owners, so the function must never change.
//!
//! Ownership is decided by a race. Each member walks through all shards in a pseudorandom order
//! derived from its name, with one walk per unit of weight. A shard belongs to the member that
//! arrives at it in the fewest steps. A member's walks do not depend on other members, so a
//! membership change moves as few shards as possible.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use siphasher::sip::SipHasher13;

use super::{MAX_SHARDS, PlacementError, Shard};
use crate::cluster::Member;

/// The maximum number of owners that can be looked up for one key.
pub const MAX_OWNERS: usize = 32;

/// The attributes of a member that determine which shards it owns.
#[derive(Clone, Copy, Debug)]
pub struct Candidate<'a> {
    name: &'a str,
    zone: &'a str,
    weight: u8,
}

/// The owners of all keys, for one list of members. A lookup takes no lock, and allocates nothing.
///
/// ```
/// # use rumormill_core as rumormill;
/// use rumormill::cluster::placement::{Candidate, Table};
///
/// let table = Table::new(["a", "b", "c"], 4096, 2, |name| Candidate::new(name))?;
/// assert_eq!(table.owners("alice").len(), 2);
/// assert_eq!(table.owners("alice").next(), table.owner("alice"));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Table<M = Member> {
    members: Vec<M>,
    shards: u32,
    /// The owners as indices into `members`: one row of `width` entries for each shard.
    rows: Vec<u32>,
    width: usize,
}

/// A member's arrival at a shard. Arrivals are ordered by their fields, and the least one wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Arrival {
    /// How many members of the same zone arrived earlier. Sorting by this first spreads the owners
    /// over the zones.
    rank: u8,
    step: u32,
    tiebreak: u32,
    member: u32,
}

const VACANT: Arrival = Arrival { rank: u8::MAX, step: u32::MAX, tiebreak: 0, member: u32::MAX };

impl<'a> Candidate<'a> {
    /// A member of weight 1 without a zone.
    #[must_use]
    pub fn new(name: &'a str) -> Self {
        Self { name, zone: "", weight: 1 }
    }

    /// Sets the member's zone. All members without a zone count as one zone.
    #[must_use]
    pub fn zone(self, zone: &'a str) -> Self {
        Self { zone, ..self }
    }

    /// Sets the member's weight, to which its share of the shards is proportional.
    #[must_use]
    pub fn weight(self, weight: u8) -> Self {
        Self { weight, ..self }
    }
}

impl<M> Table<M> {
    /// Computes up to `owners` owners for each shard. The order of `members` does not matter if
    /// their names are distinct.
    ///
    /// # Errors
    /// If `shards` or `owners` is invalid.
    pub fn new(
        members: impl IntoIterator<Item = M>,
        shards: u32,
        owners: usize,
        describe: impl Fn(&M) -> Candidate<'_>,
    ) -> Result<Self, PlacementError> {
        check_shards(shards)?;
        check_owners(owners)?;
        let mut members = Vec::from_iter(members);
        members.sort_by(|a, b| describe(a).name.cmp(describe(b).name));
        let candidates = (0..).zip(members.iter().map(describe));
        let takers = Vec::from_iter(candidates.filter(|(_, it)| it.weight > 0));
        let width = owners.min(takers.len());
        let rows = rows(&takers, shards, width);
        Ok(Self { members, shards, rows, width })
    }

    /// The number of shards.
    #[must_use]
    pub fn shards(&self) -> u32 {
        self.shards
    }

    /// The shard of a key: its SipHash-1-3 hash, modulo the number of shards. SipHash is seeded
    /// with zeros.
    pub fn shard_of(&self, key: impl AsRef<[u8]>) -> Shard {
        shard_of(key.as_ref(), self.shards)
    }

    /// The first owner of a key. Zones do not affect this choice. `None` if no member has a weight
    /// above 0.
    pub fn owner(&self, key: impl AsRef<[u8]>) -> Option<&M> {
        self.owners(key).next()
    }

    /// The owners of a key, in order. No zone gets a second owner before every zone has one.
    pub fn owners(&self, key: impl AsRef<[u8]>) -> impl ExactSizeIterator<Item = &M> {
        self.owners_of(self.shard_of(key))
    }

    /// The [owners](Self::owners) of a shard; none if there is no such shard.
    pub fn owners_of(&self, shard: Shard) -> impl ExactSizeIterator<Item = &M> {
        let exists = shard < self.shards;
        let row =
            if exists { &self.rows[shard as usize * self.width..][..self.width] } else { &[] };
        row.iter().map(|index| &self.members[*index as usize])
    }

    /// The members, ordered by name, each with the number of shards of which it is an owner.
    pub fn shares(&self) -> impl Iterator<Item = (&M, u32)> {
        let mut counts = vec![0; self.members.len()];
        self.rows.iter().for_each(|index| counts[*index as usize] += 1);
        self.members.iter().zip(counts)
    }
}

pub(super) fn check_shards(shards: u32) -> Result<(), PlacementError> {
    let is_valid = shards.is_power_of_two() && shards <= MAX_SHARDS;
    if is_valid { Ok(()) } else { Err(PlacementError::InvalidShards(shards)) }
}

pub(super) fn check_owners(owners: usize) -> Result<(), PlacementError> {
    if matches!(owners, 1..=MAX_OWNERS) {
        Ok(())
    } else {
        Err(PlacementError::InvalidOwners(owners))
    }
}

#[inline]
pub(super) fn shard_of(key: &[u8], shards: u32) -> Shard {
    SipHasher13::new().hash(key) as u32 & (shards - 1)
}

/// Computes the owner table: for each shard, the members with the `width` best arrivals.
fn rows(takers: &[(u32, Candidate<'_>)], shards: u32, width: usize) -> Vec<u32> {
    let mut zones = BTreeMap::<_, Vec<_>>::new();
    for &(member, it) in takers {
        zones.entry(if width > 1 { it.zone } else { "" }).or_default().push((member, it));
    }
    let mut best = vec![VACANT; shards as usize * width];
    for zone in zones.values() {
        let depth = zone.len().min(width.saturating_sub(zones.len()) + 1);
        for (row, local) in best.chunks_mut(width).zip(race(zone, shards, depth).chunks(depth)) {
            (0..).zip(local).for_each(|(rank, it)| enter(row, Arrival { rank, ..*it }));
        }
    }
    best.iter().map(|it| it.member).collect()
}

/// For each shard, the first `depth` of these members to arrive.
fn race(members: &[(u32, Candidate<'_>)], shards: u32, depth: usize) -> Vec<Arrival> {
    let walks = Vec::from_iter(members.iter().flat_map(|&(member, it)| {
        let seed = move |unit| SipHasher13::new_with_keys(unit, 1).hash(it.name.as_bytes());
        (0..u64::from(it.weight)).map(move |unit| (member, seed(unit)))
    }));
    let mut table = vec![VACANT; shards as usize * depth];
    let mut open = shards;
    let mut step = 0;
    while open > 0 {
        for &(member, seed) in &walks {
            let shard = visit(seed, step, shards);
            let row = &mut table[shard as usize * depth..][..depth];
            let last = row[depth - 1];
            if step <= last.step {
                enter(row, Arrival { rank: 0, step, tiebreak: tiebreak(seed, shard), member });
                open -= u32::from(last == VACANT && row[depth - 1] != VACANT);
            }
        }
        step += 1;
    }
    table
}

/// Inserts an arrival into a shard's sorted row. It replaces the same member's arrival if there is
/// one, and otherwise the worst arrival. Nothing changes unless the new arrival is better.
fn enter(row: &mut [Arrival], arrival: Arrival) {
    let slot = row.iter().position(|it| it.member == arrival.member).unwrap_or(row.len() - 1);
    if arrival < row[slot] {
        row[slot] = arrival;
        row.sort_unstable();
    }
}

/// The shard that a walk visits at `step`. Each seed gives a permutation of the shards, since
/// addition, an odd factor and a xorshift are all invertible.
fn visit(seed: u64, step: u32, shards: u32) -> Shard {
    const ROUNDS: [(u32, u32); 4] = [(0, 0x79b1), (16, 0xca6b), (32, 0xae35), (48, 0xeb2f)];
    let half = shards.ilog2().div_ceil(2);
    ROUNDS.iter().fold(step, |x, &(shift, odd)| {
        let x = x.wrapping_add((seed >> shift) as u32).wrapping_mul(odd) & (shards - 1);
        x ^ x >> half
    })
}

/// Decides between walks that arrive in the same step.
fn tiebreak(seed: u64, shard: Shard) -> u32 {
    SipHasher13::new_with_keys(seed, shard.into()).hash(&[]) as u32
}
