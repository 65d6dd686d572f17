//! Finds the watches that follow a key, without visiting the others.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use core::iter;
use core::ops::Bound;

use super::{Keys, WatchId};

/// The watches by their key or prefix. These are bytes, since a search can cut a key within a character.
type Table = BTreeMap<Box<[u8]>, BTreeSet<WatchId>>;

#[derive(Default)]
pub(super) struct Index {
    by_key: Table,
    by_prefix: Table,
}

impl Index {
    pub(super) fn insert(&mut self, keys: &Keys, id: WatchId) {
        let (table, name) = self.locate(keys);
        table.entry(name.into()).or_default().insert(id);
    }

    pub(super) fn remove(&mut self, keys: &Keys, id: WatchId) {
        let (table, name) = self.locate(keys);
        let Some(watches) = table.get_mut(name) else { return };
        watches.remove(&id);
        if watches.is_empty() {
            table.remove(name);
        }
    }

    /// The watches that follow `key`.
    pub(super) fn matching(&self, key: &str) -> impl Iterator<Item = WatchId> {
        let key = key.as_bytes();
        let prefixes = self.candidates(key).filter(|(prefix, _)| key.starts_with(prefix));
        prefixes.map(|(_, watches)| watches).chain(self.by_key.get(key)).flatten().copied()
    }

    /// Visits all watched prefixes of `key`, longest first, and at most one other for each byte of `key`.
    ///
    /// The search walks backwards from `key`. A prefix of `key` that sorts before a visited candidate is
    /// also a prefix of that candidate, so the search jumps to the bytes that the two have in common.
    fn candidates(&self, key: &[u8]) -> impl Iterator<Item = (&[u8], &BTreeSet<WatchId>)> {
        let mut end = Bound::Included(key);
        iter::from_fn(move || {
            let (candidate, watches) =
                self.by_prefix.range::<[u8], _>((Bound::Unbounded, end)).next_back()?;
            let length = iter::zip(key, candidate).take_while(|(a, b)| a == b).count();
            let common = &key[..length];
            let is_prefix = length == candidate.len();
            end = if is_prefix { Bound::Excluded(common) } else { Bound::Included(common) };
            Some((&**candidate, watches))
        })
    }

    fn locate<'k>(&mut self, keys: &'k Keys) -> (&mut Table, &'k [u8]) {
        match keys {
            Keys::Prefix(prefix) => (&mut self.by_prefix, prefix.as_bytes()),
            Keys::Exactly(key) => (&mut self.by_key, key.as_bytes()),
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_search_passes_over_the_watches_of_other_keys() {
        let mut index = Index::default();
        for number in 0..10_000 {
            index.insert(&Keys::Prefix(format!("users/{number}/")), WatchId(number));
        }
        let key = "users/7777/name";
        assert!(index.matching(key).eq([WatchId(7777)]));
        assert!(index.candidates(key.as_bytes()).count() <= key.len());
    }

    proptest! {
        /// The letters ä and ö share their first byte.
        #[test]
        fn the_index_finds_the_same_watches_as_a_scan(
            watches in prop::collection::vec(("[aäö]{0,3}", any::<bool>(), any::<bool>()), 0..30),
            key in "[aäö]{1,4}",
        ) {
            let mut index = Index::default();
            let mut expected = Vec::new();
            for ((name, is_prefix, is_dropped), id) in watches.into_iter().zip((0..).map(WatchId)) {
                let matches = if is_prefix { key.starts_with(&name) } else { key == name };
                let keys = if is_prefix { Keys::Prefix(name) } else { Keys::Exactly(name) };
                index.insert(&keys, id);
                if is_dropped {
                    index.remove(&keys, id);
                } else if matches {
                    expected.push(id);
                }
            }
            let mut found = Vec::from_iter(index.matching(&key));
            found.sort();
            prop_assert_eq!(found, expected);
        }
    }
}
