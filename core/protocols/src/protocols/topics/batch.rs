//! Batches: consecutive messages packed into one buffer.
//!
//! ```text
//! each message but the last:   length, payload      length: 2 bytes, little-endian; top bit set if a topic follows
//!                              length, topic        length: 1 byte; present only if the next message changes topic
//! the last:                    payload
//! ```
//!
//! The first topic is stored outside the buffer. The buffer of a batch with one message is
//! therefore just that message's payload, which does not need to be copied.

use alloc::vec::Vec;
use core::ops::Range;
use core::{iter, mem};

use bytes::{Buf, Bytes};
use rumormill_contract::subject::Subject;
use serde::{Deserialize, Serialize};

use crate::protocols::topics::{Gap, size};

/// The size of a payload's length prefix.
const PREFIX: usize = size_of::<u16>();
/// The bit of the length prefix that announces a new topic for the next message.
const NEW_TOPIC: u16 = 1 << 15;

/// One message or more, in the order of their publication.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Batch {
    /// The topic of the first message.
    pub(super) topic: Subject,
    pub(super) count: u64,
    pub(super) bytes: Bytes,
}

impl Batch {
    /// A single message.
    #[must_use]
    pub fn of(topic: Subject, payload: Bytes) -> Self {
        Self { topic, count: 1, bytes: payload }
    }

    /// Copies topics and payloads into a new batch, or returns `None` if there are none.
    pub(super) fn copy_of<'a>(
        mut messages: impl Iterator<Item = (&'a [u8], &'a [u8])>,
    ) -> Option<Self> {
        let (topic, first) = messages.next()?;
        let topic = Subject::from_bytes(Bytes::copy_from_slice(topic))?;
        let mut builder = BatchBuilder::new(topic, Bytes::copy_from_slice(first));
        messages.for_each(|(topic, payload)| builder.push(topic, payload));
        Some(builder.finish())
    }

    pub(super) fn records(&self) -> Records<'_> {
        Records::new(&self.topic, self.count, &self.bytes)
    }

    /// Whether the batch has several topics.
    pub(super) fn is_mixed(&self) -> bool {
        self.records().runs().nth(1).is_some()
    }

    /// The gaps to report if the batch is lost.
    pub(super) fn gaps(&self, version: u64) -> impl Iterator<Item = Gap> {
        self.records().runs().map(move |run| run.gap(version))
    }

    /// Splits the batch into single messages.
    pub(super) fn singles(&self) -> impl Iterator<Item = Self> {
        let mut rest = self.records();
        let whole = (self.count == 1).then(|| self.clone());
        let parts = iter::from_fn(move || Self::copy_of(rest.split_to((self.count > 1).into())));
        parts.chain(whole)
    }

    /// Splits the batch at topic changes. `differs` is called with the topics in order. Whenever it
    /// returns `true`, a new part begins with that topic.
    ///
    /// The parts are copies, so that a queued part does not keep the whole buffer alive.
    pub(super) fn split(self, mut differs: impl FnMut(&[u8]) -> bool) -> Parts {
        let mut parts = Vec::new();
        let mut rest = self.records();
        let mut count = 0;
        for run in self.records().runs().filter(|run| run.count < self.count) {
            if differs(run.topic) {
                parts.extend(Self::copy_of(rest.split_to(mem::take(&mut count))));
            }
            count += run.count;
        }
        let last = if parts.is_empty() { Some(self) } else { Self::copy_of(rest) };
        parts.into_iter().chain(last)
    }
}

/// The parts of a batch. A batch that stays whole needs no allocation.
pub(super) type Parts<T = Batch> = iter::Chain<alloc::vec::IntoIter<T>, core::option::IntoIter<T>>;

/// The first of several messages in a buffer.
struct Record<'a> {
    payload: &'a [u8],
    next_topic: Option<&'a [u8]>,
    rest: &'a [u8],
}

impl<'a> Record<'a> {
    #[inline]
    fn read(bytes: &'a [u8]) -> Option<Self> {
        let (prefix, rest) = bytes.split_first_chunk()?;
        let prefix = u16::from_le_bytes(*prefix);
        let (payload, rest) = rest.split_at_checked((prefix & !NEW_TOPIC).into())?;
        if prefix & NEW_TOPIC == 0 {
            return Some(Self { payload, next_topic: None, rest });
        }
        let (length, rest) = rest.split_first()?;
        let (topic, rest) = rest.split_at_checked((*length).into())?;
        Some(Self { payload, next_topic: Some(topic), rest })
    }
}

/// Whether the bytes are a well-formed batch of `count` messages.
pub(super) fn is_valid(count: u64, bytes: &[u8]) -> bool {
    let last = (1..count).try_fold(bytes, |rest, _| {
        Some(Record::read(rest).filter(|it| it.next_topic.is_none_or(Subject::is_valid))?.rest)
    });
    count > 0 && last.is_some()
}

/// Removes the first message from a batch of at least two, without copying. Updates `topic` and
/// `bytes` to describe the remaining batch.
#[inline]
pub(super) fn take_first(topic: &mut Subject, bytes: &mut Bytes) -> Option<(Subject, Bytes)> {
    let Record { payload, next_topic, rest } = Record::read(bytes)?;
    let next = match next_topic {
        Some(next) => Subject::from_bytes(bytes.slice_ref(next))?,
        None => topic.clone(),
    };
    let payload = bytes.slice_ref(payload);
    bytes.advance(bytes.len() - rest.len());
    Some((mem::replace(topic, next), payload))
}

/// The topics and payloads of a batch, or of a part of it.
#[derive(Clone)]
pub(super) struct Records<'a> {
    pub(super) topic: &'a [u8],
    pub(super) count: u64,
    /// How many more messages the buffer holds after these `count`.
    beyond: u64,
    bytes: &'a [u8],
}

impl<'a> Records<'a> {
    pub(super) fn new(topic: &'a Subject, count: u64, bytes: &'a [u8]) -> Self {
        Self { topic: topic.as_bytes(), count, beyond: 0, bytes }
    }

    /// The number of bytes that these messages count against the limit of a send window or a
    /// receive queue.
    pub(super) fn size(self) -> u64 {
        self.map(|(topic, payload)| size(topic, payload)).sum()
    }

    /// Splits the messages into *runs*: consecutive messages with the same topic.
    pub(super) fn runs(mut self) -> impl Iterator<Item = Self> {
        iter::from_fn(move || {
            let start = self.clone();
            self.next()?;
            while core::ptr::eq(self.topic, start.topic) && self.next().is_some() {}
            Some(start.until(&self))
        })
    }

    /// The gap that reports this run as lost.
    pub(super) fn gap(&self, version: u64) -> Gap {
        Gap { version, topic: self.subject(), count: self.count }
    }

    /// A copy of the first topic.
    pub(super) fn subject(&self) -> Option<Subject> {
        Subject::from_bytes(Bytes::copy_from_slice(self.topic))
    }

    fn split_to(&mut self, count: u64) -> Self {
        let start = self.clone();
        self.take(count as usize).for_each(drop);
        start.until(self)
    }

    fn until(self, rest: &Self) -> Self {
        Self { count: self.count - rest.count, beyond: self.beyond + rest.count, ..self }
    }
}

impl<'a> Iterator for Records<'a> {
    type Item = (&'a [u8], &'a [u8]);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.count = self.count.checked_sub(1)?;
        if self.count + self.beyond == 0 {
            return Some((self.topic, self.bytes));
        }
        let Record { payload, next_topic, rest } = Record::read(self.bytes)?;
        let topic = self.topic;
        self.topic = next_topic.unwrap_or(topic);
        self.bytes = rest;
        Some((topic, payload))
    }
}

/// A batch that can still grow. The first payload is copied only when another joins it.
#[derive(Debug)]
pub struct BatchBuilder {
    first: Batch,
    count: u64,
    /// The encoded messages. The last payload keeps its length prefix until `finish`.
    buffer: Vec<u8>,
    /// The position of the last length prefix.
    last: usize,
    /// The position of the latest topic, or `None` while the topic has not changed.
    topic: Option<Range<usize>>,
}

impl BatchBuilder {
    /// The maximum size of a payload that is batched with others. Above this size, copying it would
    /// cost more than handling it separately.
    pub const MAX_PAYLOAD: usize = 16 << 10;

    /// Begins with a payload of at most [`MAX_PAYLOAD`](Self::MAX_PAYLOAD) bytes.
    #[must_use]
    pub fn new(topic: Subject, first: Bytes) -> Self {
        Self { first: Batch::of(topic, first), count: 1, buffer: Vec::new(), last: 0, topic: None }
    }

    /// Reserves buffer space for `bytes` more bytes. Has no effect once a second message was added.
    pub fn reserve(&mut self, bytes: usize) {
        if self.count == 1 {
            self.buffer.reserve(bytes + 2 * (PREFIX + self.first.bytes.len()));
        }
    }

    fn last_topic(&self) -> &[u8] {
        self.topic.clone().map_or(self.first.topic.as_bytes(), |range| &self.buffer[range])
    }

    /// The topic of each run of messages in the batch.
    pub fn topics(&self) -> impl Iterator<Item = &[u8]> {
        Records::new(&self.first.topic, self.count, &self.buffer).runs().map(|run| run.topic)
    }

    /// Appends a message. The topic must be valid, and the payload at most `MAX_PAYLOAD` bytes.
    pub fn push(&mut self, topic: &[u8], payload: &[u8]) {
        if self.count == 1 {
            let first = mem::take(&mut self.first.bytes);
            self.write(&first);
        }
        if topic != self.last_topic() {
            self.buffer[self.last + 1] |= NEW_TOPIC.to_le_bytes()[1];
            self.buffer.push(topic.len() as u8);
            self.topic = Some(self.buffer.len()..self.buffer.len() + topic.len());
            self.buffer.extend_from_slice(topic);
        }
        self.write(payload);
        self.count += 1;
    }

    fn write(&mut self, payload: &[u8]) {
        self.last = self.buffer.len();
        self.buffer.extend_from_slice(&(payload.len() as u16).to_le_bytes());
        self.buffer.extend_from_slice(payload);
    }

    /// Ends the batch.
    #[must_use]
    pub fn finish(mut self) -> Batch {
        if self.count == 1 {
            return self.first;
        }
        self.buffer.drain(self.last..self.last + PREFIX);
        Batch { count: self.count, bytes: self.buffer.into_boxed_slice().into(), ..self.first }
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::String;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    /// Building blocks of test input: length prefixes with and without the topic bit, and topics.
    const PIECES: &[&[u8]] = &[b"\0\0", b"\0\x80\x01", b"\x01", b"a", b"*"];

    fn build(messages: &[(String, Vec<u8>)]) -> Batch {
        let (topic, first) = messages[0].clone();
        let mut builder = BatchBuilder::new(topic.parse().expect("it is valid"), first.into());
        messages[1..].iter().for_each(|(topic, payload)| builder.push(topic.as_bytes(), payload));
        let runs = messages.chunk_by(|one, next| one.0 == next.0);
        assert!(builder.topics().eq(runs.map(|run| run[0].0.as_bytes())));
        builder.finish()
    }

    fn read(Batch { mut topic, count, mut bytes }: Batch) -> Option<Vec<(String, Vec<u8>)>> {
        let earlier: Vec<_> =
            (1..count).map(|_| take_first(&mut topic, &mut bytes)).collect::<Option<_>>()?;
        Some(
            earlier
                .into_iter()
                .chain([(topic, bytes)])
                .map(|it| (it.0.into(), it.1.into()))
                .collect(),
        )
    }

    #[test]
    fn a_batch_of_one_topic_repeats_no_topic() {
        let bytes = |topics: [&str; 3]| build(&topics.map(|it| (it.into(), b"x".into()))).bytes;
        assert_eq!(bytes(["a", "a", "a"]), b"\x01\0x\x01\0xx"[..]);
        assert_eq!(bytes(["a", "b", "b"]), b"\x01\x80x\x01b\x01\0xx"[..]);
    }

    proptest! {
        #[test]
        fn a_batch_and_its_parts_yield_its_messages(
            messages in vec(("a|b|a\\.é|x{255}", vec(any::<u8>(), 0..300)), 1..9),
        ) {
            let (batch, mut initial) = (build(&messages), 0);
            let sizes = messages.iter().map(|(topic, payload)| size(topic.as_bytes(), payload));
            prop_assert!(is_valid(batch.count, &batch.bytes));
            prop_assert_eq!(batch.records().size(), sizes.sum::<u64>());
            prop_assert!(batch.singles().eq(messages.chunks(1).map(build)));
            let runs = messages.chunk_by(|one, next| one.0 == next.0);
            let gaps = runs.map(|run| (run[0].0.parse().ok(), run.len() as u64));
            prop_assert!(batch.gaps(0).map(|it| (it.topic, it.count)).eq(gaps));
            let parts = batch.clone().split(|topic| mem::replace(&mut initial, topic[0]) != topic[0]);
            prop_assert!(parts.eq(messages.chunk_by(|one, next| one.0[..1] == next.0[..1]).map(build)));
            prop_assert_eq!(read(batch), Some(messages));
        }

        #[test]
        fn any_bytes_are_refused_or_yield_their_count(
            count in 1..5_u64,
            pieces in vec(prop::sample::select(PIECES), 0..9),
        ) {
            let batch = Batch { topic: Subject::new("a")?, count, bytes: pieces.concat().into() };
            prop_assert_eq!(is_valid(count, &batch.bytes), read(batch).is_some());
        }
    }
}
