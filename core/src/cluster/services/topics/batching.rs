//! Collects publications in batches. A batch stays open until the node next transmits, or longer if
//! [pacing](super::pacing) delays it.
//!
//! **Order.** Open batches may be sent in any order, because no subscription matches messages of
//! two open batches. The subscribers of a topic are its *audience*, and each audience normally has
//! a batch of its own. If one subscription spans several audiences, these audiences share a batch,
//! which the protocol later divides.
//!
//! **Flow control** is checked only for the first message to an audience. Each subscriber has a send
//! window. A batch may grow to the smallest free space among these windows, up to a fixed share of a
//! window. If a new audience overlaps an open one, all open batches together must also fit into the
//! free window of each member of the new audience.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use hashbrown::HashMap;
use rumormill_contract::SocketPeer;
use rumormill_contract::subject::{Pattern, Subject};
use rumormill_protocols::protocols::topics::{
    Audience, BatchBuilder, Family, Overflow, Request, SubscriptionId, Topics, size,
};

use super::pacing::Pacer;

/// The maximum number of audiences in open batches, and thus of open batches. It is small enough
/// that a linear search costs less than a protocol step.
pub(super) const MAX_OPEN: usize = 64;

/// A batch takes a second audience only while it is shorter than this many bytes per subscriber.
///
/// Sharing a batch saves headers, but members that belong to both audiences may need separate
/// copies. In a longer batch the headers matter little, so it is cheaper to start a new batch.
const SHORT_PER_MEMBER: u64 = 128;

type Machine = Topics<SocketPeer>;

pub(super) struct Batches {
    /// The open batches, oldest first.
    open: Vec<OpenBatch>,
    /// The audiences of the open batches. No two have the same members.
    audiences: Vec<OpenAudience>,
    /// For each pattern that matches a waiting message, the index of that message's batch. The
    /// batch is said to *hold* the pattern. Several subscriptions can have the same pattern; the key
    /// is the first of them. No key goes stale, because a batch is sent before such a subscription
    /// changes.
    holders: HashMap<(SocketPeer, SubscriptionId), usize>,
    /// The bytes that will remain free in the send windows of overlapping audiences once the open
    /// batches are sent. `None` if no audiences have overlapped since `open` was last empty.
    spare: Option<u64>,
    /// The cached subscribers of the topic that was looked up last.
    audience: Audience<SocketPeer>,
    /// The index of the most recently used audience, where the next search starts.
    latest: usize,
    pacer: Pacer,
}

struct OpenAudience {
    members: Vec<SocketPeer>,
    /// The index of the batch that holds the messages for these members.
    batch: usize,
    /// A cached set of topics that may join the batch: they have these subscribers, and need not
    /// wait for another batch or for a slow reader.
    admitted: Family,
    /// Whether the members are numerous enough for pacing.
    is_paced: bool,
}

impl OpenAudience {
    fn overlaps(&self, members: &[SocketPeer]) -> bool {
        let own = &self.members[..];
        let (few, many) = if own.len() < members.len() { (own, members) } else { (members, own) };
        few.iter().any(|it| many.binary_search(it).is_ok())
    }
}

pub(super) struct OpenBatch {
    overflow: Overflow,
    messages: BatchBuilder,
    size: u64,
    /// The size at which the batch is full.
    capacity: u64,
    /// The earliest time at which the pacer allows the batch to be sent. `None` means no delay: a
    /// batch is not paced if it has few subscribers, or is full.
    not_before: Option<Duration>,
}

impl OpenBatch {
    pub(super) fn is_due(&self, now: Duration) -> bool {
        self.not_before <= Some(now)
    }

    pub(super) fn concerns(&self, pattern: &Pattern) -> bool {
        self.messages.topics().any(|topic| pattern.matches_bytes(topic))
    }

    fn accepts(&self, overflow: Overflow) -> bool {
        self.size < self.capacity && self.overflow == overflow
    }

    fn push(&mut self, topic: &[u8], payload: &[u8]) {
        self.messages.reserve((self.capacity - self.size) as usize);
        self.messages.push(topic, payload);
    }

    fn charge(&mut self, size: u64) {
        self.size += size;
        self.not_before.take_if(|_| self.size >= self.capacity);
    }
}

/// A message that is about to be published.
#[derive(Clone, Copy)]
pub(super) struct Candidate<'a> {
    pub(super) topic: &'a Subject,
    pub(super) size: u64,
    pub(super) overflow: Overflow,
    /// Whether the message may wait in a batch. Long messages and confirmed messages may not.
    pub(super) may_wait: bool,
}

impl Batches {
    pub(super) fn new(interval: Duration) -> Self {
        let audience = Audience::new();
        let pacer = Pacer::new(interval);
        let (open, audiences, holders) = Default::default();
        Self { open, audiences, holders, spare: None, audience, latest: 0, pacer }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    pub(super) fn are_waiting(&self, now: Duration) -> bool {
        self.open.iter().any(|it| !it.is_due(now))
    }

    pub(super) fn deadline(&self, now: Duration) -> Option<Duration> {
        self.open.iter().map(|it| it.not_before.unwrap_or(now).max(now)).min()
    }

    /// Adds a message to an open batch if one takes it, and returns the number of its subscribers.
    pub(super) fn append(
        &mut self,
        machine: &Machine,
        topic: &[u8],
        payload: &[u8],
        overflow: Overflow,
    ) -> Option<u32> {
        let size = size(topic, payload);
        if payload.len() > BatchBuilder::MAX_PAYLOAD || !self.fits(size) {
            return None;
        }
        self.latest = self.find(machine, topic)?;
        let OpenAudience { ref members, batch, .. } = self.audiences[self.latest];
        let subscribers = members.len() as u32;
        let batch = self.open.get_mut(batch).filter(|it| it.accepts(overflow))?;
        batch.push(topic, payload);
        batch.charge(size);
        self.use_windows(size);
        Some(subscribers)
    }

    fn fits(&self, size: u64) -> bool {
        self.spare.is_none_or(|spare| size < spare)
    }

    /// Counts a published message against the send windows that the open batches rely on.
    pub(super) fn use_windows(&mut self, size: u64) {
        self.spare = self.spare.map(|spare| spare.saturating_sub(size));
    }

    /// Finds the index of a topic's audience. Returns `None` if there is none, the topic is invalid,
    /// or the message must wait for another batch or for a subscriber that has paused the topic.
    fn find(&mut self, machine: &Machine, topic: &[u8]) -> Option<usize> {
        if self.open.is_empty() || !Subject::is_valid(topic) {
            return None;
        }
        let mut positions = (self.latest..self.audiences.len()).chain(0..self.latest);
        let known = positions.find(|it| self.audiences[*it].admitted.contains(topic));
        known.or_else(|| self.admit(machine, topic))
    }

    fn admit(&mut self, machine: &Machine, topic: &[u8]) -> Option<usize> {
        machine.follow(&mut self.audience, topic);
        let position = self.audiences.iter().position(|it| it.members == self.audience.members)?;
        let batch = self.audiences[position].batch;
        let is_paused = self.open[batch].overflow == Overflow::Wait
            && machine.is_paused(topic)
            && !machine.can_publish(topic);
        if is_paused || !self.claim_patterns(batch) {
            return None;
        }
        self.audience.copy_family_to(&mut self.audiences[position].admitted);
        Some(position)
    }

    /// Makes a batch the holder of the patterns that match the latest topic. Returns `false` if
    /// another batch holds one of the patterns.
    fn claim_patterns(&mut self, batch: usize) -> bool {
        self.audience.patterns().iter().all(|it| *self.holders.entry(*it).or_insert(batch) == batch)
    }

    /// The *predecessors* of a message on the topic that was looked up last. These are the open
    /// batches that share a subscription with the message, so the message must not overtake them.
    fn predecessors(&self) -> impl Iterator<Item = usize> {
        self.audience.patterns().iter().filter_map(|it| self.holders.get(it).copied())
    }

    /// Drops the cached subscribers. Called before a member's subscriptions change, and before a
    /// topic is paused or resumed.
    pub(super) fn forget_audience(&mut self) {
        self.audience = Audience::new();
        self.audiences.iter_mut().for_each(|it| it.admitted = Family::default());
    }

    /// Adds the first message for an audience, and returns the number of its subscribers.
    ///
    /// The caller must first end all [conflicting batches](Self::take_conflicting), which leaves at
    /// most one [predecessor](Self::predecessors). The message joins that batch if there is one,
    /// and opens a new batch otherwise.
    pub(super) fn begin(
        &mut self,
        (machine, me): (&Machine, SocketPeer),
        topic: Subject,
        first: Bytes,
        overflow: Overflow,
    ) -> u32 {
        machine.follow(&mut self.audience, topic.as_bytes());
        let members = self.audience.members.clone();
        let size = size(topic.as_bytes(), &first);
        let batch = self.predecessors().next().unwrap_or(self.open.len());
        match self.open.get_mut(batch) {
            Some(predecessor) => predecessor.push(topic.as_bytes(), &first),
            None => self.open.push(OpenBatch {
                overflow,
                messages: BatchBuilder::new(topic, first),
                size: 0,
                capacity: machine.capacity(&members),
                not_before: None,
            }),
        }
        let is_paced = machine.are_many(me, &members);
        if is_paced {
            self.open[batch].not_before.get_or_insert_with(|| self.pacer.next(&members));
        }
        self.open[batch].charge(size);
        self.use_windows(size);
        self.claim_patterns(batch);
        self.audiences.push(OpenAudience { members, batch, admitted: Family::default(), is_paced });
        self.audience.members.len() as u32
    }

    /// Ends one batch to make way for a message that was not [appended](Self::append). `None` if no
    /// batch has to end.
    pub(super) fn take_conflicting(
        &mut self,
        now: Duration,
        machine: &Machine,
        message: Candidate<'_>,
    ) -> Option<Request<SocketPeer>> {
        machine.follow(&mut self.audience, message.topic.as_bytes());
        let own = self.audiences.iter().find(|it| it.members == self.audience.members);
        let position = own
            .map(|it| it.batch)
            .or_else(|| self.find_overtaken(message))
            .or_else(|| self.find_excess(machine, message.size))?;
        Some(self.finish(now, position))
    }

    /// Finds a predecessor that the message would overtake. The message can join only one
    /// predecessor, and prefers the one that is to wait longest.
    fn find_overtaken(&self, message: Candidate<'_>) -> Option<usize> {
        let joinable = self.predecessors().filter(|it| self.takes_audience(*it, message));
        let joined = joinable.max_by_key(|it| self.open[*it].not_before);
        self.predecessors().find(|it| Some(*it) != joined)
    }

    /// Whether a batch takes a message for a further audience.
    fn takes_audience(&self, position: usize, message: Candidate<'_>) -> bool {
        let batch = &self.open[position];
        let mut audiences = self.audiences.iter().filter(|it| it.batch == position);
        let members =
            audiences.next().map_or(0, |it| it.members.len()) + self.audience.members.len();
        let is_short = batch.size + message.size < SHORT_PER_MEMBER * members as u64;
        let is_shared = audiences.next().is_some();
        message.may_wait && batch.accepts(message.overflow) && (is_short || is_shared)
    }

    /// Finds a batch to end if a message would exceed a shared send window or `MAX_OPEN`. Prefers the
    /// oldest batch that is not paced.
    fn find_excess(&mut self, machine: &Machine, size: u64) -> Option<usize> {
        let members = &self.audience.members;
        if self.audiences.iter().any(|it| it.overlaps(members)) {
            let waiting = self.open.iter().map(|it| it.size).sum();
            let free = machine.free_window(members).saturating_sub(waiting);
            self.spare = Some(self.spare.map_or(free, |spare| spare.min(free)));
        }
        let is_exceeded = !self.fits(size) || self.audiences.len() == MAX_OPEN;
        is_exceeded.then(|| self.open.iter().position(|it| it.not_before.is_none()).unwrap_or(0))
    }

    /// Ends the oldest batch that satisfies `must_end`.
    pub(super) fn take(
        &mut self,
        now: Duration,
        must_end: impl Fn(&OpenBatch) -> bool,
    ) -> Option<Request<SocketPeer>> {
        Some(self.finish(now, self.open.iter().position(must_end)?))
    }

    fn finish(&mut self, now: Duration, position: usize) -> Request<SocketPeer> {
        let OpenBatch { overflow, messages, not_before, .. } = self.open.remove(position);
        for it in self.audiences.extract_if(.., |it| it.batch == position) {
            if it.is_paced && not_before.is_some() {
                self.pacer.on_sent(now, it.members);
            }
        }
        self.holders.retain(|_, batch| *batch != position);
        let indices =
            self.audiences.iter_mut().map(|it| &mut it.batch).chain(self.holders.values_mut());
        indices.filter(|it| **it > position).for_each(|it| *it -= 1);
        self.spare.take_if(|_| self.open.is_empty());
        self.latest = 0;
        match overflow {
            Overflow::Drop => Request::PublishOrDrop(messages.finish(), None),
            _ => Request::PublishBatch(messages.finish()),
        }
    }
}
