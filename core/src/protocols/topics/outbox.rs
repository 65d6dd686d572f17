//! The topics of the publications that one member has not acknowledged. It keeps no payloads.

use alloc::collections::VecDeque;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::protocols::topics::tally::Tally;
use crate::protocols::topics::{Gap, Message, Publication, Settings, size};
use crate::subject::Subject;

/// The acknowledgements in a window. Our choice: a publisher rarely waits for one.
const ACKS: u64 = 4;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Outbox {
    log: VecDeque<Logged>,
    /// The number of the first of them, and of the next publication.
    first: u64,
    next: u64,
    /// Their size, and that of those since the latest that asks for an acknowledgement.
    bytes: u64,
    unasked: u64,
    /// What a stalled member was not sent, by the version of its table. It has no numbers yet.
    skipped: Tally<u64>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Logged {
    /// What to report if it is lost.
    gap: Gap,
    size: u64,
    ticket: Option<u64>,
}

impl Outbox {
    pub(super) fn at(first: u64) -> Self {
        Self { first, next: first, ..Self::default() }
    }

    pub(super) fn next(&self) -> u64 {
        self.next
    }

    pub(super) fn is_empty(&self) -> bool {
        self.log.is_empty() && self.skipped.is_empty()
    }

    pub(super) fn has_room(&self, settings: &Settings) -> bool {
        self.bytes < settings.window
    }

    /// Numbers a publication.
    pub(super) fn log(
        &mut self,
        topic: &Subject,
        payload: &Bytes,
        version: u64,
        ticket: Option<u64>,
        settings: &Settings,
    ) -> Publication {
        let (number, is_first, size) = (self.next, self.log.is_empty(), size(Some(topic), payload));
        let gap = Gap { version, topic: Some(topic.clone()), count: 1 };
        self.push(Logged { gap, size, ticket });
        let asks = ticket.is_some() || self.unasked + size >= settings.window / ACKS;
        self.unasked = if asks { 0 } else { self.unasked + size };
        let (topic, payload) = (topic.clone(), payload.clone());
        Publication { number, is_first, asks, version, topic, payload }
    }

    /// What no longer fits has no topic, so it concerns the subscriptions of any version.
    pub(super) fn skip(&mut self, topic: &Subject, version: u64) {
        self.skipped.add(if self.skipped.is_full() { u64::MAX } else { version }, Some(topic), 1);
    }

    pub(super) fn log_skipped(&mut self) {
        for (version, topic, count) in self.skipped.take() {
            let size = size(topic.as_ref(), &[]);
            self.push(Logged { gap: Gap { version, topic, count }, size, ticket: None });
        }
    }

    fn push(&mut self, logged: Logged) {
        (self.next, self.bytes) = (self.next + logged.gap.count, self.bytes + logged.size);
        self.log.push_back(logged);
    }

    /// Drops the first of the log if it is below `received`, and returns its number and its ticket.
    pub(super) fn release(&mut self, received: u64) -> Option<(u64, Option<u64>)> {
        let number = self.first;
        let logged = self.log.pop_front_if(|it| number + it.gap.count <= received)?;
        (self.first, self.bytes) = (number + logged.gap.count, self.bytes - logged.size);
        Some((number, logged.ticket))
    }

    /// It follows the publications, so those that have not arrived before it are lost.
    pub(super) fn lost(&self) -> Message {
        Message::Lost {
            first: self.first,
            gaps: self.log.iter().map(|it| it.gap.clone()).collect(),
        }
    }
}
