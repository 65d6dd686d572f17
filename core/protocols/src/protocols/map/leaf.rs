//! A leaf of a [`Tree`](super::tree::Tree), the ordered set that stores the replicated map.
//!
//! The layout minimises cache misses, which dominate the cost of a large map. Items are stored
//! unsorted, and only their 8-byte *slots* are kept in key order. An item's *rank* is its position
//! in that order.
//!
//! A slot holds the item's index and its *head*: the first seven key bytes after the leaf's common
//! prefix. For example, if all keys start with `user/`, the head of `user/1234567890` is `1234567`.
//! A search reads a full key only if the heads are equal.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem;
use core::ops::Range;

use crate::protocols::map::tree::{Item, separator, sum};

#[derive(Clone)]
pub(super) struct Leaf<T> {
    /// The inclusive lower bound of the leaf's keys. The next leaf's bound is the upper one.
    pub(super) bound: Box<[u8]>,
    /// The wrapping sum of the items' hashes.
    pub(super) fingerprint: u128,
    /// The length of the prefix that all keys within the bounds share.
    prefix: usize,
    /// The items, unsorted. At most 256, so that an index fits one byte.
    items: Vec<T>,
    /// One slot per item, in key order: the head, with the item's index in the lowest byte.
    slots: Vec<u64>,
}

impl<T> Leaf<T> {
    pub(super) fn len(&self) -> usize {
        self.items.len()
    }

    pub(super) fn item(&self, rank: usize) -> &T {
        &self.items[index(self.slots[rank])]
    }

    pub(super) fn items(&self, ranks: Range<usize>) -> impl Iterator<Item = &T> {
        self.slots[ranks].iter().map(|slot| &self.items[index(*slot)])
    }
}

impl<T: Item> Leaf<T> {
    /// Finds a key, which must be within the leaf's bounds. Returns `Ok` with its rank, or `Err`
    /// with the rank at which to insert it.
    pub(super) fn search(&self, key: &[u8]) -> Result<usize, usize> {
        let head = self.head(key);
        self.slots.binary_search_by(|slot| {
            (slot & !0xff).cmp(&head).then_with(|| self.items[index(*slot)].key().cmp(key))
        })
    }

    /// Inserts an item at the result of `search`, and returns the item that it replaces.
    pub(super) fn insert(&mut self, at: Result<usize, usize>, item: T) -> Option<T> {
        self.fingerprint = self.fingerprint.wrapping_add(item.fingerprint());
        let old = match at {
            Ok(rank) => mem::replace(&mut self.items[index(self.slots[rank])], item),
            Err(rank) => {
                self.slots.insert(rank, self.head(item.key()) | self.items.len() as u64);
                self.items.push(item);
                return None;
            }
        };
        self.fingerprint = self.fingerprint.wrapping_sub(old.fingerprint());
        Some(old)
    }

    pub(super) fn remove(&mut self, rank: usize) -> T {
        let freed = index(self.slots.remove(rank));
        let old = self.items.swap_remove(freed);
        if let Some(moved) = self.slots.iter_mut().find(|slot| index(**slot) == self.items.len()) {
            *moved = *moved & !0xff | freed as u64;
        }
        self.fingerprint = self.fingerprint.wrapping_sub(old.fingerprint());
        if 8 * self.items.len() < self.items.capacity() {
            self.items.shrink_to_fit();
            self.slots.shrink_to_fit();
        }
        old
    }

    /// Moves the items from `rank` on into a new leaf. The caller must then [set the
    /// prefix](Self::set_prefix) of both leaves.
    pub(super) fn split_off(&mut self, rank: usize) -> Self {
        let bound = separator(self.item(rank - 1).key(), self.item(rank).key()).into();
        self.sort();
        let items = self.items.split_off(rank);
        let mut slots = self.slots.split_off(rank);
        slots.iter_mut().for_each(|slot| *slot -= rank as u64);
        let fingerprint = sum(items.iter().map(T::fingerprint));
        self.fingerprint = self.fingerprint.wrapping_sub(fingerprint);
        Self { bound, fingerprint, prefix: self.prefix, items, slots }
    }

    /// Merges the next leaf into this one. `prefix` is the prefix length of the merged leaf.
    pub(super) fn append(&mut self, mut right: Self, prefix: usize) {
        [&mut *self, &mut right].into_iter().for_each(|leaf| leaf.set_prefix(prefix));
        self.fingerprint = self.fingerprint.wrapping_add(right.fingerprint);
        self.slots.extend(right.slots.iter().map(|slot| slot + self.items.len() as u64));
        self.items.append(&mut right.items);
    }

    /// Sets the length of the prefix that all keys within the bounds share.
    pub(super) fn set_prefix(&mut self, prefix: usize) {
        if mem::replace(&mut self.prefix, prefix) != prefix {
            for rank in 0..self.len() {
                self.slots[rank] = self.head(self.item(rank).key()) | self.slots[rank] & 0xff;
            }
        }
    }

    /// Moves each item to the index of its rank.
    fn sort(&mut self) {
        let mut items: Vec<_> = self.items.drain(..).map(Some).collect();
        for (rank, slot) in self.slots.iter_mut().enumerate() {
            self.items.extend(items[index(*slot)].take());
            *slot = *slot & !0xff | rank as u64;
        }
    }

    fn head(&self, key: &[u8]) -> u64 {
        u64::from_be_bytes(padded(&key[self.prefix..])) & !0xff
    }
}

fn index(slot: u64) -> usize {
    (slot & 0xff) as usize
}

/// The first `N` bytes of a key, padded with zeros. The results sort like the keys, except that
/// different keys may become equal.
pub(super) fn padded<const N: usize>(key: &[u8]) -> [u8; N] {
    key.first_chunk()
        .copied()
        .unwrap_or_else(|| core::array::from_fn(|at| key.get(at).map_or(0, |byte| *byte)))
}

impl<T> Default for Leaf<T> {
    fn default() -> Self {
        let (bound, items, slots) = Default::default();
        Self { bound, fingerprint: 0, prefix: 0, items, slots }
    }
}
