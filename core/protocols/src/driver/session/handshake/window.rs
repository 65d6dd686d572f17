//! The anti-replay window of a session (RFC 6479).

use serde::{Deserialize, Serialize};

/// The size of the bitmap in 64-bit words, with one bit per datagram. The words form a ring, and
/// the oldest is cleared as a whole when the window advances.
const WORDS: usize = 16;

/// The window size: the number of most recent packet numbers that the bitmap always covers.
const LATEST: u64 = 64 * (WORDS as u64 - 1);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Window {
    /// The number after the greatest one that has arrived.
    next: u64,
    words: [u64; WORDS],
}

impl Window {
    /// Whether `number` has not been received. Numbers older than the window count as received.
    pub(super) fn is_new(&self, number: u64) -> bool {
        if number >= self.next {
            return number < u64::MAX;
        }
        self.next - number <= LATEST && self.words[index(number / 64)] >> (number % 64) & 1 == 0
    }

    /// Records a new number.
    pub(super) fn insert(&mut self, number: u64) {
        let untouched = self.next.div_ceil(64);
        for word in (untouched..=number / 64).take(WORDS) {
            self.words[index(word)] = 0;
        }
        self.next = self.next.max(number + 1);
        self.words[index(number / 64)] |= 1 << (number % 64);
    }
}

fn index(word: u64) -> usize {
    (word % WORDS as u64) as usize
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// Moves the packet number forwards and backwards by random amounts, and compares the
        /// window with an exact set.
        #[test]
        fn a_number_is_new_once(steps in prop::collection::vec((0..12_u32, any::<i64>()), 1..200)) {
            let (mut window, mut arrived) = (Window::default(), BTreeSet::new());
            let mut number = 0_u64;
            for (size, step) in steps {
                number = number.saturating_add_signed(step % (1 << size));
                let latest = arrived.last().is_none_or(|last| number + LATEST > *last);
                prop_assert_eq!(window.is_new(number), latest && !arrived.contains(&number));
                if window.is_new(number) {
                    window.insert(number);
                    arrived.insert(number);
                }
            }
        }
    }

    #[test]
    fn the_greatest_numbers_do_not_overflow() {
        let mut window = Window::default();
        assert!(!window.is_new(u64::MAX));
        window.insert(u64::MAX - 1);
        assert!(!window.is_new(u64::MAX - 1) && window.is_new(u64::MAX - 2) && !window.is_new(0));
    }
}
