//! A leaf of a [`Tree`](super::tree::Tree).
//!
//! A large map is bound by cache misses. So the items of a leaf stay where they are, and only their
//! *slots* are kept in order. Each slot has a *head*: seven bytes of the key, after the prefix that all
//! keys of the leaf share. A search reads a key only if its head is equal.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem;
use core::ops::Range;

use crate::protocols::map::tree::{Item, separator, sum};

#[derive(Clone)]
pub(super) struct Leaf<T> {
    /// Its keys are not less than this one, and are less than the bound of the next leaf.
    pub(super) bound: Box<[u8]>,
    pub(super) fingerprint: u128,
    prefix: usize,
    /// At most 256.
    items: Vec<T>,
    /// In the order of the keys: the head, and in the lowest byte the index of the item.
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
    /// A binary search for a key within the bounds.
    pub(super) fn search(&self, key: &[u8]) -> Result<usize, usize> {
        let head = self.head(key);
        self.slots.binary_search_by(|slot| {
            (slot & !0xff).cmp(&head).then_with(|| self.items[index(*slot)].key().cmp(key))
        })
    }

    /// Inserts at the result of a search, and returns the item that it has found.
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

    /// Both leaves need their [prefix](Self::set_prefix) afterwards.
    pub(super) fn split_off(&mut self, rank: usize) -> Self {
        let bound = separator(self.item(rank - 1).key(), self.item(rank).key()).into();
        self.sort();
        let (items, mut slots) = (self.items.split_off(rank), self.slots.split_off(rank));
        slots.iter_mut().for_each(|slot| *slot -= rank as u64);
        let fingerprint = sum(items.iter().map(T::fingerprint));
        self.fingerprint = self.fingerprint.wrapping_sub(fingerprint);
        Self { bound, fingerprint, prefix: self.prefix, items, slots }
    }

    /// Takes in the next leaf. `prefix` is that of both together.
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

/// The first bytes, followed by zeros. These are ordered as the keys are, or equal.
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
