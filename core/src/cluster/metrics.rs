//! The counters of a node.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};

use serde::Serialize;

use super::Endpoint;
use crate::driver::Counters;

/// The counters of a node since its start, all taken at the same moment.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Metrics {
    /// Messages that this node has sent.
    pub sent: u64,
    /// Those of them that no other member has acknowledged yet.
    pub unconfirmed: u64,
    /// Messages of other nodes that arrived.
    pub delivered: u64,
    /// Messages of other nodes that were no longer available.
    pub missed: u64,
    /// Whether the node applies backpressure at the moment.
    pub paused: bool,
    /// Segments that the node stores for retransmission at the moment.
    pub stored_segments: u64,
    /// Senders that it remembers at the moment, with itself.
    pub origins: u64,
    /// Segments that were discarded under backpressure. They are requested again.
    pub discarded_segments: u64,
    /// Frames and chunks that a path has dropped, because its peer was far behind or had stopped answering.
    /// The services repeat them, or report the loss.
    pub dropped_frames: u64,
    /// Segments that were too long, or whose sender found no free slot.
    pub rejected_segments: u64,
    /// Acknowledgements that came through another member, because the direct path had failed.
    pub indirect_acknowledgements: u64,
    /// Members that returned after so long that messages may be missing without a report.
    pub separations: u64,
    /// Searches that this node has attempted.
    pub searches: u64,
    /// Rounds of an overlay's size estimator that had a result.
    pub estimates: u64,
    /// Rounds that had none.
    pub failed_estimates: u64,
    /// Subscriptions that it has at the moment.
    pub subscriptions: u64,
    /// Messages that it has published to a topic.
    pub published: u64,
    /// Messages that its subscriptions have yielded.
    pub topic_messages: u64,
    /// Messages that they have reported as missed.
    pub topic_messages_missed: u64,
    /// Queries that it has asked.
    pub queries_sent: u64,
    /// Queries that it has received for one of its handlers.
    pub queries_received: u64,
    /// Frames that it has accepted in plaintext although it has a key; see [`Encryption`](super::Encryption).
    pub plaintext_frames: u64,
    /// Protocol messages that a layer refused, by reason.
    pub refused: BTreeMap<String, u64>,
    /// Datagrams, and steps of the machine.
    pub counters: Counters,
}

impl Metrics {
    pub(super) fn refuse(&mut self, reason: impl ToString) {
        *self.refused.entry(reason.to_string()).or_default() += 1;
    }
}

impl Endpoint {
    /// The current counters.
    #[must_use]
    pub fn metrics(&self) -> Metrics {
        let streams = self.view.node.protocol.delivery.streams.streams();
        let mut refused = self.metrics.refused.clone();
        let garbled = Some(self.transport.garbled).filter(|count| *count > 0);
        refused.extend(garbled.map(|count| ("a path has carried a garbled message".into(), count)));
        Metrics {
            refused,
            discarded_segments: self.metrics.discarded_segments + self.transport.paths.discarded,
            dropped_frames: self.transport.paths.dropped,
            stored_segments: streams.iter().map(|stream| stream.stored() as u64).sum(),
            origins: streams.len() as u64,
            unconfirmed: self.metrics.sent - self.first_uncopied(),
            separations: self.view.separations.count,
            subscriptions: self.services.topics.subscriptions() as u64,
            plaintext_frames: self.transport.datagrams.plaintext_frames(),
            counters: self.transport.datagrams.counters(self.host.work),
            ..self.metrics.clone()
        }
    }
}
