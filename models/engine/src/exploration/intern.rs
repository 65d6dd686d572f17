//! Interning for the model checker: each distinct node state or message is stored once and gets a
//! number. A state of the whole cluster is then a short list of numbers.

use std::hash::{BuildHasher, Hash};

use hashbrown::{DefaultHashBuilder, HashTable};

/// Gives equal values the same number, and different values different ones.
pub(crate) struct Interner<T> {
    values: Vec<T>,
    numbers: Numbers,
    hasher: DefaultHashBuilder,
}

impl<T> Default for Interner<T> {
    fn default() -> Self {
        Self {
            values: Vec::new(),
            numbers: Numbers::default(),
            hasher: DefaultHashBuilder::default(),
        }
    }
}

impl<T: Eq + Hash> Interner<T> {
    pub(crate) fn number(&mut self, value: T) -> u32 {
        let hash = self.hasher.hash_one(&value);
        let number =
            self.numbers.find_or_add(hash, &|number| self.values[number as usize] == value);
        if number as usize == self.values.len() {
            self.values.push(value);
        }
        number
    }

    pub(crate) fn value(&self, number: u32) -> &T {
        &self.values[number as usize]
    }

    pub(crate) fn len(&self) -> usize {
        self.values.len()
    }
}

/// A hash table of (hash of a value, number of that value). It is not generic, so that it is
/// compiled only once.
#[derive(Default)]
struct Numbers(HashTable<(u64, u32)>);

impl Numbers {
    /// Returns the number of an equal value, or assigns the next free number.
    fn find_or_add(&mut self, hash: u64, is_equal: &dyn Fn(u32) -> bool) -> u32 {
        let next = self.0.len() as u32;
        let entry = self.0.entry(
            hash,
            |&(known, number)| known == hash && is_equal(number),
            |&(hash, _)| hash,
        );
        entry.or_insert((hash, next)).get().1
    }
}
