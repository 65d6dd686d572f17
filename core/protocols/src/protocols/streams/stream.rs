//! A node's state for one broadcast stream: the latest segments, and the node's parent and children
//! in the stream's tree.
//!
//! A *stream* consists of the broadcasts of one node, its *origin*. A node receives the stream from
//! its *parent*, and forwards it to its *children*.
//!
//! A *segment* holds a batch of short messages, or a fragment of a long one. Segments and messages
//! are numbered separately. A segment is *unstable* while some member may still lack it. A child
//! grants its parent *credit*: permission to send a number of further segments.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;
use core::ops::Range;

use bytes::Bytes;
use rumormill_contract::{Peer, Peers, as_set};
use serde::{Deserialize, Serialize};

use crate::protocols::streams::message::Head;
use crate::protocols::streams::part::Part;
use crate::protocols::streams::parts::Parts;
use crate::protocols::streams::reporting::Tracking;
use crate::protocols::streams::settings::Settings;

/// A node's state of one stream.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Stream<P: Peer> {
    /// The node that broadcasts in this stream.
    pub origin: P,
    /// The number of the next segment. All earlier ones were received or skipped.
    pub next: u64,
    /// The number of the next message to deliver. `None` if this node joined mid-stream, and will
    /// take the number from the next segment.
    pub sequence: Option<u64>,
    /// The messages from this number on were delivered without a gap.
    pub unbroken: u64,
    /// The token with which the origin asks for the acknowledgement of a message. At the origin,
    /// the token waits here to be attached to the next segment. At a receiver, it waits until the
    /// message is complete, and then goes to the layer above.
    pub key: Option<u64>,
    /// The latest segments, up to `next`.
    parts: Parts,
    /// Out-of-order segments, by number.
    ahead: BTreeMap<u64, Part>,
    /// How many of the latest segments are fragments of an incomplete message.
    pub pieces: u32,
    /// How many more fragments that message has. Capacity is reserved for them.
    pub reserved: u32,
    /// Some other node has all segments before this number.
    pub copied: u64,
    /// For how many periods this node has known the stream.
    pub age: u8,
    /// For how many periods no segment has arrived, up to the stall timeout (`Settings::patience`).
    pub quiet: u8,
    /// The number of periods for which the origin has been idle, up to `forget_after`.
    ///
    /// When a segment arrives, the node adopts the sender's value instead of resetting it to 0. The
    /// segment may be old, for example if a new node is catching up. With a reset, that node would
    /// take an idle stream for an active one. It would then spread the stream to nodes that have
    /// already evicted it.
    pub silence: u16,
    /// The children: the nodes that receive the stream from this one.
    #[serde(serialize_with = "as_set")]
    pub subscribers: Vec<Subscriber<P>>,
    /// The link to the parent.
    pub supply: Supply<P>,
    /// The state of stability, which [`Streams`](super::Streams) serialises separately.
    #[serde(skip)]
    pub(super) tracking: Tracking<P>,
}

/// A child in a broadcast tree: a node that receives a stream from this one.
#[doc(alias = "child")]
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Subscriber<P: Peer> {
    /// The child.
    pub peer: P,
    /// The child has all segments before this number.
    pub acknowledged: u64,
    /// The segments before this number were sent to the child.
    pub sent: u64,
    /// The child has granted credit for the segments before this number.
    pub limit: u64,
    /// How long the child has lacked segments without progress, in half periods. Each period
    /// adds 2. The child can subtract 1 by reporting that it has no capacity, which delays its
    /// removal.
    pub stalled: u16,
}

/// A node's link to its parent in a broadcast tree, with the state of flow control and repair.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Supply<P: Peer> {
    /// The parent: the node from which the stream comes.
    #[doc(alias = "parent")]
    pub source: Option<P>,
    /// The last acknowledged number.
    pub acknowledged: u64,
    /// The parent may send the segments before this number.
    pub limit: u64,
    /// The window: the maximum number of segments to accept at once. It shrinks on loss and grows
    /// with progress.
    pub pace: u16,
    /// A tick counter for a missing segment. It starts at 1 when the gap is noticed, and is 0 while
    /// no segment is missing.
    pub gap: u8,
    /// If the next segment was rejected because the store was full, the free capacity that it
    /// needs, in segments. Otherwise 0.
    pub lacking: u32,
    /// A node that is ahead of this one. Only offers of the current period count.
    pub offer: Option<Offer<P>>,
    /// The number of periods in which other nodes offered later segments, but not the segment that
    /// this node needs next. Once this exceeds the stall timeout, the node gives up on that
    /// segment. Each segment that arrives subtracts 1.
    pub failures: u8,
}

/// A candidate parent: a node that has more segments of a stream.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Offer<P: Peer> {
    /// The node.
    pub from: P,
    /// The number of the oldest segment that the candidate has and this node lacks.
    pub oldest: u64,
}

impl<P: Peer> Subscriber<P> {
    /// Records an acknowledgement. The child has all segments before `next`, and accepts `credit`
    /// more. It reports the segments `next..next + lost` as lost.
    ///
    /// Returns the range of segments to retransmit, or `None` if the acknowledgement is stale. If
    /// everything in flight was lost, the range is empty, because normal sending restarts at
    /// `next`.
    pub fn acknowledge(&mut self, next: u64, credit: u16, lost: u16) -> Option<Range<u64>> {
        if next < self.acknowledged && lost == 0 {
            return None;
        }
        if next > self.acknowledged {
            self.stalled = 0;
        } else if credit == 0 {
            self.stalled = self.stalled.saturating_sub(1);
        }
        self.acknowledged = next;
        self.limit = next + u64::from(credit);
        let lost = next..next + u64::from(lost);
        if lost.end >= self.sent {
            self.sent = next;
            return Some(next..next);
        }
        Some(lost)
    }
}

impl<P: Peer> Stream<P> {
    /// Creates a stream that begins at this segment and message.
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

    /// The stored segments.
    #[must_use]
    pub fn parts(&self) -> &Parts {
        &self.parts
    }

    /// How many segments are stored, including out-of-order ones.
    #[must_use]
    pub fn stored(&self) -> usize {
        self.parts.len() + self.ahead.len()
    }

    /// Buffers an out-of-order segment.
    pub fn keep_ahead(&mut self, number: u64, segment: Part) {
        self.ahead.insert(number, segment);
    }

    /// Advances to message number `next`. Returns the first and the last skipped number, or `None`
    /// if no message is known to be skipped.
    pub fn go_on_with(&mut self, next: u64) -> Option<(u64, u64)> {
        let expected = self.sequence.filter(|&expected| expected >= next);
        if expected.is_some() {
            return None;
        }
        self.unbroken = next;
        self.sequence.replace(next).map(|first| (first, next - 1))
    }

    /// Whether a segment is known to be missing.
    #[must_use]
    pub fn has_gap(&self) -> bool {
        !self.ahead.is_empty()
    }

    /// Removes the next segment from the out-of-order buffer, if it is there.
    pub fn take_ahead(&mut self) -> Option<Part> {
        self.ahead.remove(&self.next)
    }

    /// The number of missing segments before the first out-of-order one. If no segment is buffered,
    /// returns `u16::MAX`, which asks the parent to retransmit everything in flight.
    #[must_use]
    pub fn missing(&self) -> u16 {
        let first = self.ahead.keys().next();
        first.map_or(u16::MAX, |first| first.saturating_sub(self.next).min(u16::MAX.into()) as u16)
    }

    /// The number of the oldest stored segment, or of the next one if none is stored.
    #[must_use]
    pub fn oldest(&self) -> u64 {
        self.next - self.parts.len() as u64
    }

    /// The segment with this number, if it is stored.
    #[must_use]
    pub fn part(&self, number: u64) -> Option<&Part> {
        self.parts.get(number.checked_sub(self.oldest())? as usize)
    }

    /// Appends the next segment.
    pub fn push(&mut self, segment: Part) {
        self.parts.push(segment);
        self.next += 1;
        self.quiet = 0;
        self.supply.gap = 0;
        self.supply.lacking = 0;
        self.supply.offer = None;
        self.supply.failures = self.supply.failures.saturating_sub(1);
    }

    /// Evicts a segment that is not needed: the oldest, or else the last out-of-order one.
    pub fn drop_one(&mut self) {
        self.drop_beyond(self.needed());
    }

    /// As `drop_one`, but keeps unstable segments, too.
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

    /// Drops the out-of-order segments. Returns the number of the first message in the last dropped
    /// segment, or `None` if none was buffered.
    pub(super) fn drop_ahead(&mut self) -> Option<u64> {
        mem::take(&mut self.ahead).pop_last().map(|(_, segment)| segment.sequence)
    }

    /// Frees unused buffer capacity, so that idle streams take little memory.
    fn shrink(&mut self) {
        self.parts.shrink();
        if self.ahead.is_empty() {
            self.ahead = BTreeMap::new();
        }
    }

    /// Drops all segments, and continues at this number.
    pub fn skip_to(&mut self, next: u64) {
        self.parts = Parts::default();
        self.ahead.clear();
        self.next = next;
        self.copied = next;
        self.end_message();
        for child in &mut self.subscribers {
            child.acknowledged = next;
            child.sent = next;
        }
    }

    /// Finds or adds the child `peer`. A new child has all segments before `next`. Returns `None`
    /// if it is new, and there are already `most` children.
    pub fn subscriber(&mut self, peer: P, next: u64, most: usize) -> Option<&mut Subscriber<P>> {
        let known = self.subscribers.iter().position(|child| child.peer == peer);
        if known.is_none() && self.subscribers.len() >= most {
            return None;
        }
        let index = known.unwrap_or_else(|| {
            let new = Subscriber { peer, acknowledged: next, sent: next, limit: next, stalled: 0 };
            self.subscribers.push(new);
            self.subscribers.len() - 1
        });
        self.subscribers.get_mut(index)
    }

    /// Whether this node lists the stream in its digests, the summaries that it gossips to
    /// neighbours.
    ///
    /// A stream is listed from its first segment on. If streams can be evicted (`forget_after` is
    /// set), there are two exceptions:
    ///
    /// - The stream has been idle for half of `forget_after`. Listing it could bring it back at
    ///   nodes that have evicted it.
    /// - No segment is stored. Segments carry the stream's idle time, so that time is unknown.
    #[must_use]
    pub fn is_told(&self, settings: &Settings) -> bool {
        let is_recent = |after| self.silence < after / 2 && !self.parts.is_empty();
        self.next > 0 && settings.forget_after.is_none_or(is_recent)
    }

    /// Whether the stream may be evicted to make room for another. This is the case if its first
    /// segment has not arrived within the stall timeout, or if it has been idle for `forget_after`
    /// periods.
    #[must_use]
    pub fn may_be_forgotten(&self, settings: &Settings) -> bool {
        let never_came = self.next == 0 && self.quiet >= settings.patience;
        never_came || settings.forget_after.is_some_and(|after| self.silence >= after)
    }

    /// Advances the counters by one period. Each saturates at its configured limit.
    pub fn count_period(&mut self, settings: &Settings) {
        let Settings { patience, forget_after, young, .. } = *settings;
        self.age = young.min(self.age.saturating_add(1));
        self.quiet = patience.min(self.quiet.saturating_add(1));
        if self.quiet == patience {
            self.shrink();
        }
        // Idle time counts only once another node has all segments. Until then, the origin must
        // keep announcing the stream in its digests.
        if self.copied == self.next {
            self.silence = forget_after.unwrap_or_default().min(self.silence.saturating_add(1));
        }
        for child in &mut self.subscribers {
            let lacks_segments = child.acknowledged < self.next;
            let stalled = child.stalled.saturating_add(2);
            child.stalled = if lacks_segments { stalled } else { 0 };
        }
    }

    /// The number of segments that must not be evicted. These are:
    ///
    /// - segments that a child lacks
    /// - segments that no other node has
    /// - unstable segments, if this is the node's own stream
    /// - the fragments of an incomplete message
    /// - the last segment
    #[must_use]
    pub fn needed(&self) -> u64 {
        let acknowledged = self.subscribers.iter().map(|child| child.acknowledged);
        let first = self.copied.min(self.tracking.pinned.unwrap_or(u64::MAX));
        // A damaged trace can hold a state in which `copied` is beyond `next`.
        let lacked = self.next.saturating_sub(acknowledged.fold(first, u64::min));
        lacked.max(self.pieces.into()).max(1).min(self.parts.len() as u64)
    }

    /// How many of the stored segments some member may still lack, as last announced by the origin.
    pub(super) fn unstable(&self) -> u64 {
        let unstable = self.tracking.held.map_or(0, |stable| self.next.saturating_sub(stable));
        unstable.min(self.parts.len() as u64)
    }

    /// How many segments can be evicted.
    #[must_use]
    pub fn spare(&self) -> u64 {
        self.stored() as u64 - self.needed()
    }

    /// Returns the lowest segment number that children are waiting for, and
    /// marks it as sent to them. It writes the children into `to`, because `Peers` is a large inline array, which
    /// would be costly to return for every segment.
    pub(super) fn select_children(&mut self, to: &mut Peers<P>) -> Option<u64> {
        let waiting = self.subscribers.iter().filter(|it| it.sent < it.limit);
        let number = waiting.map(|it| it.sent).min().filter(|number| *number < self.next)?;
        to.clear();
        for child in &mut self.subscribers {
            if child.sent == number && number < child.limit {
                child.sent += 1;
                to.push(child.peer);
            }
        }
        Some(number)
    }

    /// Drops the fragments of an incomplete message, and rewinds `next` to the first of them.
    pub fn drop_pieces(&mut self) {
        (0..self.pieces).for_each(|_| self.parts.drop_latest());
        self.next -= u64::from(self.pieces);
        self.copied = self.copied.min(self.next);
        for child in &mut self.subscribers {
            child.acknowledged = child.acknowledged.min(self.next);
            child.sent = child.sent.min(self.next);
        }
        self.supply.acknowledged = self.supply.acknowledged.min(self.next);
        self.end_message();
    }

    /// Ends reassembly: the latest segments no longer count as fragments of an incomplete message.
    pub fn end_message(&mut self) {
        self.pieces = 0;
        self.reserved = 0;
    }

    /// Reassembles the message whose fragments are the latest segments.
    #[must_use]
    pub fn joined(&self) -> Bytes {
        self.joined_after(&[])
    }

    /// Like `joined`, but the message follows `prefix` in the result.
    pub(super) fn joined_after(&self, prefix: &[u8]) -> Bytes {
        let numbers = self.next - u64::from(self.pieces)..self.next;
        let pieces = numbers.filter_map(|number| self.part(number)).map(Part::bytes);
        let length: usize = pieces.clone().map(Bytes::len).sum();
        let mut message = Vec::with_capacity(prefix.len() + length);
        message.extend_from_slice(prefix);
        pieces.for_each(|fragment| message.extend_from_slice(fragment));
        message.into()
    }

    /// The digest entry for this stream.
    #[must_use]
    pub fn head(&self) -> Head<P> {
        Head { origin: self.origin, age: self.age, oldest: self.oldest(), next: self.next }
    }
}
