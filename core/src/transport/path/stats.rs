//! The statistics of a path.

use core::time::Duration;

/// The state and the counters of a *path*, the reliable channel from this node to one peer.
///
/// The counters cover the life of the path. A node keeps its paths to live members, and drops any
/// other path after 30 idle seconds. Probes and other single datagrams bypass the path.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct PathStats {
    /// The smoothed round-trip time. `None` before the first measurement.
    pub rtt: Option<Duration>,
    /// The minimum of the recent round trips. The difference to `rtt` is the time spent in queues.
    pub min_rtt: Option<Duration>,
    /// The congestion window: the limit on the bytes in flight.
    #[doc(alias = "cwnd")]
    pub window: u64,
    /// The bytes that are sent, and neither acknowledged nor lost.
    pub in_flight: u64,
    /// The packets with data that were sent, including retransmissions.
    pub sent_packets: u64,
    /// The packets that repeated data, because it was lost or its acknowledgement was overdue.
    pub retransmissions: u64,
    /// How often loss or queueing delay has reduced the congestion window.
    pub congestion_events: u64,
}

/// The sums of the counters of several paths.
#[derive(Clone, Copy, Default)]
pub(crate) struct Totals {
    pub(crate) retransmissions: u64,
    pub(crate) congestion_events: u64,
}

impl Totals {
    pub(crate) fn include(&mut self, path: PathStats) {
        self.retransmissions += path.retransmissions;
        self.congestion_events += path.congestion_events;
    }
}
