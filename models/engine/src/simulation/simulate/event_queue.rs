//! The simulator's queue of future events, such as message arrivals, timers and faults, ordered by
//! time.

use std::{array, mem};

/// Each level of the queue uses this many bits of an entry's time to select a slot.
const BITS: u32 = 8;
const SLOTS: usize = 1 << BITS;
const LEVELS: usize = u64::BITS.div_ceil(BITS) as usize;

/// The largest buffer capacity that an empty slot keeps for itself. A larger buffer goes to the
/// pool `spare`, so that the next burst of entries can reuse it in any slot.
const SMALL: usize = 64;

/// A priority queue: entries come out in the order of their times. Entries with equal times keep
/// the order in which they were added.
///
/// The queue is a hierarchy of timing wheels (G. Varghese, T. Lauck, "Hashed and hierarchical
/// timing wheels", 1987). A time is read as a number in base `SLOTS`, with one level for each
/// digit. To place an entry, find the most significant digit in which its time differs from the
/// current time. The position of that digit selects the level, and its value selects the slot. For
/// example, at time `0x1200`, an entry for `0x1534` goes into slot `0x15` of level 1.
///
/// When time reaches a slot of a higher level, its entries move to lower levels, in their order. So
/// an entry moves at most once per level. Entries with equal times are always in the same slot,
/// which preserves their order.
#[derive(Debug)]
pub struct EventQueue<T> {
    /// The time of the last entry that came out. No entry is earlier.
    reached: u64,
    levels: [Level<T>; LEVELS],
    /// The read position in the current slot: how many of its entries have come out. The current
    /// slot is on level 0, and holds the entries for the time `reached`.
    taken: usize,
    pending: usize,
    /// Empty buffers with a capacity above [`SMALL`].
    spare: Vec<Vec<(u64, T)>>,
}

#[derive(Debug)]
struct Level<T> {
    slots: Vec<Vec<(u64, T)>>,
    /// One bit for each slot: whether it has entries.
    occupied: [u64; SLOTS / u64::BITS as usize],
}

impl<T: Copy> Default for EventQueue<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T: Copy> EventQueue<T> {
    /// An empty queue.
    pub fn new() -> Self {
        let levels = array::from_fn(|_| Level::new());
        Self { reached: 0, levels, taken: 0, pending: 0, spare: Vec::new() }
    }

    /// Whether there are no entries.
    pub(crate) fn is_empty(&self) -> bool {
        self.pending == 0
    }

    /// Adds an entry. Its time must not be before that of the last entry that came out.
    #[inline]
    pub fn enter(&mut self, time: u64, entry: T) {
        assert!(time >= self.reached, "an entry must not be in the past");
        self.pending += 1;
        self.put(time, entry);
    }

    /// Removes the next entry, unless its time is after `end`.
    #[inline]
    pub fn next(&mut self, end: u64) -> Option<(u64, T)> {
        loop {
            let slot = self.levels[0].slot(digit(self.reached, 0));
            if let Some(&(time, entry)) = slot.get(self.taken) {
                if time > end {
                    return None;
                }
                self.taken += 1;
                self.pending -= 1;
                return Some((time, entry));
            }
            if !self.advance(end) {
                return None;
            }
        }
    }

    /// Lets `reorder` change the order of the entries with the earliest time, unless that is after `end`. Returns
    /// their number.
    pub(crate) fn reorder_next(
        &mut self,
        end: u64,
        reorder: impl FnOnce(&mut [(u64, T)]),
    ) -> usize {
        if self.next(end).is_none() {
            return 0;
        }
        self.taken -= 1;
        self.pending += 1;
        let ties = &mut self.levels[0].slot_mut(digit(self.reached, 0))[self.taken..];
        reorder(ties);
        ties.len()
    }

    /// Moves `reached` to the earliest entry, and returns false if there is none up to `end`. The
    /// current slot must be exhausted.
    #[cold]
    fn advance(&mut self, end: u64) -> bool {
        let over = digit(self.reached, 0);
        let entries = self.levels[0].take(over);
        self.keep(0, over, entries);
        self.taken = 0;
        for level in 0..LEVELS {
            if let Some((slot, earliest)) = self.levels[level].first() {
                if earliest > end {
                    return false;
                }
                self.reached = earliest;
                if level > 0 {
                    self.spread(level, slot);
                }
                return true;
            }
        }
        false
    }

    /// Moves the entries of a slot to the lower levels, which are empty.
    fn spread(&mut self, level: usize, slot: usize) {
        let mut entries = self.levels[level].take(slot);
        if entries.iter().all(|&(time, _)| time == self.reached) {
            mem::swap(&mut entries, self.levels[0].slot_mut(digit(self.reached, 0)));
        } else {
            for &(time, entry) in &entries {
                self.put(time, entry);
            }
        }
        self.keep(level, slot, entries);
    }

    fn put(&mut self, time: u64, entry: T) {
        let differing = (time ^ self.reached) | 1;
        let level = (differing.ilog2() / BITS) as usize;
        let slot = self.levels[level].slot_mut(digit(time, level));
        if slot.len() == SMALL
            && slot.capacity() == SMALL
            && let Some(mut larger) = self.spare.pop()
        {
            larger.append(slot);
            *slot = larger;
        }
        slot.push((time, entry));
    }

    /// Keeps the buffer of an empty slot for later.
    fn keep(&mut self, level: usize, slot: usize, mut entries: Vec<(u64, T)>) {
        entries.clear();
        if entries.capacity() > SMALL {
            self.spare.push(entries);
        } else {
            self.levels[level].slots[slot] = entries;
        }
    }
}

/// The digit of a time on a level.
fn digit(time: u64, level: usize) -> usize {
    (time >> (level as u32 * BITS)) as usize % SLOTS
}

impl<T> Level<T> {
    fn new() -> Self {
        let slots = (0..SLOTS).map(|_| Vec::new()).collect();
        Self { slots, occupied: [0; SLOTS / u64::BITS as usize] }
    }

    fn slot(&self, slot: usize) -> &[(u64, T)] {
        &self.slots[slot]
    }

    /// Returns a slot for adding entries, and marks it as occupied.
    fn slot_mut(&mut self, slot: usize) -> &mut Vec<(u64, T)> {
        self.occupied[slot / 64] |= 1 << (slot % 64);
        &mut self.slots[slot]
    }

    fn take(&mut self, slot: usize) -> Vec<(u64, T)> {
        self.occupied[slot / 64] &= !(1 << (slot % 64));
        std::mem::take(&mut self.slots[slot])
    }

    /// The first slot with entries, and their earliest time.
    fn first(&self) -> Option<(usize, u64)> {
        let word = self.occupied.iter().position(|&word| word != 0)?;
        let slot = word * 64 + self.occupied[word].trailing_zeros() as usize;
        Some((slot, self.slots[slot].iter().map(|&(time, _)| time).min()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    /// An operation on the queue.
    #[derive(Clone, Copy, Debug)]
    enum Act {
        /// Add an entry this long after the current time.
        Enter(u64),
        /// Remove the next entry within this time.
        Take(u64),
    }

    /// Delays of all magnitudes, many of them equal.
    fn delay() -> impl Strategy<Value = u64> {
        let magnitude = (0..45_u32, 0..4_u64).prop_map(|(bits, steps)| steps << bits);
        prop_oneof![0..3_u64, 1000..1030_u64, magnitude]
    }

    fn act() -> impl Strategy<Value = Act> {
        prop_oneof![3 => delay().prop_map(Act::Enter), 1 => delay().prop_map(Act::Take)]
    }

    proptest! {
        /// Compares the queue with a plain list that is searched for its earliest entry.
        #[test]
        fn entries_come_in_their_order(acts in vec(act(), 0..200)) {
            let (mut queue, mut naive, mut now) = (EventQueue::new(), Vec::new(), 0);
            for (number, act) in acts.into_iter().enumerate() {
                match act {
                    Act::Enter(after) => {
                        queue.enter(now + after, number);
                        naive.push((now + after, number));
                    }
                    Act::Take(after) => {
                        let end = now + after;
                        let first = naive.iter().min().copied().filter(|&(time, _)| time <= end);
                        prop_assert_eq!(queue.next(end), first);
                        naive.retain(|&entry| Some(entry) != first);
                        now = first.map_or(end, |(time, _)| time);
                    }
                }
                prop_assert_eq!(queue.is_empty(), naive.is_empty());
            }
            naive.sort_unstable();
            for entry in naive {
                prop_assert_eq!(queue.next(u64::MAX), Some(entry));
            }
            prop_assert_eq!(queue.next(u64::MAX), None);
        }
    }

    /// A *wave* is a burst of entries with the same time. Each wave must reuse the buffer of the
    /// previous wave.
    #[test]
    fn waves_come_in_their_order() {
        let (mut queue, wave) = (EventQueue::new(), 0..3 * SMALL);
        for time in [100_000, 200_000, 300_001] {
            wave.clone().for_each(|number| queue.enter(time, number));
            queue.enter(time + 1, SMALL);
            let came: Vec<_> = wave.clone().filter_map(|_| queue.next(time)).collect();
            assert_eq!(came, wave.clone().map(|number| (time, number)).collect::<Vec<_>>());
            assert_eq!(queue.next(time + 1), Some((time + 1, SMALL)));
            assert_eq!(queue.spare.len(), 2, "one for each level of the first wave");
        }
    }

    #[test]
    fn the_greatest_time_is_possible() {
        let mut queue = EventQueue::new();
        queue.enter(u64::MAX, 1);
        queue.enter(3, 0);
        assert_eq!(queue.next(2), None);
        assert_eq!(queue.next(3), Some((3, 0)));
        assert_eq!(queue.next(u64::MAX - 1), None);
        assert_eq!(queue.next(u64::MAX), Some((u64::MAX, 1)));
    }
}
