//! A slab: a store in which each item has a small integer key.
//!
//! The simulator keeps messages and timers in slabs, so that its event queue needs to hold only
//! their keys.

/// A store that assigns a key to each item, and reuses the keys of removed items.
#[derive(Debug)]
pub struct Slab<T> {
    slots: Vec<Option<T>>,
    free: Vec<u32>,
}

impl<T> Default for Slab<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T> Slab<T> {
    /// An empty slab.
    pub fn new() -> Self {
        Self { slots: Vec::new(), free: Vec::new() }
    }

    /// The key of the next item.
    pub(crate) fn next(&self) -> u32 {
        self.free.last().copied().unwrap_or(self.slots.len() as u32)
    }

    /// Stores an item, and returns its key.
    pub fn put(&mut self, item: T) -> u32 {
        if let Some(key) = self.free.pop() {
            self.slots[key as usize] = Some(item);
            return key;
        }
        self.slots.push(Some(item));
        self.slots.len() as u32 - 1
    }

    pub(crate) fn get(&self, key: u32) -> Option<&T> {
        self.slots.get(key as usize)?.as_ref()
    }

    pub(crate) fn get_mut(&mut self, key: u32) -> Option<&mut T> {
        self.slots.get_mut(key as usize)?.as_mut()
    }

    /// Removes an item; `None` if there is none.
    pub fn take(&mut self, key: u32) -> Option<T> {
        let item = self.slots.get_mut(key as usize)?.take()?;
        self.free.push(key);
        if self.free.len() == self.slots.len() {
            // The slab is empty. Reset it, so that later items are adjacent in memory again.
            self.slots.clear();
            self.free.clear();
        }
        Some(item)
    }
}
