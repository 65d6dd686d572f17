//! Stores the simulator's messages between their sending and their arrival. A message to several
//! destinations is stored only once.

use super::slab::Slab;

#[derive(Debug)]
pub(crate) struct InFlight<M>(Slab<Entry<M>>);

#[derive(Debug)]
struct Entry<M> {
    from: u32,
    message: M,
    /// The number of destinations that the message has not reached yet.
    copies: u32,
}

impl<M: Clone> InFlight<M> {
    pub(crate) fn new() -> Self {
        Self(Slab::new())
    }

    /// The key that the next call of `post` will assign.
    pub(crate) fn next(&self) -> u32 {
        self.0.next()
    }

    /// Stores a message for at least one destination.
    pub(crate) fn post(&mut self, from: u32, message: M, copies: u32) {
        self.0.put(Entry { from, message, copies });
    }

    /// The message with this key, and its sender.
    pub(crate) fn read(&self, key: u32) -> (&M, u32) {
        let Entry { message, from, .. } = self.0.get(key).expect(IS_STORED);
        (message, *from)
    }

    /// Takes one copy of a message, with its sender. Taking the last copy frees the entry.
    #[inline]
    pub(crate) fn arrive(&mut self, key: u32) -> (M, u32) {
        let shared = self.0.get_mut(key).expect(IS_STORED);
        if shared.copies > 1 {
            shared.copies -= 1;
            return (shared.message.clone(), shared.from);
        }
        let Entry { message, from, .. } = self.0.take(key).expect(IS_STORED);
        (message, from)
    }
}

const IS_STORED: &str = "a message is kept until its last copy has arrived";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_kept_until_its_last_copy_has_arrived() {
        let mut in_flight = InFlight::new();
        let first = in_flight.next();
        in_flight.post(7, "a", 3);
        assert_ne!(in_flight.next(), first);
        assert_eq!(in_flight.read(first), (&"a", 7));
        for _ in 0..3 {
            assert_ne!(in_flight.next(), first);
            assert_eq!(in_flight.arrive(first), ("a", 7));
        }
        assert_eq!(in_flight.next(), first, "its number is free");
        in_flight.post(8, "b", 1);
        assert_eq!(in_flight.arrive(first), ("b", 8));
        assert_eq!(in_flight.next(), first);
    }
}
