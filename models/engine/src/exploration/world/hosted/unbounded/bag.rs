//! Interned multisets (*bags*) of messages. Each message in a bag has either a finite number of
//! copies or an endless supply.
//!
//! The search without a bound on the messages in flight uses bags as the nodes' inboxes. An endless
//! supply models a message that can be sent again and again, such as a heartbeat.

use crate::intern::Interner;
use crate::world::transitions::state::Flight;

/// The id of the empty bag.
pub(super) const EMPTY: u32 = 0;
/// The count of a message that can be delivered any number of times.
pub(super) const ENDLESS: u8 = u8::MAX;

/// A message and its number of copies.
pub(super) type Entry = (Flight, u8);

/// All bags of a search. Each is sorted by message.
pub(super) struct Bags {
    interner: Interner<Box<[Entry]>>,
    entries: usize,
}

impl Bags {
    pub(super) fn new() -> Self {
        let mut bags = Self { interner: Interner::default(), entries: 0 };
        bags.number(Vec::new());
        bags
    }

    pub(super) fn get(&self, bag: u32) -> &[Entry] {
        self.interner.value(bag)
    }

    /// Interns the bag with these entries, and returns its id. The counts of equal messages are
    /// added.
    pub(super) fn number(&mut self, entries: Vec<Entry>) -> u32 {
        self.widened(entries, ENDLESS)
    }

    /// Like [`number`](Self::number), but a count above `max_copies` becomes endless.
    pub(super) fn widened(&mut self, mut entries: Vec<Entry>, max_copies: u8) -> u32 {
        entries.sort_unstable();
        let merged = entries.chunk_by(|a, b| a.0 == b.0).filter_map(|same| {
            let copies = same.iter().fold(0_u8, |sum, it| sum.saturating_add(it.1));
            (copies > 0).then_some((same[0].0, if copies > max_copies { ENDLESS } else { copies }))
        });
        let known = self.interner.len();
        let bag = self.interner.number(merged.collect());
        if self.interner.len() > known {
            self.entries += self.get(bag).len();
        }
        bag
    }

    /// Whether `large` has at least as many copies of each message as `small`.
    pub(super) fn covers(&self, large: u32, small: u32) -> bool {
        if large == small {
            return true;
        }
        let mut rest = self.get(large).iter();
        self.get(small).iter().all(|(message, copies)| {
            rest.find(|it| it.0 == *message).is_some_and(|it| it.1 >= *copies)
        })
    }

    /// A 64-bit Bloom filter of the bag's messages, as a quick test before `covers`. If bag A
    /// covers bag B, every bit of B's signature is also set in A's.
    pub(super) fn signature(&self, bag: u32) -> u64 {
        let bit = |it: Flight| it.message.wrapping_add(23 * u32::from(it.from.0 % 61)) % 64;
        self.get(bag).iter().fold(0, |bits, it| bits | 1 << bit(it.0))
    }

    pub(super) fn has_messages(&self) -> bool {
        self.entries > 0
    }

    pub(super) fn bytes(&self) -> usize {
        /// The estimated bytes per bag for its pointer, its slot in the interner and the
        /// allocator's header.
        const OVERHEAD: usize = 64;
        self.entries * size_of::<Entry>() + self.interner.len() * OVERHEAD
    }
}
