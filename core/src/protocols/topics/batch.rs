//! Consecutive messages of one topic, in one buffer.

use alloc::vec::Vec;
use core::mem;

use bytes::{Buf, Bytes};
use serde::{Deserialize, Serialize};

use crate::protocols::topics::{Delivery, size};
use crate::subject::Subject;

/// The bytes of a length, which is little-endian.
const PREFIX: usize = size_of::<u16>();

/// Payloads, each after its length. The last has none, so a single payload is a batch as it is.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Batch {
    pub(super) count: u64,
    pub(super) bytes: Bytes,
}

impl Batch {
    pub(crate) fn of(payload: Bytes) -> Self {
        Self { count: 1, bytes: payload }
    }

    /// Whether the bytes hold that many payloads.
    pub(super) fn is_valid(count: u64, bytes: &[u8]) -> bool {
        let last = (1..count).try_fold(bytes, |rest, _| Some(&rest[PREFIX + length(rest)?..]));
        count > 0 && last.is_some()
    }
}

impl Iterator for Batch {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        take(&mut self.count, &mut self.bytes)
    }
}

/// The size of the messages of a batch in a log or a queue.
pub(super) fn size_of_batch(topic: &Subject, count: u64, bytes: &[u8]) -> u64 {
    count * size(Some(topic), &[]) + bytes.len() as u64 - count.saturating_sub(1) * PREFIX as u64
}

/// The length of the first of several payloads, if it is complete.
#[inline]
fn length(bytes: &[u8]) -> Option<usize> {
    let (prefix, rest) = bytes.split_first_chunk()?;
    Some(u16::from_le_bytes(*prefix).into()).filter(|length| *length <= rest.len())
}

#[inline]
fn take(count: &mut u64, bytes: &mut Bytes) -> Option<Bytes> {
    *count = count.checked_sub(1)?;
    if *count == 0 {
        return Some(mem::take(bytes));
    }
    let length = length(bytes)?;
    bytes.advance(PREFIX);
    Some(bytes.split_to(length))
}

/// A batch that can still grow. A payload is copied only when another joins it.
#[derive(Debug)]
pub struct BatchBuilder {
    count: u64,
    earlier: Vec<u8>,
    last: Bytes,
}

impl BatchBuilder {
    /// The longest payload that shares a batch. Our choice: to copy it costs about as much as a step.
    pub const MAX_PAYLOAD: usize = 16 << 10;

    /// Begins with a payload of at most [`MAX_PAYLOAD`](Self::MAX_PAYLOAD) bytes.
    #[must_use]
    pub fn new(first: Bytes) -> Self {
        Self { count: 1, earlier: Vec::new(), last: first }
    }

    /// Avoids regrowth for this many more bytes.
    pub(crate) fn reserve(&mut self, bytes: usize) {
        if self.count == 1 {
            self.earlier.reserve(bytes + 2 * (PREFIX + self.last.len()));
        }
    }

    /// Appends another such payload.
    pub fn push(&mut self, payload: Bytes) {
        self.earlier.extend_from_slice(&(self.last.len() as u16).to_le_bytes());
        self.earlier.extend_from_slice(&mem::replace(&mut self.last, payload));
        self.count += 1;
    }

    /// Ends the batch.
    #[must_use]
    pub fn finish(mut self) -> Batch {
        if self.count == 1 {
            return Batch::of(self.last);
        }
        self.earlier.extend_from_slice(&self.last);
        Batch { count: self.count, bytes: self.earlier.into_boxed_slice().into() }
    }
}

/// An entry in the queue of a subscription: the messages of a batch, or one gap.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Deliveries<P> {
    pub(super) count: u64,
    /// The payload of a message holds the bytes of the batch.
    pub(super) all: Delivery<P>,
}

impl<P> Deliveries<P> {
    pub(super) fn size(&self) -> u64 {
        match &self.all {
            Delivery::Message { topic, payload, .. } => size_of_batch(topic, self.count, payload),
            Delivery::Missed { topic, .. } => size(topic.as_ref(), &[]),
        }
    }

    /// The number of messages that it yields, and of those that it reports as missed.
    pub(crate) fn counts(&self) -> (u64, u64) {
        match self.all {
            Delivery::Message { .. } => (self.count, 0),
            Delivery::Missed { count, .. } => (0, count),
        }
    }

    pub(crate) fn map_publisher<Q>(self, convert: impl FnOnce(P) -> Q) -> Deliveries<Q> {
        Deliveries { count: self.count, all: self.all.map(convert) }
    }
}

impl<P: Clone> Deliveries<P> {
    /// Takes the first delivery, unless it is the last.
    #[inline]
    pub(super) fn split_first(&mut self) -> Option<Delivery<P>> {
        match &mut self.all {
            Delivery::Message { from, topic, payload } if self.count > 1 => {
                let payload = take(&mut self.count, payload)?;
                Some(Delivery::Message { from: from.clone(), topic: topic.clone(), payload })
            }
            _ => None,
        }
    }

    /// Takes the first delivery. After the last one, `rest` is `None`.
    #[inline]
    pub fn pop(rest: &mut Option<Self>) -> Option<Delivery<P>> {
        rest.as_mut()?.split_first().or_else(|| Some(rest.take()?.all))
    }
}

impl<P> From<Delivery<P>> for Deliveries<P> {
    fn from(delivery: Delivery<P>) -> Self {
        Self { count: 1, all: delivery }
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_batch_yields_its_payloads_and_has_their_size(payloads in vec(vec(any::<u8>(), 0..300), 1..9)) {
            let (topic, mut builder) = (Subject::new("a")?, BatchBuilder::new(payloads[0].clone().into()));
            payloads[1..].iter().for_each(|it| builder.push(it.clone().into()));
            let (batch, sizes) = (builder.finish(), payloads.iter().map(|it| size(Some(&topic), it)));
            prop_assert!(Batch::is_valid(batch.count, &batch.bytes));
            prop_assert_eq!(size_of_batch(&topic, batch.count, &batch.bytes), sizes.sum::<u64>());
            prop_assert_eq!(Vec::from_iter(batch), payloads);
        }

        #[test]
        fn any_bytes_are_refused_or_yield_their_count(count in 1..5_u64, bytes in vec(0..2_u8, 0..12)) {
            let is_valid = Batch::is_valid(count, &bytes);
            prop_assert_eq!(Batch { count, bytes: bytes.into() }.count() as u64 == count, is_valid);
        }
    }
}
