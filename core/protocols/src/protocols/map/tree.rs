//! The ordered set that stores a replica of the map: a B+ tree of two levels, which can compute the
//! fingerprint of any key range.
//!
//! A *fingerprint* is a hash that replicas compare to find differences. A set's fingerprint is the
//! sum of its items' fingerprints, so an update costs one addition. A leaf's *bound* is the lowest
//! key that it may hold, and an item's *rank* is its position within its leaf, in key order.

use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use core::{fmt, ops};

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use siphasher::sip128::SipHasher13;

use crate::protocols::map::leaf::{Leaf, padded};

/// The maximum number of items in a leaf. With a million items, this keeps insertion cheap both
/// within a leaf and in the list of leaves.
const LEAF: usize = 128;

/// The first 32 bytes of a key. One `u128` is too short, since keys often share longer prefixes.
type Head = (u128, u128);

fn head(key: &[u8]) -> Head {
    let word = |bytes| u128::from_be_bytes(padded(bytes));
    (word(key), word(key.get(16..).unwrap_or_default()))
}

pub(super) trait Item {
    fn key(&self) -> &[u8];
    fn fingerprint(&self) -> u128;
}

/// Hashes an item. This function is part of the wire and disk formats, so it must not change.
pub(super) fn fingerprint(bytes: &[u8]) -> u128 {
    SipHasher13::new().hash(bytes).as_u128()
}

/// The half-open key range `start..end`, unbounded if `end` is `None`. The default covers all keys.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Range {
    pub(super) start: Vec<u8>,
    pub(super) end: Option<Vec<u8>>,
}

impl Range {
    /// Divides the range at these keys. Keys outside the range or out of order are ignored, so the
    /// parts always cover the range exactly.
    pub(super) fn divide(mut self, bounds: Vec<Vec<u8>>) -> Vec<Self> {
        let mut parts = Vec::new();
        for bound in bounds {
            if self.start < bound && self.end.as_ref().is_none_or(|end| bound < *end) {
                parts.push(Self { start: self.start, end: Some(bound.clone()) });
                self.start = bound;
            }
        }
        parts.push(self);
        parts
    }
}

/// A set of items, ordered by key. Equality, hashing and serialisation ignore the division into
/// leaves.
#[derive(Clone)]
pub(super) struct Tree<T> {
    /// The leaves, in key order. The first leaf's bound is the empty key. A leaf can be empty only
    /// if the tree has no other leaf.
    leaves: Vec<Leaf<T>>,
    /// The first 32 bytes of each leaf's bound, starting with the second leaf. A search uses this
    /// compact array to avoid reading the leaves themselves.
    heads: Vec<Head>,
    len: usize,
    fingerprint: u128,
}

impl<T: Item> Tree<T> {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn fingerprint(&self) -> u128 {
        self.fingerprint
    }

    pub(super) fn get(&self, key: &[u8]) -> Option<&T> {
        let (leaf, rank) = self.seek(key);
        Some(self.leaves[leaf].item(rank.ok()?))
    }

    /// The last item whose key is at most `key`.
    pub(super) fn at_or_before(&self, key: &[u8]) -> Option<&T> {
        match self.seek(key) {
            (leaf, Ok(rank)) => Some(self.leaves[leaf].item(rank)),
            (leaf, Err(0)) => self.leaves[..leaf].last().map(|leaf| leaf.item(leaf.len() - 1)),
            (leaf, Err(rank)) => Some(self.leaves[leaf].item(rank - 1)),
        }
    }

    /// Inserts an item, and returns the item that it replaces.
    pub(super) fn insert(&mut self, item: T) -> Option<T> {
        let (leaf, rank) = self.seek(item.key());
        let before = self.leaves[leaf].fingerprint;
        let old = self.leaves[leaf].insert(rank, item);
        let change = self.leaves[leaf].fingerprint.wrapping_sub(before);
        self.fingerprint = self.fingerprint.wrapping_add(change);
        self.len += usize::from(old.is_none());
        if self.leaves[leaf].len() == LEAF {
            // When appending to the last leaf, move only the new item into a new leaf. Inserting
            // keys in order then produces full leaves instead of half-empty ones.
            let is_last = rank == Err(LEAF - 1) && leaf + 1 == self.leaves.len();
            let right = self.leaves[leaf].split_off(if is_last { LEAF - 1 } else { LEAF / 2 });
            self.heads.insert(leaf, head(&right.bound));
            self.leaves.insert(leaf + 1, right);
            for leaf in [leaf, leaf + 1] {
                let prefix = self.prefix(leaf);
                self.leaves[leaf].set_prefix(prefix);
            }
        }
        old
    }

    pub(super) fn remove(&mut self, key: &[u8]) -> Option<T> {
        let (leaf, Ok(rank)) = self.seek(key) else { return None };
        let old = self.leaves[leaf].remove(rank);
        self.fingerprint = self.fingerprint.wrapping_sub(old.fingerprint());
        self.len -= 1;
        let left = leaf.saturating_sub(1);
        if let [a, b, ..] = &self.leaves[left..]
            && (self.leaves[leaf].len() == 0 || a.len() + b.len() <= LEAF / 2)
        {
            let _ = self.heads.remove(left);
            let right = self.leaves.remove(left + 1);
            let prefix = self.prefix(left);
            self.leaves[left].append(right, prefix);
        }
        Some(old)
    }

    /// The items from this key on, in order.
    pub(super) fn from<'a>(&'a self, start: &[u8]) -> impl Iterator<Item = &'a T> + use<'a, T> {
        self.slices(start, None).flat_map(|(leaf, ranks)| leaf.items(ranks))
    }

    pub(super) fn range<'a>(&'a self, range: &Range) -> impl Iterator<Item = &'a T> + use<'a, T> {
        self.slices(&range.start, range.end.as_deref()).flat_map(|(leaf, ranks)| leaf.items(ranks))
    }

    pub(super) fn count(&self, range: &Range) -> usize {
        self.slices(&range.start, range.end.as_deref()).map(|(_, ranks)| ranks.len()).sum()
    }

    pub(super) fn fingerprint_of(&self, range: &Range) -> u128 {
        sum(self.slices(&range.start, range.end.as_deref()).map(|(leaf, ranks)| {
            let is_whole = ranks.len() == leaf.len();
            if is_whole { leaf.fingerprint } else { sum(leaf.items(ranks).map(T::fingerprint)) }
        }))
    }

    /// Splits a range into `parts` subranges with about equally many items, using the shortest
    /// possible bounds. The range must contain at least `parts` items.
    pub(super) fn split(&self, range: &Range, parts: usize) -> Vec<Range> {
        let count = self.count(range);
        let mut ranges = Vec::new();
        let mut start = range.start.clone();
        for part in 1..parts {
            let items = count * part / parts - count * (part - 1) / parts;
            let [last, next] = [items - 1, items].map(|skipped| self.nth(&start, skipped).key());
            let end = separator(last, next).to_vec();
            ranges.push(Range { start, end: Some(end.clone()) });
            start = end;
        }
        ranges.push(Range { start, end: range.end.clone() });
        ranges
    }

    fn nth(&self, start: &[u8], mut skipped: usize) -> &T {
        for (leaf, ranks) in self.slices(start, None) {
            match skipped.checked_sub(ranks.len()) {
                Some(rest) => skipped = rest,
                None => return leaf.item(ranks.start + skipped),
            }
        }
        unreachable!("the items were counted")
    }

    /// The leaf for a key, and the result of a binary search in it.
    fn seek(&self, key: &[u8]) -> (usize, Result<usize, usize>) {
        let head = head(key);
        let mut leaf = match self.heads.last() {
            // Fast path for copying a replica, whose keys arrive in order.
            Some(last) if *last < head => self.heads.len(),
            _ => self.heads.partition_point(|other| *other <= head),
        };
        if self.heads[..leaf].last() == Some(&head) {
            let first = self.heads.partition_point(|other| *other < head);
            leaf = first + self.leaves[first + 1..=leaf].partition_point(|it| *it.bound <= *key);
        }
        (leaf, self.leaves[leaf].search(key))
    }

    /// The length of the prefix that a leaf's bound shares with the next leaf's bound. Every key in
    /// the leaf starts with this prefix.
    fn prefix(&self, leaf: usize) -> usize {
        let end = self.leaves.get(leaf + 1).map_or(&[][..], |next| &next.bound);
        shared_prefix(&self.leaves[leaf].bound, end)
    }

    /// The leaves that a range touches, each with the ranks of its items in that range.
    fn slices<'a>(
        &'a self,
        start: &[u8],
        end: Option<&[u8]>,
    ) -> impl Iterator<Item = (&'a Leaf<T>, ops::Range<usize>)> + use<'a, T> {
        let position = |key| {
            let (leaf, Ok(rank) | Err(rank)) = self.seek(key);
            (leaf, rank)
        };
        let start = position(start);
        let end = end.map_or((self.leaves.len(), 0), position).max(start);
        self.leaves.iter().enumerate().take(end.0 + 1).skip(start.0).map(move |(at, leaf)| {
            let first = if at == start.0 { start.1 } else { 0 };
            (leaf, first..if at == end.0 { end.1 } else { leaf.len() })
        })
    }
}

pub(super) fn sum(fingerprints: impl Iterator<Item = u128>) -> u128 {
    fingerprints.fold(0, u128::wrapping_add)
}

pub(super) fn shared_prefix(a: &[u8], b: &[u8]) -> usize {
    a.iter().zip(b).take_while(|(a, b)| a == b).count()
}

/// The shortest prefix of `key` that sorts after `before`.
pub(super) fn separator<'a>(before: &[u8], key: &'a [u8]) -> &'a [u8] {
    &key[..=shared_prefix(before, key)]
}

impl<T> Tree<T> {
    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.leaves.iter().flat_map(|leaf| leaf.items(0..leaf.len()))
    }
}

impl<T> Default for Tree<T> {
    fn default() -> Self {
        Self { leaves: Vec::from([Leaf::default()]), heads: Vec::new(), len: 0, fingerprint: 0 }
    }
}

impl<T: PartialEq> PartialEq for Tree<T> {
    fn eq(&self, other: &Self) -> bool {
        self.fingerprint == other.fingerprint && self.iter().eq(other.iter())
    }
}

impl<T: Eq> Eq for Tree<T> {}

impl<T> Hash for Tree<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.fingerprint.hash(state);
    }
}

impl<T: fmt::Debug> fmt::Debug for Tree<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl<T: Serialize> Serialize for Tree<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Vec::from_iter(self.iter()).serialize(serializer)
    }
}

impl<'de, T: Item + Deserialize<'de>> Deserialize<'de> for Tree<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut tree = Self::default();
        Vec::deserialize(deserializer)?.into_iter().for_each(|item| drop(tree.insert(item)));
        Ok(tree)
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    type Pair = ([u8; 40], u8);

    /// Builds keys that share long prefixes. Searches then cannot rely on the cached first bytes of
    /// a key, and must compare whole keys.
    fn key(number: u16) -> [u8; 40] {
        let mut key = [0; 40];
        key[1] = (number / 700) as u8;
        key[30] = (number % 700 / 250) as u8;
        key[39] = (number % 700 % 250) as u8;
        key
    }

    impl Item for Pair {
        fn key(&self) -> &[u8] {
            &self.0
        }

        fn fingerprint(&self) -> u128 {
            fingerprint(&[&self.0[..], &[self.1]].concat())
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        /// Runs of keys are inserted or removed, so that leaves split and merge.
        #[test]
        fn a_tree_behaves_as_an_ordered_map(
            runs in prop::collection::vec((0..1500_u16, 1..600_u16, prop::option::of(0..3_u8)), 1..10),
            (start, end, parts) in (0..1000_u16, 0..2500_u16, 2..17_usize),
        ) {
            let (mut tree, mut map) = (Tree::<Pair>::default(), BTreeMap::new());
            for (first, length, value) in runs {
                for key in (first..first + length).map(key) {
                    let (ours, theirs) = match value {
                        Some(value) => (tree.insert((key, value)), map.insert(key, value)),
                        None => (tree.remove(&key), map.remove(&key)),
                    };
                    prop_assert_eq!(ours.map(|it| it.1), theirs);
                }
            }
            let all: Vec<Pair> = map.into_iter().collect();
            prop_assert!(tree.iter().eq(&all) && tree.len() == all.len());
            prop_assert_eq!(tree.fingerprint(), sum(all.iter().map(Pair::fingerprint)));

            let (start, end) = (key(start), key(end));
            prop_assert_eq!(tree.at_or_before(&end), all.iter().rfind(|it| it.0 <= end));
            let range = Range { start: start.into(), end: Some(end.into()) };
            let within: Vec<_> = all.iter().filter(|it| (start..end).contains(&it.0)).collect();
            prop_assert_eq!(tree.fingerprint_of(&range), sum(within.iter().map(|it| it.fingerprint())));
            if within.len() >= parts {
                let parts = tree.split(&range, parts);
                prop_assert!(parts.iter().all(|part| tree.count(part).abs_diff(within.len() / parts.len()) <= 1));
                prop_assert!(parts.iter().flat_map(|part| tree.range(part)).eq(within));
            }
        }
    }
}
