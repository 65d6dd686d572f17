//! A bounded queue of events that reports what it drops.

use alloc::collections::{BTreeMap, VecDeque};
use core::mem;

use crate::SocketPeer;
use crate::cluster::{Event, MAX_MEMBERS, Member};
use crate::protocols::streams::part::take_first;

/// What an event costs besides its payload, in bytes. A constant, so that backpressure begins at
/// the same event on every platform.
const OVERHEAD: usize = 128;

/// A FIFO queue of events. Beyond its limit it drops the oldest events, and yields
/// [`Event::Missed`] or [`Event::Lagged`] instead. Shared with the tokio adapter; not part of the
/// public API.
#[derive(Clone, Debug, Default)]
pub struct EventQueue {
    events: VecDeque<Event>,
    bytes: usize,
    /// The first and the last dropped message of each sender.
    missed: BTreeMap<SocketPeer, (Member, u64, u64)>,
    /// The number of dropped events that `missed` does not cover.
    lagged: u64,
    /// Whether the payload of each message is a batch, which is taken apart only when it is read.
    holds_batches: bool,
}

impl EventQueue {
    /// The size limit, in bytes, for a queue whose reader applies backpressure. Backpressure stops
    /// incoming messages long before this limit is reached.
    pub const LIMIT: usize = 64 << 20;

    pub(crate) fn new(holds_batches: bool) -> Self {
        Self { holds_batches, ..Self::default() }
    }

    /// The size of the waiting events.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The waiting event at this position, for a queue that has several readers.
    #[must_use]
    pub fn get(&self, position: usize) -> Option<&Event> {
        self.events.get(position)
    }

    /// Appends an event, and keeps at most `limit` bytes.
    pub fn push(&mut self, event: Event, limit: usize) {
        self.bytes += size(&event);
        self.events.push_back(event);
        while self.bytes > limit {
            match self.oldest() {
                Some(Event::Message { from, sequence, .. }) => self.miss(from, sequence, sequence),
                Some(Event::Missed { from, first, last, .. }) => self.miss(from, first, last),
                Some(Event::Lagged(events)) => self.lagged += events,
                _ => self.lagged += 1,
            }
        }
    }

    /// The next event.
    pub fn pop(&mut self) -> Option<Event> {
        if self.lagged > 0 {
            return Some(Event::Lagged(mem::take(&mut self.lagged)));
        }
        match self.missed.pop_first() {
            Some((_, (from, first, last))) => {
                Some(Event::Missed { from, first, last, lagged: true })
            }
            None => self.oldest(),
        }
    }

    fn oldest(&mut self) -> Option<Event> {
        if self.holds_batches
            && let Event::Message { from, sequence, payload: batch } = self.events.front_mut()?
        {
            let before = batch.len();
            let payload = take_first(batch).expect("a delivered batch has whole messages");
            let first = Event::Message { from: from.clone(), sequence: *sequence, payload };
            self.bytes = self.bytes - before + batch.len();
            *sequence += 1;
            if batch.is_empty() {
                self.pop_front();
            }
            return Some(first);
        }
        self.pop_front()
    }

    fn pop_front(&mut self) -> Option<Event> {
        let event = self.events.pop_front()?;
        self.bytes -= size(&event);
        debug_assert_eq!(self.events.is_empty(), self.bytes == 0);
        Some(event)
    }

    /// Records dropped messages. A sender's sequence numbers have no gaps, so they form one range.
    fn miss(&mut self, from: Member, first: u64, last: u64) {
        if let Some((_, _, end)) = self.missed.get_mut(&from.id) {
            *end = last;
        } else if self.missed.len() < MAX_MEMBERS as usize {
            self.missed.insert(from.id, (from, first, last));
        } else {
            self.lagged += 1;
        }
    }
}

fn size(event: &Event) -> usize {
    OVERHEAD
        + match event {
            Event::Message { payload, .. } | Event::SearchRequest { query: payload, .. } => {
                payload.len()
            }
            Event::Outcome { outcome, .. }
            | Event::WriteOutcome { outcome, .. }
            | Event::PublicationOutcome { outcome, .. } => size_of_val(&outcome.reach().silent[..]),
            Event::Stats { stats, .. } => OVERHEAD * (stats.groups.len() + stats.silent.len()),
            Event::SearchHit(_, hit) => hit.results.iter().map(|result| result.len()).sum(),
            _ => 0,
        }
}
