//! A leaf of a [`Tree`](super::tree::Tree).
//!
//! Each key is in an allocation of its own, so a comparison would miss the cache. A search therefore
//! compares *heads*: the first eight bytes after the prefix that all keys of the leaf share.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem;

use crate::protocols::map::tree::{Item, separator, sum};

#[derive(Clone)]
pub(super) struct Leaf<T> {
    /// Its keys are not less than this one, and are less than the bound of the next leaf.
    pub(super) bound: Box<[u8]>,
    pub(super) items: Vec<T>,
    pub(super) fingerprint: u128,
    prefix: usize,
    heads: Vec<u64>,
}

impl<T: Item> Leaf<T> {
    /// A binary search for a key within the bounds.
    pub(super) fn search(&self, key: &[u8]) -> Result<usize, usize> {
        let head = self.head(key);
        let first = self.heads.partition_point(|other| *other < head);
        let ties = self.heads[first..].iter().take_while(|other| **other == head).count();
        let found = self.items[first..][..ties].binary_search_by(|item| item.key().cmp(key));
        found.map(|index| first + index).map_err(|index| first + index)
    }

    /// Inserts at the result of a search, and returns the item that it has found.
    pub(super) fn insert(&mut self, at: Result<usize, usize>, item: T) -> Option<T> {
        self.fingerprint = self.fingerprint.wrapping_add(item.fingerprint());
        let old = match at {
            Ok(index) => mem::replace(&mut self.items[index], item),
            Err(index) => {
                self.heads.insert(index, self.head(item.key()));
                self.items.insert(index, item);
                return None;
            }
        };
        self.fingerprint = self.fingerprint.wrapping_sub(old.fingerprint());
        Some(old)
    }

    pub(super) fn remove(&mut self, index: usize) -> T {
        let (_, old) = (self.heads.remove(index), self.items.remove(index));
        self.fingerprint = self.fingerprint.wrapping_sub(old.fingerprint());
        if 8 * self.items.len() < self.items.capacity() {
            self.items.shrink_to_fit();
            self.heads.shrink_to_fit();
        }
        old
    }

    /// Both leaves must be [indexed](Self::index) afterwards.
    pub(super) fn split_off(&mut self, at: usize) -> Self {
        let bound = separator(self.items[at - 1].key(), self.items[at].key()).into();
        let (items, heads) = (self.items.split_off(at), self.heads.split_off(at));
        let fingerprint = sum(items.iter().map(T::fingerprint));
        self.fingerprint = self.fingerprint.wrapping_sub(fingerprint);
        Self { bound, items, fingerprint, prefix: self.prefix, heads }
    }

    /// The leaf must be [indexed](Self::index) afterwards.
    pub(super) fn append(&mut self, right: Self) {
        self.fingerprint = self.fingerprint.wrapping_add(right.fingerprint);
        self.items.extend(right.items);
    }

    /// Sets the length of the prefix that all keys within the bounds share.
    pub(super) fn index(&mut self, prefix: usize) {
        if mem::replace(&mut self.prefix, prefix) != prefix || self.heads.len() != self.items.len()
        {
            self.heads = self.items.iter().map(|item| self.head(item.key())).collect();
        }
    }

    fn head(&self, key: &[u8]) -> u64 {
        let mut head = [0; 8];
        head.iter_mut().zip(&key[self.prefix..]).for_each(|(head, byte)| *head = *byte);
        u64::from_be_bytes(head)
    }
}

impl<T> Default for Leaf<T> {
    fn default() -> Self {
        let (bound, items, heads) = Default::default();
        Self { bound, items, fingerprint: 0, prefix: 0, heads }
    }
}
