//! Backlogs: per-member queues of publications that cannot be sent yet, because the member's send
//! window is full or the member has paused their topic.
//!
//! The *allowance* is the byte limit of one backlog. Dropped publications are recorded as *gaps*,
//! so that the member can report them as missed. A publication gets its sequence number only when
//! it leaves the backlog. Members share one copy of each batch.
//!
//! A publication with `Overflow::Drop` is *droppable*. Whether it fits into a backlog depends only
//! on the droppable bytes already queued. A lagging lossless topic therefore cannot cause losses on
//! another topic.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;

use rumormill_contract::Peer;
use rumormill_contract::subject::Subject;
use serde::{Deserialize, Serialize};

use crate::protocols::topics::tally::TOPICS;
use crate::protocols::topics::{Batch, Gap, OVERHEAD, Overflow};

/// The limit on the total size of all backlogs, as a multiple of the allowance. One lagging member
/// can thus use only a quarter of the total.
const ALLOWANCES: u64 = 4;

/// A batch that the node has accepted. All of its messages have the same recipients.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Accepted {
    /// The number of messages that this node published before this batch.
    pub(super) index: u64,
    pub(super) batch: Batch,
    pub(super) size: u64,
    pub(super) ticket: Option<u64>,
    pub(super) overflow: Overflow,
}

impl Accepted {
    pub(super) fn new(index: u64, batch: Batch, ticket: Option<u64>, overflow: Overflow) -> Self {
        Self { index, size: batch.records().size(), batch, ticket, overflow }
    }

    pub(super) fn key(&self) -> (u64, u64) {
        (self.index, self.batch.count)
    }

    /// Splits the batch into single messages.
    pub(super) fn singles(&self) -> impl Iterator<Item = Self> {
        self.divide(self.batch.singles())
    }

    /// Splits the batch into *runs*: consecutive messages with the same topic.
    pub(super) fn runs(&self) -> impl Iterator<Item = Self> {
        self.divide(self.batch.clone().split(|_| true))
    }

    fn divide(&self, parts: impl Iterator<Item = Batch>) -> impl Iterator<Item = Self> {
        parts.scan(self.index, |next, part| {
            let index = mem::replace(next, *next + part.count);
            Some(Self::new(index, part, self.ticket, self.overflow))
        })
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Backlogs<P: Peer> {
    /// Each member's backlog. Empty backlogs are removed.
    members: BTreeMap<P, Backlog>,
    /// The queued batches, each with its reference count.
    batches: BTreeMap<(u64, u64), (Accepted, u32)>,
    /// The total size of the batches and their entries.
    bytes: Usage,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Usage {
    lossless: u64,
    droppable: u64,
}

impl Usage {
    fn total(self) -> u64 {
        self.lossless + self.droppable
    }

    fn of(&mut self, overflow: Overflow) -> &mut u64 {
        match overflow {
            Overflow::Wait => &mut self.lossless,
            Overflow::Drop => &mut self.droppable,
        }
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Backlog {
    /// The queued batches and gaps, keyed by the index of their first message.
    entries: BTreeMap<u64, Entry>,
    bytes: Usage,
    /// Entries before this index are *parked*: they wait for a pause to end, and later entries
    /// overtake them.
    parked: u64,
    /// The index of each *open* gap, to which further dropped messages can be added. The key is the
    /// topic and the version of the member's subscription table. Queuing a batch closes the gaps of
    /// its topics, so that gaps and messages stay in order.
    open_gaps: BTreeMap<(Option<Subject>, u64), u64>,
    /// Set from the first drop until half of the allowance is free again. This hysteresis keeps
    /// gaps few, since each costs a round trip.
    is_dropping: bool,
    ignores_pauses: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Entry {
    Batch { count: u64, version: u64 },
    Gap(Box<Gap>),
}

/// An entry of a backlog.
pub(super) enum Waiting<'a> {
    /// A batch, and the version of the member's subscription table against which it was matched.
    Batch(&'a Accepted, u64),
    Gap(&'a Gap),
}

impl Backlog {
    fn next(&self) -> Option<(&u64, &Entry)> {
        self.entries.range(self.parked..).next()
    }

    /// Records a dropped batch as one gap per topic. At most `TOPICS` such gaps can be open.
    /// Messages that would need another are counted in a shared gap without a topic.
    fn add_to_gaps(&mut self, it: &Accepted, version: u64) {
        let mut next = it.index;
        for Gap { topic, count, .. } in it.batch.gaps(version) {
            let key = (topic, version);
            let fits = self.open_gaps.len() < TOPICS || self.open_gaps.contains_key(&key);
            let (topic, version) = if fits { key } else { (None, u64::MAX) };
            let index = *self.open_gaps.entry((topic.clone(), version)).or_insert(next);
            let new = || Entry::Gap(Box::new(Gap { version, topic, count: 0 }));
            if let Entry::Gap(gap) = self.entries.entry(index).or_insert_with(new) {
                gap.count += count;
            }
            next += count;
        }
    }

    fn close_gaps(&mut self, batch: &Batch) {
        let mut topics = batch.records().runs().map(|run| run.subject());
        while !self.open_gaps.is_empty()
            && let Some(topic) = topics.next()
        {
            self.open_gaps
                .extract_if((topic.clone(), 0)..=(topic, u64::MAX), |_, _| true)
                .for_each(drop);
        }
    }
}

impl<P: Peer> Backlogs<P> {
    pub(super) fn new() -> Self {
        Self { members: BTreeMap::new(), batches: BTreeMap::new(), bytes: Usage::default() }
    }

    pub(super) fn members(&self) -> Vec<P> {
        self.members.keys().copied().collect()
    }

    pub(super) fn contains(&self, peer: P) -> bool {
        self.members.contains_key(&peer)
    }

    pub(super) fn has_room(&self, peer: P, allowance: u64) -> bool {
        self.members.get(&peer).map_or(0, |it| it.bytes.total()) < allowance
            && self.bytes.total() < allowance.saturating_mul(ALLOWANCES)
    }

    pub(super) fn is_dropping(&self, peer: P) -> bool {
        self.members.get(&peer).is_some_and(|it| it.is_dropping)
    }

    /// Appends a batch to a member's backlog. If the batch is droppable and does not fit, records a
    /// gap instead and returns `false`.
    pub(super) fn push(&mut self, peer: P, it: &Accepted, version: u64, allowance: u64) -> bool {
        let backlog = self.members.entry(peer).or_default();
        backlog.ignores_pauses = false;
        if it.overflow == Overflow::Drop {
            backlog.is_dropping = backlog.bytes.droppable >= allowance
                || self.bytes.droppable >= allowance.saturating_mul(ALLOWANCES)
                || backlog.is_dropping && backlog.bytes.droppable > allowance / 2;
            if backlog.is_dropping {
                backlog.add_to_gaps(it, version);
                return false;
            }
        }
        backlog.close_gaps(&it.batch);
        self.insert(peer, it, version);
        true
    }

    fn insert(&mut self, peer: P, it: &Accepted, version: u64) {
        let backlog = self.members.entry(peer).or_default();
        backlog.entries.insert(it.index, Entry::Batch { count: it.batch.count, version });
        *backlog.bytes.of(it.overflow) += it.size;
        let (_, entries) = self.batches.entry(it.key()).or_insert_with(|| (it.clone(), 0));
        *self.bytes.of(it.overflow) += OVERHEAD + if *entries == 0 { it.size } else { 0 };
        *entries += 1;
    }

    /// The first entry that is not parked.
    pub(super) fn peek(&self, peer: P) -> Option<Waiting<'_>> {
        Some(match self.members.get(&peer)?.next()? {
            (index, Entry::Batch { count, version }) => {
                Waiting::Batch(&self.batches[&(*index, *count)].0, *version)
            }
            (_, Entry::Gap(gap)) => Waiting::Gap(gap),
        })
    }

    /// Removes the first entry that is not parked.
    pub(super) fn pop(&mut self, peer: P) {
        self.remove_next(peer);
        if self.members[&peer].entries.is_empty() {
            self.members.remove(&peer);
        }
    }

    /// Splits the first unparked batch into one entry per run of a topic.
    pub(super) fn split(&mut self, peer: P) {
        if let Some(Waiting::Batch(it, version)) = self.peek(peer) {
            let it = it.clone();
            self.remove_next(peer);
            it.runs().for_each(|run| self.insert(peer, &run, version));
        }
    }

    fn remove_next(&mut self, peer: P) {
        let backlog = self.members.get_mut(&peer).expect("it has an entry");
        let next = backlog.entries.extract_if(backlog.parked.., |_, _| true).next();
        match next.expect("it has an entry") {
            (index, Entry::Batch { count, .. }) => {
                let (it, entries) = self.batches.get_mut(&(index, count)).expect("it is stored");
                *backlog.bytes.of(it.overflow) -= it.size;
                *self.bytes.of(it.overflow) -= OVERHEAD;
                *entries -= 1;
                if *entries == 0 {
                    *self.bytes.of(it.overflow) -= it.size;
                    self.batches.remove(&(index, count));
                }
            }
            (index, Entry::Gap(gap)) => {
                let key = (gap.topic, gap.version);
                if backlog.open_gaps.get(&key) == Some(&index) {
                    backlog.open_gaps.remove(&key);
                }
            }
        }
    }

    /// Parks the next entry, so that later entries can overtake it.
    pub(super) fn park(&mut self, peer: P) {
        let backlog = self.members.get_mut(&peer).expect("it has an entry");
        backlog.parked = backlog.next().expect("it has an entry").0 + 1;
    }

    /// Makes the member's parked entries eligible again, since a pause may have ended.
    pub(super) fn unpark(&mut self, peer: P) {
        self.members.entry(peer).and_modify(|it| it.parked = 0);
    }

    pub(super) fn obeys_pauses(&self, peer: P) -> bool {
        self.members.get(&peer).is_none_or(|it| !it.ignores_pauses)
    }

    /// Prepares for a flush, in which the application waits for all deliveries to complete. If all
    /// batches in a backlog were published with `Overflow::Drop`, the backlog now ignores pauses.
    /// Their publisher chose not to wait for slow readers.
    pub(super) fn flush(&mut self) {
        for backlog in self.members.values_mut() {
            backlog.ignores_pauses |= backlog.bytes.lossless == 0;
            backlog.parked = 0;
        }
    }

    /// Lets the backlogs of the chosen members ignore pauses, until their next publication.
    pub(super) fn ignore_pauses(&mut self, is_chosen: impl Fn(&P) -> bool) {
        self.members.iter_mut().for_each(|(peer, it)| it.ignores_pauses |= is_chosen(peer));
    }
}
