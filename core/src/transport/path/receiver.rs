//! The receiving end of a path: it orders the chunks, reassembles fragments and acknowledges.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;
use core::ops::Range;
use core::time::Duration;

use arrayvec::ArrayVec;
use bytes::Bytes;

use super::packet::{Ack, Data};
use super::{ACK_DELAY, Chunk};
use crate::driver::MAX_DATAGRAM;
use crate::wire::DEFAULT_MAX_DATAGRAM;

#[derive(Default)]
pub(crate) struct Receiver {
    next: u64,
    /// The chunks before this number are not waited for.
    floor: u64,
    /// The chunks that have not been read, and the sum of their lengths.
    chunks: BTreeMap<u64, Chunk>,
    buffered: usize,
    /// The beginning of a message.
    fragments: Vec<u8>,
    /// The serial of the latest packet, and when it arrived.
    latest: (u64, Duration),
    ack_deadline: Option<Duration>,
}

impl Receiver {
    /// Takes a packet that asks for an acknowledgement, and returns the encoded messages that it
    /// completes. Unless `may_wait`, a chunk out of order and a long incomplete message are dropped.
    pub(crate) fn on_packet(
        &mut self,
        now: Duration,
        serial: u64,
        data: Option<Data>,
        may_wait: bool,
    ) -> impl Iterator<Item = Bytes> + use<> {
        // Only a single chunk in order can wait for its acknowledgement (RFC 9000, 13.2).
        let is_in_order = data.as_ref().is_some_and(|it| it.number == self.next.max(it.floor));
        let is_alone = is_in_order && self.chunks.is_empty() && self.ack_deadline.is_none();
        self.ack_deadline = Some(if is_alone { now + ACK_DELAY } else { now });
        self.latest = (serial, now);

        let first = data.and_then(|data| self.insert(data, may_wait)).and_then(|it| self.join(it));
        let mut later = Vec::new();
        while let Some(chunk) = self.pop() {
            later.extend(self.join(chunk));
        }
        if !may_wait && self.fragments.len() > DEFAULT_MAX_DATAGRAM {
            self.fragments = Vec::new();
        }
        first.into_iter().chain(later)
    }

    /// Keeps a chunk, unless it is a duplicate, or has to wait and `may_wait` is false. Returns it if
    /// it is next, and the only one.
    fn insert(&mut self, data: Data, may_wait: bool) -> Option<Chunk> {
        let Data { number, floor, chunk } = data;
        self.floor = self.floor.max(floor);
        if number == self.next && self.chunks.is_empty() {
            self.next += 1;
            return Some(chunk);
        }
        if number >= self.next && (may_wait || number <= self.next.max(floor)) {
            self.buffered += chunk.size();
            self.buffered -= self.chunks.insert(number, chunk).map_or(0, |old| old.size());
        }
        None
    }

    /// The next chunk in order.
    fn pop(&mut self) -> Option<Chunk> {
        let first = self.chunks.first_key_value().map_or(u64::MAX, |(number, _)| *number);
        if self.next < first.min(self.floor) {
            self.next = first.min(self.floor);
            self.fragments = Vec::new();
        }
        let chunk = self.chunks.remove(&self.next)?;
        self.next += 1;
        self.buffered -= chunk.size();
        Some(chunk)
    }

    /// The encoded messages that this chunk completes.
    fn join(&mut self, chunk: Chunk) -> Option<Bytes> {
        let Chunk { is_first, is_last, bytes } = chunk;
        if is_first {
            self.fragments = Vec::new();
        }
        if is_first && is_last {
            return Some(bytes);
        }
        if is_first == self.fragments.is_empty()
            && self.fragments.len() + bytes.len() <= MAX_DATAGRAM
        {
            self.fragments.extend_from_slice(&bytes);
            return is_last.then(|| mem::take(&mut self.fragments).into());
        }
        self.fragments = Vec::new();
        None
    }

    /// The bytes that wait for other chunks.
    pub(crate) fn buffered(&self) -> usize {
        self.buffered + self.fragments.len()
    }

    pub(crate) fn ack_deadline(&self) -> Option<Duration> {
        self.ack_deadline
    }

    /// The acknowledgement that is owed, if any. It then counts as sent.
    pub(crate) fn take_ack(&mut self, now: Duration) -> Option<Ack> {
        self.ack_deadline.take()?;
        let mut ranges = ArrayVec::<Range<u64>, _>::new();
        for &number in self.chunks.keys() {
            if let Some(last) = ranges.last_mut().filter(|last| last.end == number) {
                last.end += 1;
            } else if ranges.try_push(number..number + 1).is_err() {
                break;
            }
        }
        let (echo, arrived) = self.latest;
        Some(Ack { next: self.next, echo, delay: now.saturating_sub(arrived), ranges })
    }
}
