//! The messages in flight. A message to several destinations is stored once.

use super::shelf::Shelf;

#[derive(Debug)]
pub(crate) struct Letters<M>(Shelf<Letter<M>>);

#[derive(Debug)]
struct Letter<M> {
    from: u32,
    message: M,
    /// The number of destinations that it has not reached yet.
    copies: u32,
}

impl<M: Clone> Letters<M> {
    pub(crate) fn new() -> Self {
        Self(Shelf::new())
    }

    /// The key of the next message.
    pub(crate) fn next(&self) -> u32 {
        self.0.next()
    }

    /// Stores a message for at least one destination.
    pub(crate) fn post(&mut self, from: u32, message: M, copies: u32) {
        self.0.put(Letter { from, message, copies });
    }

    /// The message with this key, and its sender.
    pub(crate) fn read(&self, letter: u32) -> (&M, u32) {
        let Letter { message, from, .. } = self.0.get(letter).expect(UNDER_WAY);
        (message, *from)
    }

    /// Takes one copy. The last one is the stored message itself.
    #[inline]
    pub(crate) fn arrive(&mut self, letter: u32) -> (M, u32) {
        let shared = self.0.get_mut(letter).expect(UNDER_WAY);
        if shared.copies > 1 {
            shared.copies -= 1;
            return (shared.message.clone(), shared.from);
        }
        let Letter { message, from, .. } = self.0.take(letter).expect(UNDER_WAY);
        (message, from)
    }
}

const UNDER_WAY: &str = "a message is kept until its last copy has arrived";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_letter_is_kept_until_its_last_copy_has_arrived() {
        let mut letters = Letters::new();
        let first = letters.next();
        letters.post(7, "a", 3);
        assert_ne!(letters.next(), first);
        assert_eq!(letters.read(first), (&"a", 7));
        for _ in 0..3 {
            assert_ne!(letters.next(), first);
            assert_eq!(letters.arrive(first), ("a", 7));
        }
        assert_eq!(letters.next(), first, "its number is free");
        letters.post(8, "b", 1);
        assert_eq!(letters.arrive(first), ("b", 8));
        assert_eq!(letters.next(), first);
    }
}
