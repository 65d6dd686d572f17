//! Batches publications that have the same subscribers. A batch stays open until the node next
//! transmits, or longer if [pacing](super::pacing) delays it.
//!
//! Flow control is checked only for the first message of a batch. The batch may then grow to the
//! size of the send window that was free at that time. No member is a recipient of two open
//! batches, so each member gets its messages in the order of publication.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::pacing::Pacer;
use crate::SocketPeer;
use crate::protocols::topics::unstable::BatchBuilder;
use crate::protocols::topics::{Audience, Family, Overflow, Request, Topics, size};
use crate::subject::{Pattern, Subject};

/// The maximum number of open batches. It is small enough that a linear search costs less than a
/// protocol step.
pub(super) const MAX_OPEN: usize = 64;

type Machine = Topics<SocketPeer>;

pub(super) struct Batches {
    /// The open batches, oldest first.
    open: Vec<OpenBatch>,
    /// The cached subscribers of the topic that was looked up last.
    audience: Audience<SocketPeer>,
    /// The index of the most recently used batch, where the next search starts.
    latest: usize,
    pacer: Pacer,
}

pub(super) struct OpenBatch {
    members: Vec<SocketPeer>,
    overflow: Overflow,
    messages: BatchBuilder,
    /// A cached set of topics that may join this batch: they have the same subscribers, and need not
    /// wait for a slow reader.
    admitted: Family,
    /// The bytes that the batch can still take.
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

    fn overlaps(&self, members: &[SocketPeer]) -> bool {
        self.members == members || members.iter().any(|it| self.members.binary_search(it).is_ok())
    }

    fn charge(&mut self, size: u64) {
        self.capacity = self.capacity.saturating_sub(size);
        self.not_before.take_if(|_| self.capacity == 0);
    }
}

impl Batches {
    pub(super) fn new(interval: Duration) -> Self {
        let (audience, pacer) = (Audience::new(), Pacer::new(interval));
        Self { open: Vec::new(), audience, latest: 0, pacer }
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
        let batch = self.find(machine, topic).filter(|it| {
            it.capacity > 0 && it.overflow == overflow && payload.len() <= BatchBuilder::MAX_PAYLOAD
        })?;
        batch.messages.reserve(batch.capacity as usize);
        batch.messages.push(topic, payload);
        batch.charge(size(topic, payload));
        Some(batch.members.len() as u32)
    }

    /// Finds the open batch for the subscribers of a topic. Returns `None` if there is none, the
    /// topic is invalid, or the message must wait because a subscriber has paused the topic.
    fn find(&mut self, machine: &Machine, topic: &[u8]) -> Option<&mut OpenBatch> {
        if self.open.is_empty() || !Subject::is_valid(topic) {
            return None;
        }
        let mut positions = (self.latest..self.open.len()).chain(0..self.latest);
        let known = positions.find(|it| self.open[*it].admitted.contains(topic));
        self.latest = known.or_else(|| self.admit(machine, topic))?;
        self.open.get_mut(self.latest)
    }

    fn admit(&mut self, machine: &Machine, topic: &[u8]) -> Option<usize> {
        machine.follow(&mut self.audience, topic);
        let position = self.open.iter().position(|it| it.members == self.audience.members)?;
        let batch = &mut self.open[position];
        if batch.overflow == Overflow::Wait
            && machine.is_paused(topic)
            && !machine.can_publish(topic)
        {
            return None;
        }
        self.audience.copy_family_to(&mut batch.admitted);
        Some(position)
    }

    /// Drops the cached subscribers. Called before a member's subscriptions change, and before a
    /// topic is paused or resumed.
    pub(super) fn forget_audience(&mut self) {
        self.audience = Audience::new();
        self.open.iter_mut().for_each(|it| it.admitted = Family::default());
    }

    /// Opens a batch, and returns the number of its subscribers. The caller must first end all
    /// [conflicting batches](Self::take_conflicting).
    pub(super) fn begin(
        &mut self,
        (machine, me): (&Machine, SocketPeer),
        topic: Subject,
        first: Bytes,
        overflow: Overflow,
    ) -> u32 {
        machine.follow(&mut self.audience, topic.as_bytes());
        let (members, size) = (&self.audience.members, size(topic.as_bytes(), &first));
        let mut batch = OpenBatch {
            members: members.clone(),
            overflow,
            messages: BatchBuilder::new(topic, first),
            admitted: Family::default(),
            capacity: machine.capacity(members),
            not_before: machine.are_many(me, members).then(|| self.pacer.next(members)),
        };
        batch.charge(size);
        self.open.push(batch);
        members.len() as u32
    }

    /// Ends one batch to make way for a message on this topic. Chooses a batch that shares a
    /// subscriber with the topic. If there is none but `MAX_OPEN` batches are open, chooses the
    /// oldest. `None` if no batch has to end.
    pub(super) fn take_conflicting(
        &mut self,
        now: Duration,
        machine: &Machine,
        topic: &Subject,
    ) -> Option<Request<SocketPeer>> {
        machine.follow(&mut self.audience, topic.as_bytes());
        let overlapping = self.open.iter().position(|it| it.overlaps(&self.audience.members));
        Some(self.finish(now, overlapping.or((self.open.len() == MAX_OPEN).then_some(0))?))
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
        let OpenBatch { members, overflow, messages, not_before, .. } = self.open.remove(position);
        self.latest = 0;
        if not_before.is_some() {
            self.pacer.on_sent(now, members);
        }
        match overflow {
            Overflow::Wait => Request::PublishBatch(messages.finish()),
            Overflow::Drop => Request::PublishOrDrop(messages.finish(), None),
        }
    }
}
