//! Counts how much of a shared resource each consumer holds. Queries use these counts to divide
//! capacity fairly among members and handlers.

use alloc::collections::BTreeMap;
use alloc::collections::btree_map::Entry;

use serde::{Deserialize, Serialize};

/// A sum for each key. A key takes no memory once its sum has returned to zero.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Tally<K: Ord>(BTreeMap<K, u64>);

impl<K: Ord> Tally<K> {
    /// The amount of a key; zero if it has none.
    pub fn get(&self, key: &K) -> u64 {
        self.0.get(key).copied().unwrap_or_default()
    }

    /// Raises the amount of a key.
    pub fn add(&mut self, key: K, amount: u64) {
        *self.0.entry(key).or_default() += amount;
    }

    /// Lowers the amount of a key.
    pub fn subtract(&mut self, key: K, amount: u64) {
        match self.0.entry(key) {
            Entry::Occupied(sum) if *sum.get() <= amount => _ = sum.remove(),
            entry => _ = entry.and_modify(|sum| *sum -= amount),
        }
    }
}

impl<K: Ord> Default for Tally<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}
