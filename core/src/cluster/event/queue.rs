//! A bounded queue of events that reports what it drops.

use alloc::collections::{BTreeMap, VecDeque};
use core::mem;

use rumormill_contract::{MAX_MEMBERS, SocketPeer};
use rumormill_protocols::protocols::streams::LENGTH;

use super::messages::Messages;
use crate::cluster::{Event, Member};

/// What an event costs besides its payload, in bytes. A constant, so that backpressure begins at
/// the same event on every platform.
const OVERHEAD: usize = 128;

/// A FIFO queue of events. Beyond its limit it drops the oldest events, and yields
/// [`Event::Missed`] or [`Event::Lagged`] instead. Shared with the tokio adapter; not part of the
/// public API.
#[derive(Clone, Debug, Default)]
pub struct EventQueue {
    entries: VecDeque<Entry>,
    bytes: usize,
    /// The first and the last dropped message of each sender.
    missed: BTreeMap<SocketPeer, (Member, u64, u64)>,
    /// The number of dropped events that `missed` does not cover.
    lagged: u64,
    /// Whether [`Messages`] count as one event. A small queue could otherwise overflow with the
    /// short messages of a single segment.
    is_small: bool,
}

#[derive(Clone, Debug)]
enum Entry {
    Event(Event),
    /// Never empty.
    Messages(Messages),
}

impl EventQueue {
    /// The size limit, in bytes, for a queue whose reader applies backpressure. Backpressure stops
    /// incoming messages long before this limit is reached.
    pub const LIMIT: usize = 64 << 20;

    pub(crate) fn new(is_small: bool) -> Self {
        Self { is_small, ..Self::default() }
    }

    /// The size of the waiting events.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The waiting event at this position, for a queue that has several readers. Such a queue must
    /// be filled only by [`push`](Self::push).
    #[must_use]
    pub fn get(&self, position: usize) -> Option<&Event> {
        match self.entries.get(position)? {
            Entry::Event(event) => Some(event),
            Entry::Messages(_) => None,
        }
    }

    /// Appends an event, and keeps at most `limit` bytes.
    pub fn push(&mut self, event: Event, limit: usize) {
        self.bytes += size(&event);
        self.entries.push_back(Entry::Event(event));
        self.truncate(limit);
    }

    /// Appends the events of these messages, and keeps at most `limit` bytes.
    pub fn push_messages(&mut self, messages: Messages, limit: usize) {
        if messages.len() > 0 {
            self.bytes += size_of_messages(&messages, self.is_small);
            self.entries.push_back(Entry::Messages(messages));
            self.truncate(limit);
        }
    }

    /// Drops the oldest events beyond `limit` bytes.
    fn truncate(&mut self, limit: usize) {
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
    #[inline]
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

    /// The next events, if they are messages that were pushed together.
    pub(crate) fn pop_messages(&mut self) -> Option<Messages> {
        let has_report = self.lagged > 0 || !self.missed.is_empty();
        let is_next = |entry: &mut Entry| !has_report && matches!(entry, Entry::Messages(_));
        let Entry::Messages(messages) = self.entries.pop_front_if(is_next)? else { return None };
        self.bytes -= size_of_messages(&messages, self.is_small);
        Some(messages)
    }

    #[inline]
    fn oldest(&mut self) -> Option<Event> {
        if let Entry::Messages(messages) = self.entries.front_mut()? {
            self.bytes -= size_of_messages(messages, self.is_small);
            let first = messages.next();
            match messages.len() {
                0 => drop(self.entries.pop_front()),
                _ => self.bytes += size_of_messages(messages, self.is_small),
            }
            return first;
        }
        let Entry::Event(event) = self.entries.pop_front()? else { return None };
        self.bytes -= size(&event);
        debug_assert_eq!(self.entries.is_empty(), self.bytes == 0);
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

fn size_of_messages(messages: &Messages, is_one_event: bool) -> usize {
    let overhead = match is_one_event {
        true => OVERHEAD + messages.len() * LENGTH,
        false => messages.len() * OVERHEAD,
    };
    overhead + messages.payload_bytes()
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
            Event::Reachability(it) => OVERHEAD * (it.members.len().pow(2) + it.untested.len()),
            Event::SearchHit(_, hit) => hit.results.iter().map(|result| result.len()).sum(),
            _ => 0,
        }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::super::messages::tests::batch;
    use super::*;

    proptest! {
        #[test]
        fn messages_that_are_pushed_together_act_like_single_events(
            steps in vec((vec(vec(any::<u8>(), 0..9), 1..6), 0..6), 1..9),
            limit in 0..12 * OVERHEAD,
        ) {
            let [mut together, mut singly] = [(); 2].map(|()| EventQueue::default());
            let mut next = 0;
            for (payloads, reads) in steps {
                let messages = batch(next, &payloads);
                next = messages.sequences().end;
                together.push_messages(messages.clone(), limit);
                messages.for_each(|event| singly.push(event, limit));
                for _ in 0..reads {
                    prop_assert_eq!(together.bytes(), singly.bytes());
                    prop_assert_eq!(together.pop(), singly.pop());
                }
            }
            for event in together.pop_messages().into_iter().flatten() {
                prop_assert_eq!(Some(event), singly.pop());
            }
            prop_assert_eq!(together.bytes(), singly.bytes());
        }
    }
}
