//! The receive queue of one subscription. If it overflows, messages are dropped and replaced by a
//! *gap*: an entry that tells the reader how many were missed.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::Peer;
use crate::protocols::topics::batch::Records;
use crate::protocols::topics::tally::Tally;
use crate::protocols::topics::{Deliveries, Delivery, Overflow, Settings};
use crate::subject::Pattern;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Inbox<P: Peer> {
    pub(super) pattern: Pattern,
    queue: VecDeque<Deliveries<P>>,
    bytes: u64,
    overflow: Overflow,
    /// Counts of dropped messages that have not been reported yet. The key is the publisher, and a
    /// flag that is `true` if this queue dropped the messages and `false` if they never arrived.
    ///
    /// The counts are later queued as gaps. With `Overflow::Wait`, the gaps go to the back of the
    /// queue. With `Overflow::Drop`, they go to the front, once the `pinned` entries have been
    /// read.
    dropped: Tally<(P, bool)>,
    /// How many entries at the front are exempt from dropping. Without them, a slow reader would
    /// get nothing but gaps.
    pinned: usize,
    /// The publishers that were asked to pause.
    pub(super) paused: BTreeSet<P>,
    /// The periods without a read while publishers were paused.
    pub(super) unread: u8,
    /// Whether the reader is reachable. Only then does this queue count in confirmations.
    pub(super) is_attended: bool,
}

impl<P: Peer> Inbox<P> {
    pub(super) fn new(pattern: Pattern, overflow: Overflow) -> Self {
        let (queue, dropped, paused) = Default::default();
        Self {
            pattern,
            queue,
            bytes: 0,
            overflow,
            dropped,
            pinned: 0,
            paused,
            unread: 0,
            is_attended: true,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Whether publishers should pause: the queue is long, but the application is still reading it.
    pub(super) fn is_congested(&self, settings: &Settings) -> bool {
        self.overflow == Overflow::Wait
            && self.bytes >= settings.backlog
            && self.unread < settings.patience
    }

    pub(super) fn has_caught_up(&self, settings: &Settings) -> bool {
        2 * self.bytes < settings.backlog
    }

    /// Clears the set of paused publishers and returns it, so that the caller can tell them to
    /// resume.
    pub(super) fn resume(&mut self) -> Vec<P> {
        mem::take(&mut self.paused).into_iter().collect()
    }

    /// Queues an entry, and returns whether it fitted.
    ///
    /// With `Overflow::Wait`, a full queue drops the entry. It then keeps dropping new entries
    /// until `pop` has queued the gap. The reader therefore sees the gap before any later message.
    pub(super) fn push(&mut self, entry: &Deliveries<P>, settings: &Settings) -> bool {
        if self.overflow == Overflow::Drop {
            self.append(entry.clone());
            self.drop_oldest(settings);
            return true;
        }
        let fits = self.bytes < settings.capacity && self.dropped.is_empty();
        match entry.all {
            // Copy the payload if the queue is long, since a slice would keep its whole datagram in
            // memory.
            Delivery::Message { from, ref topic, ref payload }
                if fits && self.bytes >= settings.backlog =>
            {
                let (topic, payload) = (topic.detached(), Bytes::copy_from_slice(payload));
                self.append(Deliveries {
                    all: Delivery::Message { from, topic, payload },
                    ..*entry
                });
            }
            _ if fits => self.append(entry.clone()),
            _ => self.count_dropped(entry),
        }
        fits
    }

    /// Drops the oldest unpinned entries. Stops before the queue would shrink below
    /// `settings.backlog` bytes. The newest entry is never dropped.
    fn drop_oldest(&mut self, settings: &Settings) {
        while self.pinned + 1 < self.queue.len()
            && self.bytes - self.queue[self.pinned].size() >= settings.backlog
            && let Some(oldest) = self.queue.remove(self.pinned)
        {
            self.bytes -= oldest.size();
            self.count_dropped(&oldest);
        }
    }

    fn count_dropped(&mut self, entry: &Deliveries<P>) {
        match entry.all {
            Delivery::Message { from, ref topic, ref payload } => {
                for run in Records::new(topic, entry.count, payload).runs() {
                    self.dropped.add((from, true), run.subject().as_ref(), run.count);
                }
            }
            Delivery::Missed { from, ref topic, count, lagged } => {
                self.dropped.add((from, lagged), topic.as_ref(), count);
            }
        }
    }

    fn take_gaps(&mut self) -> impl Iterator<Item = Deliveries<P>> + use<P> {
        let gap = |((from, lagged), topic, count)| Delivery::Missed { from, topic, count, lagged };
        self.dropped.take().map(gap).map(Deliveries::from)
    }

    /// Takes the next message or gap. If `is_whole`, takes the entire batch at the front of the
    /// queue instead of only its first message.
    pub(super) fn pop(&mut self, is_whole: bool, settings: &Settings) -> Option<Deliveries<P>> {
        if self.overflow == Overflow::Drop && self.pinned == 0 && !self.dropped.is_empty() {
            self.pinned = usize::from(!self.queue.is_empty());
            for gap in self.take_gaps() {
                (self.bytes, self.pinned) = (self.bytes + gap.size(), self.pinned + 1);
                self.queue.push_front(gap);
            }
        }
        let first = self.queue.front_mut().filter(|_| !is_whole).and_then(Deliveries::split_first);
        self.pinned = self.pinned.saturating_sub(first.is_none().into());
        let entry = first.map(Deliveries::from).or_else(|| self.queue.pop_front())?;
        (self.bytes, self.unread) = (self.bytes - entry.size(), 0);
        if self.overflow == Overflow::Wait
            && self.bytes < settings.backlog
            && !self.dropped.is_empty()
        {
            self.take_gaps().for_each(|gap| self.append(gap));
        }
        Some(entry)
    }

    /// Appends an entry, and merges consecutive gaps of the same publisher and topic.
    fn append(&mut self, entry: Deliveries<P>) {
        if let Some(last) = self.queue.back_mut()
            && let Delivery::Missed { from, topic, count: sum, lagged } = &mut last.all
            && let Delivery::Missed { from: new, topic: same, count, lagged: too } = &entry.all
            && (&*from, &*topic, &*lagged) == (new, same, too)
        {
            *sum = sum.saturating_add(*count);
        } else {
            self.bytes += entry.size();
            self.queue.push_back(entry);
        }
    }
}
