//! Received broadcasts that stay together until the application reads them.
//!
//! A *segment*, the datagram-sized unit of broadcast data, can hold hundreds of short messages. The
//! node filters, counts and queues them together, and makes an event of each only when it is read.

use core::ops::Range;
use core::{iter, mem};

use bytes::{Buf, Bytes};
use rumormill_protocols::protocols::streams::part::{LENGTH, REST, slices};

use crate::cluster::{Event, Member};

/// Consecutive broadcasts of one sender, which share a buffer. Yields an [`Event::Message`] for
/// each. Shared with the tokio adapter; not part of the public API.
#[derive(Clone, Debug)]
pub struct Messages {
    from: Member,
    sequences: Range<u64>,
    /// The payload of the only message, or else the length-prefixed payloads of all.
    bytes: Bytes,
}

impl Messages {
    pub(crate) fn one(from: Member, sequence: u64, payload: Bytes) -> Self {
        Self { from, sequences: sequence..sequence + 1, bytes: payload }
    }

    /// The messages of a [delivered batch](rumormill_protocols::protocols::streams::part), numbered from `first`.
    pub(crate) fn of_batch(from: Member, first: u64, mut batch: Bytes) -> Self {
        let count = if batch.starts_with(&REST) { 1 } else { slices(&batch).count() as u64 };
        if count == 1 {
            batch.advance(LENGTH);
        }
        Self { from, sequences: first..first + count, bytes: batch }
    }

    pub(crate) fn sender(&self) -> &Member {
        &self.from
    }

    /// The sequence numbers of the messages that are left.
    pub(crate) fn sequences(&self) -> Range<u64> {
        self.sequences.clone()
    }

    pub(crate) fn len(&self) -> usize {
        (self.sequences.end - self.sequences.start) as usize
    }

    /// The total length of the payloads that are left.
    pub(crate) fn payload_bytes(&self) -> usize {
        let prefixes = if self.len() > 1 { self.len() * LENGTH } else { 0 };
        self.bytes.len() - prefixes
    }

    /// The payloads that are left.
    pub(crate) fn payloads(&self) -> impl Iterator<Item = &[u8]> {
        let (only, batch) = if self.len() == 1 { (1, &[][..]) } else { (0, &self.bytes[..]) };
        iter::repeat_n(&self.bytes[..], only).chain(slices(batch))
    }

    /// Drops the messages before this sequence number.
    pub(crate) fn skip_to(&mut self, sequence: u64) {
        while self.sequences.start < sequence && self.pop().is_some() {}
    }

    /// Removes the first message, and returns its sequence number and payload.
    #[inline]
    fn pop(&mut self) -> Option<(u64, Bytes)> {
        let sequence = self.sequences.next()?;
        if self.sequences.is_empty() {
            return Some((sequence, mem::take(&mut self.bytes)));
        }
        let length = self.bytes.get_u16_le();
        let payload = self.bytes.split_to(length.into());
        if self.len() == 1 {
            self.bytes.advance(LENGTH);
        }
        Some((sequence, payload))
    }
}

impl Iterator for Messages {
    type Item = Event;

    #[inline]
    fn next(&mut self) -> Option<Event> {
        let (sequence, payload) = self.pop()?;
        Some(Event::Message { from: self.from.clone(), sequence, payload })
    }
}

#[cfg(test)]
pub(super) mod tests {
    use alloc::vec::Vec;
    use core::time::Duration;

    use proptest::collection::vec;
    use proptest::prelude::*;
    use rumormill_protocols::protocols::streams::part::append;

    use super::*;
    use crate::cluster::testing::peer;

    fn sender() -> Member {
        Member::new(peer(1), Duration::ZERO)
    }

    pub(in crate::cluster::event) fn batch(first: u64, payloads: &[Vec<u8>]) -> Messages {
        let mut block = Vec::new();
        payloads.iter().for_each(|payload| append(&mut block, &payload.clone().into()));
        Messages::of_batch(sender(), first, block.into())
    }

    fn event(sequence: u64, payload: &[u8]) -> Event {
        Event::Message { from: sender(), sequence, payload: Bytes::copy_from_slice(payload) }
    }

    proptest! {
        #[test]
        fn a_batch_reads_back_from_any_message_on(
            payloads in vec(vec(any::<u8>(), 0..9), 1..9),
            skipped in 0..10_usize,
        ) {
            let mut messages = batch(7, &payloads);
            messages.skip_to(7 + skipped as u64);
            let left = payloads.get(skipped..).unwrap_or_default();
            prop_assert_eq!(Vec::from_iter(messages.payloads()), left);
            prop_assert_eq!(messages.payload_bytes(), left.concat().len());
            let events = (7 + skipped as u64..).zip(left).map(|(number, it)| event(number, it));
            prop_assert_eq!(Vec::from_iter(messages), Vec::from_iter(events));
        }

        #[test]
        fn a_reassembled_message_reads_back(length in 0..70_000_usize) {
            let payload = alloc::vec![u8::MAX; length];
            let messages = Messages::of_batch(sender(), 7, [&REST[..], &payload].concat().into());
            prop_assert_eq!(Vec::from_iter(messages), [event(7, &payload)]);
        }
    }
}
