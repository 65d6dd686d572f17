//! The counters of a node.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_protocols::driver::{Counters, Work};
use serde::{Deserialize, Serialize};

use super::endpoint::mechanisms::Mechanisms;
use super::view::NodeView;
use super::{Histogram, MemberState, Outcome};
use crate::transport::Transport;

/// The counters of a node since its start, all taken at the same moment.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Metrics {
    /// Messages that this node has sent.
    pub sent: u64,
    /// Sent messages that no other member has acknowledged yet. A message does not count once its
    /// confirmation has succeeded, as it does at once in a cluster of one.
    pub unconfirmed: u64,
    /// Messages of other nodes that arrived.
    pub delivered: u64,
    /// Messages of other nodes that this node has missed, because no peer could supply them any
    /// more.
    pub missed: u64,
    /// Whether the node applies backpressure at the moment.
    pub paused: bool,
    /// Broadcast segments (datagram-sized units of message data) that the node currently stores for
    /// retransmission.
    pub stored_segments: u64,
    /// Senders that the node remembers at the moment, including itself.
    pub origins: u64,
    /// Segments that were discarded under backpressure, or by a full queue. They are requested again.
    pub discarded_segments: u64,
    /// Frames and parts of frames that the reliable transport has dropped, because the peer was far
    /// behind or had stopped answering. The services resend the data, or report the loss.
    pub dropped_frames: u64,
    /// Broadcast segments that were rejected because they were too long, or because the node could
    /// not track another sender.
    pub rejected_segments: u64,
    /// Acknowledgements that came through another member, because the direct path had failed.
    pub indirect_acknowledgements: u64,
    /// Members that returned after an absence so long that messages may have been lost undetected.
    pub separations: u64,
    /// Searches that this node has attempted.
    pub searches: u64,
    /// Rounds of the cluster size estimator that had a result. Only a node in an
    /// [overlay](super::Config::overlay) estimates the size.
    pub estimates: u64,
    /// Rounds of the size estimator that had no result.
    pub failed_estimates: u64,
    /// Subscriptions that the node has at the moment.
    pub subscriptions: u64,
    /// Messages that the node has published to a topic.
    pub published: u64,
    /// Messages that the node's subscriptions have yielded.
    pub topic_messages: u64,
    /// Messages that the node's subscriptions have reported as missed. A gap of unknown size counts as one.
    pub topic_messages_missed: u64,
    /// Bytes of other nodes' publications that this node has forwarded.
    pub topic_bytes_relayed: u64,
    /// Queries that the node has sent.
    pub queries_sent: u64,
    /// Queries that the node has received for one of its handlers.
    pub queries_received: u64,
    /// Frames that the node has accepted in plaintext although it has a key; see
    /// [`Encryption`](super::Encryption).
    pub plaintext_frames: u64,
    /// Protocol messages that a layer refused, by reason.
    pub refused: BTreeMap<String, u64>,
    /// Counts of datagrams and of protocol steps.
    pub counters: Counters,
    /// Messages of other nodes that this node has [skipped](super::Config::skip_history).
    pub skipped: u64,
    /// The lagging members that have blocked this node's broadcasts or publications for several
    /// seconds.
    pub held_back_by: BTreeSet<SocketPeer>,
    /// The members whose clocks are known to differ by more than 5 s, each with its offset in
    /// milliseconds. The offset is negative if the member's clock is behind.
    pub clock_offsets: Vec<(SocketPeer, i64)>,
    /// Bytes sent to members in another [zone](super::Config::zone), without IP and UDP headers. A
    /// node without a zone counts none.
    pub cross_zone_bytes: u64,
    /// Copies of other nodes' bulk writes that this node has forwarded.
    pub writes_relayed: u64,
    /// The live subscribers that are lagging, or have stopped acknowledging this node's
    /// publications. They are still within their [lag allowance](super::Config::lag_allowance), so
    /// they have missed nothing yet.
    pub lagging_subscribers: BTreeSet<SocketPeer>,
    /// The live subscribers that miss this node's publications at the moment.
    pub skipped_subscribers: BTreeSet<SocketPeer>,
    /// Datagrams above `max_datagram` that the node has sent, including the probes of
    /// [path MTU discovery](super::Config::mtu_discovery).
    pub large_datagrams: u64,
    /// The [retransmissions](super::PathStats::retransmissions) of all paths.
    pub retransmissions: u64,
    /// The [congestion events](super::PathStats::congestion_events) of all paths.
    pub congestion_events: u64,
    /// The live members that have answered their last five probes only through other members. Data that
    /// needs the direct link, such as a query, does not reach them.
    pub indirect_members: BTreeSet<SocketPeer>,
    /// Whether this node has lost many of its last 40 probes, although their targets are healthy. That points
    /// to this node's own host or network.
    pub loses_probes: bool,
    /// Probes of the failure detector that their target has not answered directly before the next probe.
    pub unanswered_probes: u64,
    /// The round trips of the probes that were answered directly.
    pub probe_round_trips: Histogram,
    /// The times from a broadcast, write or publication of this node until its successful confirmation.
    pub confirmation_times: Histogram,
    /// The ages of other nodes' writes to the map when they arrive, without the first copy of the map. An age
    /// compares two clocks, so it includes their offset, and is at least zero.
    pub write_ages: Histogram,
    /// The confirmations of this node's broadcasts, writes and publications, by outcome.
    pub confirmations: ConfirmationCounts,
    #[serde(skip)]
    pub(crate) mechanisms: Mechanisms,
}

/// How many confirmations have ended in each way.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ConfirmationCounts {
    /// Confirmations that ended as [`Outcome::Met`].
    pub met: u64,
    /// Confirmations that ended as [`Outcome::Missed`].
    pub missed: u64,
    /// Confirmations that ended as [`Outcome::Open`].
    pub open: u64,
    /// Confirmed calls that ended with an error, so that nothing was sent. Only `Cluster` counts them:
    /// an [`Endpoint`](super::Endpoint) cannot tell whether its caller will retry.
    pub refused: u64,
}

impl Metrics {
    pub(super) fn add_transport(&mut self, transport: &Transport, work: Work) {
        self.discarded_segments += transport.paths.discarded;
        self.dropped_frames = transport.paths.dropped;
        let totals = transport.paths.totals();
        self.retransmissions = totals.retransmissions;
        self.congestion_events = totals.congestion_events;
        self.plaintext_frames = transport.datagrams.plaintext_frames();
        self.large_datagrams = transport.datagrams.large_frames();
        self.counters = transport.datagrams.counters(work);
        if transport.garbled > 0 {
            self.refused.insert("a path has carried a garbled message".into(), transport.garbled);
        }
    }

    pub(super) fn add_probes(&mut self, view: &NodeView, transport: &Transport) {
        self.unanswered_probes = transport.probes.unanswered;
        self.probe_round_trips = transport.probes.round_trips.clone();
        self.indirect_members = view.indirect_members().collect();
        let is_alive = |id| view.get(id).is_some_and(|it| it.state == MemberState::Alive);
        let is_healthy = |id| is_alive(id) && !self.indirect_members.contains(&id);
        self.loses_probes = transport.probes.are_many_lost(view.neighbors().count(), is_healthy);
    }

    pub(super) fn on_outcome(&mut self, outcome: &Outcome<SocketPeer>, elapsed: Duration) {
        match outcome {
            Outcome::Met(_) => {
                self.confirmations.met += 1;
                self.confirmation_times.record(elapsed);
            }
            Outcome::Missed(_) => self.confirmations.missed += 1,
            Outcome::Open(_) => self.confirmations.open += 1,
        }
    }

    pub(super) fn refuse(&mut self, reason: impl ToString) {
        *self.refused.entry(reason.to_string()).or_default() += 1;
    }
}
