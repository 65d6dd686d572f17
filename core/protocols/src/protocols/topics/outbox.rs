//! The send window for one member: a log of the publications that it has not acknowledged.
//!
//! A log entry whose payload is still *kept* can be resent. The other entries can only be reported
//! to the member as *gaps*, which give the topic and the number of the lost messages.

use alloc::collections::VecDeque;
use core::mem;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::protocols::topics::backlog::Accepted;
use crate::protocols::topics::batch::Records;
use crate::protocols::topics::message::Head;
use crate::protocols::topics::tally::Tally;
use crate::protocols::topics::{Batch, Gap, Message, Publication, Settings, size_of_gap};

/// The number of acknowledgements requested per window. Requesting several means that the window
/// rarely fills before one arrives.
pub(super) const ACKS_PER_WINDOW: u64 = 4;

/// The most gaps that one `LOST` message lists, so that all releases can read it. Only a widened
/// window can have more gaps. The member then requests the rest after the next `ASK`.
const GAPS_PER_MESSAGE: usize = 6000;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Outbox {
    log: VecDeque<Logged>,
    /// The payloads of the log's last entries, kept for resending. All outboxes share the buffers.
    kept: VecDeque<(Head, Bytes)>,
    /// The sequence number of the log's first entry.
    first: u64,
    /// The sequence number of the next publication.
    next: u64,
    /// The size of the logged publications.
    bytes: u64,
    /// The bytes logged since the latest acknowledgement request.
    unasked: u64,
    /// Counts of the messages that were not sent because the member was unresponsive, keyed by the
    /// version of its subscription table. They have no sequence numbers yet.
    skipped: Tally<u64>,
    /// The member's own limit on the window, in bytes, if it has one.
    pub(super) limit: Option<u64>,
    /// The bytes by which the window is [widened](super::widening).
    pub(super) extension: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Logged {
    /// The gap to report if the batch is lost. While the payload is kept, the gap names only the
    /// batch's first topic; `drop_payloads` reads the other topics from the payload.
    gap: Gap,
    size: u64,
    /// The caller's identifier for the publication, if it wants a notice of the acknowledgement.
    ticket: Option<u64>,
}

impl Outbox {
    pub(super) fn at(first: u64) -> Self {
        Self { first, next: first, ..Self::default() }
    }

    pub(super) fn next(&self) -> u64 {
        self.next
    }

    pub(super) fn is_acknowledged(&self, number: u64) -> bool {
        number < self.first
    }

    pub(super) fn is_empty(&self) -> bool {
        self.log.is_empty() && self.skipped.is_empty()
    }

    /// The oldest unacknowledged sequence number.
    pub(super) fn oldest(&self) -> Option<u64> {
        self.log.front().map(|_| self.first)
    }

    pub(super) fn batches(&self) -> usize {
        self.log.len()
    }

    fn window(&self, settings: &Settings) -> u64 {
        self.basic_window(settings).saturating_add(self.extension)
    }

    fn basic_window(&self, settings: &Settings) -> u64 {
        self.limit.map_or(settings.window, |limit| limit.max(1).min(settings.window))
    }

    /// Whether the log fills less than `1 / parts` of the window.
    pub(super) fn is_below(&self, parts: u64, settings: &Settings) -> bool {
        self.bytes * parts < self.window(settings)
    }

    /// What is left of the window.
    pub(super) fn capacity(&self, settings: &Settings) -> u64 {
        self.window(settings).saturating_sub(self.bytes)
    }

    pub(super) fn has_room(&self, settings: &Settings) -> bool {
        self.capacity(settings) > 0
    }

    /// Logs a batch, assigns its sequence numbers, and returns its header.
    pub(super) fn log(&mut self, it: &Accepted, version: u64, settings: &Settings) -> Head {
        let number = self.next;
        let is_first = self.log.is_empty();
        let size = it.size;
        let ticket = it.ticket;
        let gap = Gap { version, topic: Some(it.batch.topic.clone()), count: it.batch.count };
        self.push(Logged { gap, size, ticket });
        let asks = ticket.is_some()
            || self.unasked + size >= self.basic_window(settings) / ACKS_PER_WINDOW;
        self.unasked = if asks { 0 } else { self.unasked + size };
        Head { number, is_first, asks, may_overtake: false, version }
    }

    /// Whether anything was logged since the latest acknowledgement request. If so, the caller must
    /// send a request.
    pub(super) fn take_unasked(&mut self) -> bool {
        mem::take(&mut self.unasked) > 0
    }

    /// Keeps the payload of the batch just logged. The caller must then do the same for every later
    /// batch, until it calls `drop_payloads`. This ensures that `kept` lines up with the end of the
    /// log.
    pub(super) fn keep(&mut self, head: Head, batch: &Batch) {
        self.kept.push_back((Head { may_overtake: true, ..head }, batch.bytes.clone()));
    }

    /// Frees the kept payloads.
    ///
    /// Losses are reported by topic, but the topics of a batch are stored in its payload. Each
    /// batch's log entry is therefore first split wherever the topic changes.
    pub(super) fn drop_payloads(&mut self) {
        let logged = self.log.split_off(self.log.len() - self.kept.len());
        for (Logged { gap, ticket, .. }, (_, bytes)) in
            logged.into_iter().zip(mem::take(&mut self.kept))
        {
            let runs =
                gap.topic.iter().flat_map(|first| Records::new(first, gap.count, &bytes).runs());
            self.log.extend(runs.map(|run| Logged {
                gap: run.gap(gap.version),
                size: run.size(),
                ticket,
            }));
        }
    }

    pub(super) fn can_resend(&self) -> bool {
        !self.kept.is_empty()
    }

    /// The publications that can be resent.
    pub(super) fn kept(&self) -> impl Iterator<Item = Publication> {
        let logged = self.log.range(self.log.len() - self.kept.len()..);
        logged.zip(self.kept.iter().cloned()).filter_map(|(Logged { gap, .. }, (head, payload))| {
            Some(Publication { head, topic: gap.topic.clone()?, count: gap.count, payload })
        })
    }

    /// Counts messages that are not sent because the member is unresponsive. If `skipped` is full,
    /// their topic and version are not recorded. The member then reports the gap to all of its
    /// subscriptions.
    pub(super) fn skip(&mut self, Gap { version, topic, count }: Gap) {
        let version = if self.skipped.is_full() { u64::MAX } else { version };
        self.skipped.add(version, topic.as_ref(), count);
    }

    pub(super) fn log_skipped(&mut self) {
        for (version, topic, count) in self.skipped.take() {
            self.log_gap(Gap { version, topic, count });
        }
    }

    /// Assigns sequence numbers to messages that will not be sent. Requires that no payload is
    /// kept.
    pub(super) fn log_gap(&mut self, gap: Gap) {
        self.push(Logged { size: size_of_gap(gap.topic.as_ref()), gap, ticket: None });
    }

    fn push(&mut self, logged: Logged) {
        self.next += logged.gap.count;
        self.bytes += logged.size;
        self.log.push_back(logged);
    }

    /// Removes the log's first entry if `received` acknowledges it, and returns its number and
    /// ticket.
    pub(super) fn release(&mut self, received: u64) -> Option<(u64, Option<u64>)> {
        let number = self.first;
        let logged = self.log.pop_front_if(|it| number + it.gap.count <= received)?;
        self.kept.pop_front_if(|(head, _)| head.number == number);
        self.first = number + logged.gap.count;
        self.bytes -= logged.size;
        debug_assert_eq!(self.log.is_empty(), self.bytes == 0);
        debug_assert!(!self.log.is_empty() || self.first == self.next);
        debug_assert!(self.kept.len() <= self.log.len());
        Some((number, logged.ticket))
    }

    /// Builds the `LOST` message, which lists the publications that cannot be resent. The transport
    /// preserves order, so the member can treat any listed publication that it has not received as
    /// lost.
    pub(super) fn lost(&self) -> Message {
        let lost = self.log.iter().take(self.log.len() - self.kept.len());
        Message::Lost {
            first: self.first,
            gaps: lost.take(GAPS_PER_MESSAGE).map(|it| it.gap.clone()).collect(),
        }
    }
}
