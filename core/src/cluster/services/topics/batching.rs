//! Collects the publications of one topic that come before the node transmits.
//!
//! The machine has admitted the batch, and takes no step but reads until it gets it. So it is as if all
//! had been published with the first.

use bytes::Bytes;

use crate::SocketPeer;
use crate::protocols::topics::unstable::BatchBuilder;
use crate::protocols::topics::{Overflow, Request, Topics, size};
use crate::subject::Subject;

pub(super) struct OpenBatch {
    topic: Subject,
    overflow: Overflow,
    payloads: BatchBuilder,
    pub(super) members: u32,
    /// The size of a message besides its payload, and the size that the batch can still take.
    overhead: u64,
    capacity: u64,
}

impl OpenBatch {
    /// `None` if the payload is too long for a batch, or has to wait.
    pub(super) fn new(
        machine: &Topics<SocketPeer>,
        topic: &Subject,
        first: &Bytes,
        overflow: Overflow,
    ) -> Option<Self> {
        let is_short = first.len() <= BatchBuilder::MAX_PAYLOAD;
        let (members, capacity) = is_short.then(|| machine.capacity(topic, overflow))??;
        Some(Self {
            topic: topic.clone(),
            payloads: BatchBuilder::new(first.clone()),
            members,
            overflow,
            overhead: size(Some(topic), &[]),
            capacity: capacity.saturating_sub(size(Some(topic), first)),
        })
    }

    pub(super) fn takes(&self, topic: &str, payload: &[u8], overflow: Overflow) -> bool {
        self.capacity > 0
            && payload.len() <= BatchBuilder::MAX_PAYLOAD
            && self.topic == topic
            && self.overflow == overflow
    }

    pub(super) fn push(&mut self, payload: Bytes) {
        self.payloads.reserve(self.capacity as usize);
        self.capacity = self.capacity.saturating_sub(self.overhead + payload.len() as u64);
        self.payloads.push(payload);
    }

    pub(super) fn finish(self) -> Request<SocketPeer> {
        match self.overflow {
            Overflow::Wait => Request::PublishBatch(self.topic, self.payloads.finish()),
            Overflow::Drop => Request::PublishOrDrop(self.topic, self.payloads.finish(), None),
        }
    }
}
