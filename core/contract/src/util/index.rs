//! A hash index of the positions in a list.

use alloc::vec::Vec;

/// Maps item hashes to positions in an append-only list. The index is derived from the list, so a
/// type that contains one should leave it out of `Eq` and `Hash`.
///
/// Open addressing with linear probing. At most one slot in four is taken, so the first slot is
/// usually the right one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Index {
    /// Positions in the list, or [`FREE`]. The length is a power of two, or 0.
    slots: Vec<u32>,
}

/// Marks an empty slot. No list is long enough to have this position.
const FREE: u32 = u32::MAX;

/// The inverse of the maximum load factor.
const SPARSE: usize = 4;

impl Index {
    /// Indexes a list of this length. `hash_of` returns the hash of the item at a position.
    pub(crate) fn rebuild(&mut self, length: usize, hash_of: impl Fn(usize) -> u64) {
        let slots = if length == 0 { 0 } else { (SPARSE * length).next_power_of_two() };
        self.slots.clear();
        self.slots.resize(slots, FREE);
        (0..length).for_each(|position| self.put(hash_of(position), position));
    }

    /// Indexes a new item, which is the last of the list, at `position`.
    pub(crate) fn insert(&mut self, position: usize, hash_of: impl Fn(usize) -> u64) {
        if SPARSE * (position + 1) > self.slots.len() {
            self.rebuild(position + 1, hash_of);
        } else {
            self.put(hash_of(position), position);
        }
    }

    /// The position of the item with this hash for which `is_it` is true.
    pub(crate) fn find(&self, hash: u64, is_it: impl Fn(usize) -> bool) -> Option<usize> {
        let mut slot = self.first_slot(hash);
        loop {
            let position = *self.slots.get(slot)?;
            if position == FREE {
                return None;
            }
            if is_it(position as usize) {
                return Some(position as usize);
            }
            slot = self.after(slot);
        }
    }

    fn put(&mut self, hash: u64, position: usize) {
        let mut slot = self.first_slot(hash);
        while self.slots[slot] != FREE {
            slot = self.after(slot);
        }
        self.slots[slot] = position as u32;
    }

    /// The slot at which probing starts. Both halves of the hash are mixed, since either alone may
    /// be poorly distributed for similar items.
    fn first_slot(&self, hash: u64) -> usize {
        (hash ^ hash >> 32) as usize & self.slots.len().wrapping_sub(1)
    }

    fn after(&self, slot: usize) -> usize {
        (slot + 1) & (self.slots.len() - 1)
    }
}
