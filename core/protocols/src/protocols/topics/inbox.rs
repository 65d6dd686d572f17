//! The receive queue of one subscription. If it overflows, messages are dropped and replaced by a
//! *gap*: an entry that tells the reader how many were missed.
//!
//! A subscription is *behind* once its unread messages fill its share of the node's memory
//! [pool](super::pool). It then asks its publishers to pause the matching topics. A subscription
//! that is behind, and is not read for `Settings::patience` periods, is *stalled*.
//!
//! A pause also withholds these topics from the node's other subscriptions. So if another
//! subscription keeps up, the pause is postponed until the queue has grown by a further
//! `Settings::allowance` bytes, the *allowance*.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::mem;

use rumormill_contract::Peer;
use rumormill_contract::subject::Pattern;
use serde::{Deserialize, Serialize};

use crate::protocols::topics::batch::Records;
use crate::protocols::topics::pool::{Arrival, Pool};
use crate::protocols::topics::tally::Tally;
use crate::protocols::topics::{Deliveries, Delivery, Overflow, Settings};

/// The number of slots that an empty queue keeps allocated.
const SPARE_SLOTS: usize = 256;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Inbox<P: Peer> {
    pub(super) pattern: Pattern,
    queue: VecDeque<(Deliveries<P>, Arrival)>,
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
    /// The bytes by which the queue may exceed its usual limits, until the reader has caught up.
    allowance: u64,
    /// The periods without a read while the subscription was behind.
    pub(super) unread: u8,
    /// Whether the reader is reachable. If not, this queue is ignored when the node tells a
    /// publisher whether a message was queued.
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
            allowance: 0,
            unread: 0,
            is_attended: true,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Whether the queue drops new entries until the reader has caught up.
    pub(super) fn is_overflowing(&self) -> bool {
        self.overflow == Overflow::Wait && !self.dropped.is_empty()
    }

    pub(super) fn is_stalled(&self, settings: &Settings) -> bool {
        self.unread >= settings.patience && !self.is_empty()
    }

    /// Whether the subscription is behind. With `Overflow::Drop`, a full queue is normal, so the
    /// subscription counts as behind only while the pool is nearly full.
    pub(super) fn is_behind(&self, pool: &Pool, settings: &Settings) -> bool {
        self.bytes >= pool.share(settings)
            && (self.overflow == Overflow::Wait || pool.is_tight(settings))
    }

    pub(super) fn has_caught_up(&self, pool: &Pool, settings: &Settings) -> bool {
        2 * self.bytes < pool.share(settings)
    }

    /// Grants this queue the allowance if another subscription keeps up. The evidence is that a
    /// reader has emptied its queue, ending with an entry no older than this queue's oldest.
    pub(super) fn claim_allowance(&mut self, pool: &Pool, settings: &Settings) {
        if self.queue.front().is_some_and(|(_, oldest)| pool.is_overtaken(*oldest)) {
            self.allowance = settings.allowance;
        }
    }

    /// The unread bytes that the allowance does not cover. An overflowing queue cannot use its
    /// allowance, since it would drop what the publishers send.
    fn excess(&self, pool: &Pool, settings: &Settings) -> u64 {
        match pool.is_tight(settings) || self.is_overflowing() {
            true => self.bytes,
            false => self.bytes.saturating_sub(self.allowance),
        }
    }

    pub(super) fn must_pause(&self, pool: &Pool, settings: &Settings) -> bool {
        self.overflow == Overflow::Wait && self.excess(pool, settings) >= pool.share(settings)
    }

    pub(super) fn may_resume(&self, pool: &Pool, settings: &Settings) -> bool {
        2 * self.excess(pool, settings) < pool.share(settings)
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
    pub(super) fn push(
        &mut self,
        (entry, arrival): (&Deliveries<P>, Arrival),
        pool: &mut Pool,
        settings: &Settings,
    ) -> bool {
        let is_stalled = self.is_stalled(settings);
        if self.overflow == Overflow::Drop {
            self.append(entry.clone(), arrival, pool);
            self.drop_oldest(
                if is_stalled { pool.share(settings) } else { settings.backlog },
                pool,
            );
            return true;
        }
        // The allowance must not use up the capacity that is meant for messages in flight.
        let is_full = self.bytes.saturating_sub(self.allowance) >= settings.capacity
            || is_stalled && pool.is_tight(settings);
        let fits = !is_full && self.dropped.is_empty();
        match fits {
            true => self.append(entry.clone(), arrival, pool),
            false => self.count_dropped(entry),
        }
        fits
    }

    /// Drops the oldest unpinned entries. Stops before the queue would shrink below `kept` bytes.
    /// The newest entry is never dropped.
    fn drop_oldest(&mut self, kept: u64, pool: &mut Pool) {
        while self.pinned + 1 < self.queue.len()
            && self.bytes - self.queue[self.pinned].0.size() >= kept
            && let Some((oldest, arrival)) = self.queue.remove(self.pinned)
        {
            self.bytes -= oldest.size();
            pool.release(arrival);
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
    pub(super) fn pop(
        &mut self,
        is_whole: bool,
        pool: &mut Pool,
        settings: &Settings,
    ) -> Option<Deliveries<P>> {
        if self.overflow == Overflow::Drop && self.pinned == 0 && !self.dropped.is_empty() {
            self.pinned = usize::from(!self.queue.is_empty());
            for gap in self.take_gaps() {
                let arrival = pool.next_arrival(gap.size());
                pool.hold(arrival);
                self.bytes += arrival.size;
                self.pinned += 1;
                self.queue.push_front((gap, arrival));
            }
        }
        let first = self.queue.front_mut().filter(|_| !is_whole).and_then(|it| it.0.split_first());
        let entry = first.map(Deliveries::from).or_else(|| self.pop_entry(pool))?;
        self.bytes -= entry.size();
        debug_assert_eq!(self.queue.is_empty(), self.bytes == 0);
        debug_assert!(self.pinned <= self.queue.len());
        self.unread = 0;
        if self.has_caught_up(pool, settings) {
            self.allowance = 0;
        }
        if self.is_overflowing() && self.bytes < settings.backlog {
            for gap in self.take_gaps() {
                let arrival = pool.next_arrival(gap.size());
                self.append(gap, arrival, pool);
            }
        }
        Some(entry)
    }

    fn pop_entry(&mut self, pool: &mut Pool) -> Option<Deliveries<P>> {
        let (entry, arrival) = self.queue.pop_front()?;
        self.pinned = self.pinned.saturating_sub(1);
        if self.queue.is_empty() {
            self.queue.shrink_to(SPARE_SLOTS);
            pool.on_drained(arrival);
        }
        pool.release(arrival);
        Some(entry)
    }

    /// Drops the queue, and returns its memory to the pool.
    pub(super) fn close(self, pool: &mut Pool) {
        self.queue.into_iter().for_each(|(_, arrival)| pool.release(arrival));
    }

    /// Appends an entry, and merges consecutive gaps of the same publisher and topic.
    fn append(&mut self, entry: Deliveries<P>, arrival: Arrival, pool: &mut Pool) {
        if let Some((last, _)) = self.queue.back_mut()
            && let Delivery::Missed { from, topic, count: sum, lagged } = &mut last.all
            && let Delivery::Missed { from: new, topic: same, count, lagged: too } = &entry.all
            && (&*from, &*topic, &*lagged) == (new, same, too)
        {
            *sum = sum.saturating_add(*count);
        } else {
            self.bytes += arrival.size;
            pool.hold(arrival);
            self.queue.push_back((entry, arrival));
        }
    }
}
