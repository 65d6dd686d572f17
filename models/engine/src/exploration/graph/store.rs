//! The set of states that the model checker has visited. Each state is stored as its encoded bytes,
//! and identified by a number.

use std::hash::BuildHasher;

use hashbrown::DefaultHashBuilder;

/// Numbers states in the order of their discovery.
#[derive(Default)]
pub(crate) struct StateStore {
    /// The encodings of all states, concatenated.
    bytes: Vec<u8>,
    /// For each state, the end of its encoding in `bytes`.
    ends: Vec<u64>,
    numbers: Table,
    hasher: DefaultHashBuilder,
}

/// An open-addressing hash table of state numbers. A look-up reads one memory location, and the
/// cache miss is most of its cost.
#[derive(Default)]
struct Table {
    /// The length is a power of two. At least a quarter of the entries are empty.
    entries: Vec<Entry>,
    occupied: usize,
}

/// A state's number, with its hash: the bytes of a state are compared only if the hashes are equal.
#[derive(Clone, Copy)]
pub(crate) struct Entry {
    number: u32,
    hash: u32,
}

const EMPTY: Entry = Entry { number: u32::MAX, hash: 0 };

impl Table {
    /// The entry at which the search for this hash begins.
    fn first(&self, hash: u32) -> Entry {
        let mask = self.entries.len().wrapping_sub(1);
        self.entries.get(hash as usize & mask).copied().unwrap_or(EMPTY)
    }

    /// Finds the number of the first entry that has this hash and satisfies `is_right`, by linear
    /// probing.
    fn find(&self, hash: u32, mut is_right: impl FnMut(u32) -> bool) -> Option<u32> {
        let mask = self.entries.len().wrapping_sub(1);
        let mut slot = hash as usize & mask;
        while let Some(entry) = self.entries.get(slot)
            && entry.number != EMPTY.number
        {
            if entry.hash == hash && is_right(entry.number) {
                return Some(entry.number);
            }
            slot = (slot + 1) & mask;
        }
        None
    }

    fn insert(&mut self, entry: Entry) {
        if (self.occupied + 1) * 4 > self.entries.len() * 3 {
            let larger = vec![EMPTY; (self.entries.len() * 2).max(16)];
            let entries = std::mem::replace(&mut self.entries, larger).into_iter();
            let occupied = entries.filter(|entry| entry.number != EMPTY.number);
            occupied.for_each(|entry| self.put(entry));
        }
        self.put(entry);
        self.occupied += 1;
    }

    fn put(&mut self, entry: Entry) {
        let mask = self.entries.len() - 1;
        let mut slot = entry.hash as usize & mask;
        while self.entries[slot].number != EMPTY.number {
            slot = (slot + 1) & mask;
        }
        self.entries[slot] = entry;
    }
}

impl StateStore {
    pub(crate) fn len(&self) -> u32 {
        self.ends.len() as u32
    }

    pub(crate) fn get(&self, number: u32) -> &[u8] {
        let start = number.checked_sub(1).map_or(0, |before| self.ends[before as usize]);
        &self.bytes[start as usize..self.ends[number as usize] as usize]
    }

    /// The number of a state, if it was visited.
    pub(crate) fn find(&self, state: &[u8]) -> Option<u32> {
        self.numbers.find(self.hash(state), |number| self.get(number) == state)
    }

    /// Looks up a batch of states, and writes their numbers to `found`.
    ///
    /// Only the first slot of each probe sequence is read, so a visited state may yield `None`. In
    /// return the reads are independent, and the processor overlaps their cache misses.
    pub(crate) fn find_most<'a>(
        &self,
        states: impl Iterator<Item = &'a [u8]> + Clone,
        found: &mut Vec<Option<u32>>,
        entries: &mut Vec<(u32, Entry)>,
    ) {
        entries.clear();
        entries.extend(states.clone().map(|state| {
            let hash = self.hash(state);
            (hash, self.numbers.first(hash))
        }));
        let if_visited = |(&(hash, entry), state): (&(u32, Entry), &[u8])| {
            (entry.hash == hash && entry.number != EMPTY.number && self.get(entry.number) == state)
                .then_some(entry.number)
        };
        found.clear();
        found.extend(entries.iter().zip(states).map(if_visited));
    }

    fn hash(&self, state: &[u8]) -> u32 {
        self.hasher.hash_one(state) as u32
    }

    /// The bytes of memory that are reserved for the states.
    pub(crate) fn bytes_reserved(&self) -> usize {
        self.bytes.capacity()
            + self.ends.capacity() * size_of::<u64>()
            + self.numbers.entries.capacity() * size_of::<Entry>()
    }

    /// Adds the state if it is new. Returns its number, and whether it was new.
    pub(crate) fn insert(&mut self, state: &[u8]) -> (u32, bool) {
        let hash = self.hash(state);
        if let Some(number) = self.numbers.find(hash, |number| self.get(number) == state) {
            return (number, false);
        }
        let number = self.len();
        self.bytes.extend_from_slice(state);
        self.ends.push(self.bytes.len() as u64);
        self.numbers.insert(Entry { number, hash });
        (number, true)
    }
}
