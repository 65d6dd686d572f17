//! A *replica*: one node's copy of the replicated map, as it is compared with peers and stored.
//!
//! A replica consists of the entries, the *dots* (write ids) seen so far, and the *floor*, an upper
//! bound on the timestamps of purged entries. An entry is *dead* if its dot has been seen but the
//! entry is no longer held. A dead entry is never accepted again.

use alloc::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::protocols::map::entry::Entry;
use crate::protocols::map::seen::{Interval, Seen};
use crate::protocols::map::tree::Tree;

/// One node's copy of the map.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Replica {
    pub(super) entries: Tree<Entry>,
    seen: Seen,
    floor: u64,
    /// The tombstones among the entries, by their stamps.
    tombstones: BTreeSet<(u64, Entry)>,
    /// The total size in bytes of the entries with a value (index 0), and of the tombstones (index
    /// 1).
    sizes: [u64; 2],
}

impl Replica {
    /// Rebuilds a replica from its stored parts, which must come from the same snapshot. To verify
    /// that, compare the [`fingerprint`](Self::fingerprint) with a stored one.
    pub fn restore(
        entries: impl IntoIterator<Item = Entry>,
        seen: impl IntoIterator<Item = Interval>,
        floor: u64,
    ) -> Self {
        let mut replica = Self { floor, ..Self::default() };
        entries.into_iter().for_each(|entry| drop(replica.hold(entry)));
        seen.into_iter().for_each(|interval| replica.see(interval));
        replica
    }

    /// The entry of a key, which may be a tombstone.
    #[must_use]
    pub fn get(&self, key: &[u8]) -> Option<&Entry> {
        self.entries.get(key)
    }

    /// The entries from this key on, in key order, including tombstones.
    pub fn entries<'a>(&'a self, start: &[u8]) -> impl Iterator<Item = &'a Entry> + use<'a> {
        self.entries.from(start)
    }

    /// The dots of the writes that have arrived. During anti-entropy, this set can lag behind the
    /// entries: fetched entries are stored at once, but their dots are added when the round
    /// completes.
    #[must_use]
    pub fn seen(&self) -> &Seen {
        &self.seen
    }

    /// An upper bound on the stamps of all purged entries.
    #[must_use]
    pub fn floor(&self) -> u64 {
        self.floor
    }

    /// A hash of the entries and the seen dots.
    #[must_use]
    pub fn fingerprint(&self) -> u128 {
        self.entries.fingerprint().wrapping_add(self.seen.intervals.fingerprint())
    }

    /// The number of keys with a value.
    #[must_use]
    pub fn values(&self) -> usize {
        self.entries.len() - self.tombstones()
    }

    /// The number of tombstones.
    #[must_use]
    pub fn tombstones(&self) -> usize {
        self.tombstones.len()
    }

    /// The sum of the [sizes](Entry::size_of) of the entries with a value.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.sizes[0]
    }

    /// Whether the replica has never heard of a write.
    pub fn is_blank(&self) -> bool {
        self.entries.len() == 0 && self.seen.len() == 0
    }

    /// Whether a value of `size` bytes may be stored under `key`: the replica must either stay
    /// within `limit` bytes, or not grow.
    pub(super) fn fits(&self, key: &[u8], size: u64, limit: u64) -> bool {
        let held = || self.get(key).filter(|held| !held.is_tombstone()).map_or(0, Entry::size);
        self.size() + size <= limit || self.size() + size - held() <= limit.max(self.size())
    }

    /// Stores an entry. Returns the key's previous entry, which is marked as dead.
    pub(super) fn hold(&mut self, entry: Entry) -> Option<Entry> {
        self.sizes[usize::from(entry.is_tombstone())] += entry.size();
        if entry.is_tombstone() {
            self.tombstones.insert((entry.stamp(), entry.clone()));
        }
        self.entries.insert(entry).inspect(|old| self.release(old))
    }

    /// Removes and returns the entry of a key, and marks it as dead.
    pub(super) fn discard(&mut self, key: &[u8]) -> Option<Entry> {
        self.entries.remove(key).inspect(|old| self.release(old))
    }

    fn release(&mut self, old: &Entry) {
        self.sizes[usize::from(old.is_tombstone())] -= old.size();
        if old.is_tombstone() {
            self.tombstones.remove(&(old.stamp(), old.clone()));
        }
        self.mark_dead(old);
    }

    /// Marks `entry` as dead, together with the write that it replaced.
    ///
    /// Suppose that write B replaced write A, and this replica has received only B. While it holds
    /// B, a late copy of A loses against B. Once B is dropped, only the mark keeps A out.
    pub(super) fn mark_dead(&mut self, entry: &Entry) {
        self.see(entry.dot().into());
        entry.replaces().into_iter().for_each(|dot| self.see(dot.into()));
    }

    pub(super) fn see(&mut self, dots: Interval) {
        self.seen.insert(dots);
    }

    pub(super) fn raise_floor(&mut self, stamp: u64) {
        self.floor = self.floor.max(stamp);
    }

    /// The oldest tombstone, if it is due to be purged: either its timestamp is at most the floor,
    /// or all tombstones together exceed `budget` bytes.
    pub(super) fn purgeable(&self, budget: u64) -> Option<Entry> {
        let (stamp, oldest) = self.tombstones.first()?;
        (*stamp <= self.floor || self.sizes[1] > budget).then(|| oldest.clone())
    }

    pub(super) fn newest_tombstone(&self) -> Option<u64> {
        self.tombstones.last().map(|(stamp, _)| *stamp)
    }
}
