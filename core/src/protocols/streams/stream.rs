//! The stream of one origin: its latest parts, the process that sends them, and those that receive
//! them.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;
use core::ops::Range;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::protocols::streams::message::Head;
use crate::protocols::streams::part::Part;
use crate::protocols::streams::parts::Parts;
use crate::protocols::streams::reporting::Tracking;
use crate::protocols::streams::settings::Settings;
use crate::{Peer, Peers, as_set};

/// What a process has of a stream.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Stream<P: Peer> {
    /// The process that sends its messages in it.
    pub origin: P,
    /// The number of the next part. All before it were received or skipped.
    pub next: u64,
    /// The number of the next message; `None` if the stream begins here with the next part.
    pub sequence: Option<u64>,
    /// The messages from this number on were delivered without a gap.
    pub unbroken: u64,
    /// A key that waits: for the next part of this process, or for the end of a message of another.
    pub key: Option<u64>,
    /// The latest parts, up to `next`.
    parts: Parts,
    /// Parts after a missing one, by their numbers.
    ahead: BTreeMap<u64, Part>,
    /// How many of the latest parts are pieces of a message that is not complete.
    pub pieces: u32,
    /// How many further pieces that message has. There is room for them.
    pub reserved: u32,
    /// Another process has all parts before this number.
    pub copied: u64,
    /// For how many periods this process has known the stream.
    pub age: u8,
    /// For how many periods no part has come, up to `patience`.
    pub quiet: u8,
    /// For how many periods the origin has sent no new part, up to `forget_after`. A process takes
    /// this number from the sender of a part. Otherwise each new process would renew all streams,
    /// and bring them back to the processes that have forgotten them.
    pub silence: u16,
    /// The processes that receive the stream from this one.
    #[serde(serialize_with = "as_set")]
    pub subscribers: Vec<Subscriber<P>>,
    /// How this process receives the stream.
    pub supply: Supply<P>,
    /// [`Streams`](super::Streams) serialises it.
    #[serde(skip)]
    pub(super) tracking: Tracking<P>,
}

/// A process that receives a stream from this one.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Subscriber<P: Peer> {
    /// The process.
    pub peer: P,
    /// It has all parts before this number.
    pub acknowledged: u64,
    /// The parts before this number were sent to it.
    pub sent: u64,
    /// It accepts the parts before this number.
    pub limit: u64,
    /// Counts the periods without progress, although parts are missing: each twice, or once if the
    /// process says that it has no room.
    pub stalled: u16,
}

/// How a process receives a stream.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Supply<P: Peer> {
    /// The process from which it comes.
    pub source: Option<P>,
    /// The last acknowledged number.
    pub acknowledged: u64,
    /// The source may send the parts before this number.
    pub limit: u64,
    /// The most parts to accept at once. It falls with losses and rises with progress.
    pub pace: u16,
    /// For how many ticks a part has been missing, from 1; 0 if none is.
    pub gap: u8,
    /// How many parts must fit into the store before the next one is taken; 0 if it was not refused.
    pub lacking: u32,
    /// A process that has more. Only those of the current period count.
    pub offer: Option<Offer<P>>,
    /// For how many periods other processes had later parts, but none had the next one. Each part
    /// that comes makes up for one.
    pub failures: u8,
}

/// A process that has more parts of a stream.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Offer<P: Peer> {
    /// The process.
    pub from: P,
    /// The oldest part of use that it has.
    pub oldest: u64,
}

impl<P: Peer> Subscriber<P> {
    /// The subscriber has all parts before `next`, and accepts `credit` more. Returns which parts to
    /// send again, of the `lost` ones that it asks for: none if they are sent anyway. `None` if the
    /// message is out of date.
    pub fn acknowledge(&mut self, next: u64, credit: u16, lost: u16) -> Option<Range<u64>> {
        if next < self.acknowledged && lost == 0 {
            return None;
        }
        if next > self.acknowledged {
            self.stalled = 0;
        } else if credit == 0 {
            self.stalled = self.stalled.saturating_sub(1);
        }
        (self.acknowledged, self.limit) = (next, next + u64::from(credit));
        let lost = next..next + u64::from(lost);
        if lost.end >= self.sent {
            self.sent = next;
            return Some(next..next);
        }
        Some(lost)
    }
}

impl<P: Peer> Stream<P> {
    /// A stream that begins with this part and message.
    #[must_use]
    pub fn new(origin: P, next: u64, sequence: Option<u64>, pace: u16) -> Self {
        let supply = Supply {
            source: None,
            acknowledged: next,
            limit: next,
            pace,
            gap: 0,
            lacking: 0,
            offer: None,
            failures: 0,
        };
        Self {
            origin,
            next,
            sequence,
            unbroken: sequence.unwrap_or_default(),
            key: None,
            parts: Parts::default(),
            ahead: BTreeMap::new(),
            pieces: 0,
            reserved: 0,
            copied: next,
            age: 0,
            quiet: 0,
            silence: 0,
            subscribers: Vec::new(),
            supply,
            tracking: Tracking::default(),
        }
    }

    /// The stored parts.
    #[must_use]
    pub fn parts(&self) -> &Parts {
        &self.parts
    }

    /// How many parts are stored, those after a missing one included.
    #[must_use]
    pub fn stored(&self) -> usize {
        self.parts.len() + self.ahead.len()
    }

    /// Keeps a part that comes after a missing one.
    pub fn keep_ahead(&mut self, number: u64, part: Part) {
        self.ahead.insert(number, part);
    }

    /// Goes on with message number `next`. Returns the first and the last number that were not
    /// delivered before.
    pub fn go_on_with(&mut self, next: u64) -> Option<(u64, u64)> {
        let expected = self.sequence.filter(|&expected| expected >= next);
        if expected.is_some() {
            return None;
        }
        self.unbroken = next;
        self.sequence.replace(next).map(|first| (first, next - 1))
    }

    /// Whether a part is known to be missing.
    #[must_use]
    pub fn has_gap(&self) -> bool {
        !self.ahead.is_empty()
    }

    /// Takes out the next part, if it came ahead.
    pub fn take_ahead(&mut self) -> Option<Part> {
        self.ahead.remove(&self.next)
    }

    /// How many parts are missing before the first that came ahead; all that were sent if none did.
    #[must_use]
    pub fn missing(&self) -> u16 {
        let first = self.ahead.keys().next();
        first.map_or(u16::MAX, |first| first.saturating_sub(self.next).min(u16::MAX.into()) as u16)
    }

    /// The number of the oldest stored part, or of the next one if none is stored.
    #[must_use]
    pub fn oldest(&self) -> u64 {
        self.next - self.parts.len() as u64
    }

    /// The part with this number, if it is stored.
    #[must_use]
    pub fn part(&self, number: u64) -> Option<&Part> {
        self.parts.get(number.checked_sub(self.oldest())? as usize)
    }

    /// Appends the next part.
    pub fn push(&mut self, part: Part) {
        self.parts.push(part);
        self.next += 1;
        self.quiet = 0;
        (self.supply.gap, self.supply.lacking) = (0, 0);
        (self.supply.offer, self.supply.failures) = (None, self.supply.failures.saturating_sub(1));
    }

    /// Drops a part that is not needed: the oldest, or else the last that came ahead.
    pub fn drop_one(&mut self) {
        self.drop_beyond(self.needed());
    }

    /// The same, but unstable parts stay, too.
    pub(super) fn drop_stable(&mut self) {
        self.drop_beyond(self.needed().max(self.unstable()));
    }

    fn drop_beyond(&mut self, kept: u64) {
        if self.parts.len() as u64 > kept {
            self.parts.drop_oldest();
        } else {
            self.ahead.pop_last();
        }
    }

    /// Drops the parts that came ahead. Returns the number of a message in the last of them.
    pub(super) fn drop_ahead(&mut self) -> Option<u64> {
        mem::take(&mut self.ahead).pop_last().map(|(_, part)| part.sequence)
    }

    /// Frees the memory that only further parts would need. Otherwise each origin that has ever sent
    /// would keep it.
    fn shrink(&mut self) {
        self.parts.shrink();
        if self.ahead.is_empty() {
            self.ahead = BTreeMap::new();
        }
    }

    /// Drops all parts, and goes on with this number.
    pub fn skip_to(&mut self, next: u64) {
        self.parts = Parts::default();
        self.ahead.clear();
        (self.next, self.copied) = (next, next);
        self.end_message();
        for subscriber in &mut self.subscribers {
            (subscriber.acknowledged, subscriber.sent) = (next, next);
        }
    }

    /// The subscriber `peer`. If it is new, it has all parts before `next`. `None` if it is new, and
    /// there are `most` others.
    pub fn subscriber(&mut self, peer: P, next: u64, most: usize) -> Option<&mut Subscriber<P>> {
        let known = self.subscribers.iter().position(|subscriber| subscriber.peer == peer);
        if known.is_none() && self.subscribers.len() >= most {
            return None;
        }
        let place = known.unwrap_or_else(|| {
            let new = Subscriber { peer, acknowledged: next, sent: next, limit: next, stalled: 0 };
            self.subscribers.push(new);
            self.subscribers.len() - 1
        });
        self.subscribers.get_mut(place)
    }

    /// Whether other processes are told of the stream: it has begun, and will not be forgotten soon.
    /// Without a part, its silence is unknown.
    #[must_use]
    pub fn is_told(&self, settings: &Settings) -> bool {
        let is_recent = |after| self.silence < after / 2 && !self.parts.is_empty();
        self.next > 0 && settings.forget_after.is_none_or(is_recent)
    }

    /// Whether the stream may make way for another one: nothing came of it, or nothing for long.
    #[must_use]
    pub fn may_be_forgotten(&self, settings: &Settings) -> bool {
        let never_came = self.next == 0 && self.quiet >= settings.patience;
        never_came || settings.forget_after.is_some_and(|after| self.silence >= after)
    }

    /// Counts a period. No counter exceeds the limit to which it is compared.
    pub fn count_period(&mut self, settings: &Settings) {
        let Settings { patience, forget_after, young, .. } = *settings;
        self.age = young.min(self.age.saturating_add(1));
        self.quiet = patience.min(self.quiet.saturating_add(1));
        if self.quiet == patience {
            self.shrink();
        }
        // The origin tells of its parts until another process has them.
        if self.copied == self.next {
            self.silence = forget_after.unwrap_or_default().min(self.silence.saturating_add(1));
        }
        for subscriber in &mut self.subscribers {
            let lacks_parts = subscriber.acknowledged < self.next;
            let stalled = subscriber.stalled.saturating_add(2);
            subscriber.stalled = if lacks_parts { stalled } else { 0 };
        }
    }

    /// How many parts must stay: those that a subscriber lacks, those that no other process has,
    /// own ones that are not stable, the pieces of an incomplete message, and the last part.
    #[must_use]
    pub fn needed(&self) -> u64 {
        let acknowledged = self.subscribers.iter().map(|subscriber| subscriber.acknowledged);
        let first = self.copied.min(self.tracking.pinned.unwrap_or(u64::MAX));
        let lacked = self.next - acknowledged.fold(first, u64::min);
        lacked.max(self.pieces.into()).max(1).min(self.parts.len() as u64)
    }

    /// How many of the stored parts some member may lack, according to the origin's latest poll.
    pub(super) fn unstable(&self) -> u64 {
        let unstable = self.tracking.held.map_or(0, |stable| self.next.saturating_sub(stable));
        unstable.min(self.parts.len() as u64)
    }

    /// How many parts can be dropped.
    #[must_use]
    pub fn spare(&self) -> u64 {
        self.stored() as u64 - self.needed()
    }

    /// Takes note of the next subscribers to send to: those that wait for the lowest number.
    pub fn next_to_send(&mut self) -> Option<(u64, Peers<P>)> {
        let mut to = Peers::new();
        self.select_subscribers(&mut to).map(|number| (number, to))
    }

    /// The same, into a list of the caller: it is too large to be returned for each part.
    pub(super) fn select_subscribers(&mut self, to: &mut Peers<P>) -> Option<u64> {
        let waiting = self.subscribers.iter().filter(|it| it.sent < it.limit);
        let number = waiting.map(|it| it.sent).min().filter(|number| *number < self.next)?;
        to.clear();
        for subscriber in &mut self.subscribers {
            if subscriber.sent == number && number < subscriber.limit {
                subscriber.sent += 1;
                to.push(subscriber.peer);
            }
        }
        Some(number)
    }

    /// Drops the pieces of an incomplete message. They are the next parts again.
    pub fn drop_pieces(&mut self) {
        (0..self.pieces).for_each(|_| self.parts.drop_latest());
        self.next -= u64::from(self.pieces);
        self.copied = self.copied.min(self.next);
        for subscriber in &mut self.subscribers {
            subscriber.acknowledged = subscriber.acknowledged.min(self.next);
            subscriber.sent = subscriber.sent.min(self.next);
        }
        self.supply.acknowledged = self.supply.acknowledged.min(self.next);
        self.end_message();
    }

    /// The latest parts are no longer kept as pieces of an incomplete message.
    pub fn end_message(&mut self) {
        (self.pieces, self.reserved) = (0, 0);
    }

    /// The message of which the latest parts are the pieces.
    #[must_use]
    pub fn joined(&self) -> Bytes {
        let numbers = self.next - u64::from(self.pieces)..self.next;
        let pieces = numbers.filter_map(|number| self.part(number)).map(Part::bytes);
        let mut message = Vec::with_capacity(pieces.clone().map(Bytes::len).sum());
        pieces.for_each(|piece| message.extend_from_slice(piece));
        message.into()
    }

    /// What other processes are told of the stream.
    #[must_use]
    pub fn head(&self) -> Head<P> {
        Head { origin: self.origin, age: self.age, oldest: self.oldest(), next: self.next }
    }
}
