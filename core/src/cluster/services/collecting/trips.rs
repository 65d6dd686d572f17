//! Measures how well the collector works for this node.
//!
//! A *trip* is the way of one update to the collector and back. The node times at most one trip in each
//! gossip interval. A trip is *delayed* if it is late, or if the path to the collector had to retransmit.
//! Lateness alone would miss a lossy collector, since most retransmissions are quick.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::SocketPeer;

use crate::cluster::PathStats;
use crate::cluster::context::Cx;
use crate::cluster::view::NodeView;

/// A trip may take this many round trips besides the linger. It has one hop to the collector, and up
/// to five hops back.
const ROUND_TRIPS: u32 = 3;

/// The further time that a trip may take, for scheduling and for a retransmission.
const SLACK: Duration = Duration::from_millis(100);

/// The least time after its linger at which an update is overdue.
const OVERDUE: Duration = Duration::from_secs(1);

/// A path is lossy if one in this many packets is a retransmission.
const LOSSY: u64 = 4;

/// The number of consecutive delayed trips that rule out chance.
const LASTING: u8 = 3;

#[derive(Default)]
pub(super) struct Trips {
    current: Option<Trip>,
    next_at: Duration,
    /// How long the travel of an update may take. `None` while no round trip is known.
    allowance: Option<Duration>,
    /// The collector of the latest trips, and how many of them in a row were delayed.
    streak: Option<(SocketPeer, u8)>,
}

struct Trip {
    update: Bytes,
    collector: SocketPeer,
    began: Duration,
    path: PathStats,
}

/// A delayed trip.
pub(super) struct Delay {
    pub(super) collector: SocketPeer,
    pub(super) is_late: bool,
    /// Whether the node should go round this collector.
    pub(super) is_lasting: bool,
}

impl Trips {
    /// Times the trip of this update, if a measurement is due.
    pub(super) fn begin(&mut self, cx: &Cx<'_>, collector: SocketPeer, update: &Bytes) {
        if self.current.is_none() && self.next_at <= cx.now && collector != cx.view.id() {
            let path = cx.transport.paths.stats(collector).unwrap_or_default();
            self.current = Some(Trip { update: update.clone(), collector, began: cx.now, path });
            self.next_at = cx.now + cx.view.config.gossip_interval;
            self.allowance = usual_round_trip(cx, collector).map(|it| it * ROUND_TRIPS + SLACK);
        }
    }

    /// How long to wait for the return of an update.
    pub(super) fn timeout(&self, view: &NodeView) -> Duration {
        view.config.linger + OVERDUE.max(2 * self.allowance.unwrap_or_default())
    }

    pub(super) fn abandon(&mut self) {
        self.current = None;
    }

    /// Ends the trip if its update is in this batch, and reports a delay.
    pub(super) fn on_batch(&mut self, cx: &Cx<'_>, updates: &[Bytes]) -> Option<Delay> {
        let trip = self.current.take_if(|trip| updates.contains(&trip.update))?;
        let collector = trip.collector;
        let travel = (cx.now - trip.began).saturating_sub(cx.view.config.linger);
        let is_late = self.allowance.is_some_and(|allowance| travel > allowance);
        let earlier = self.streak.take().filter(|(former, _)| *former == collector);
        if !is_late && !trip.was_lossy(cx) {
            return None;
        }
        let delayed = earlier.map_or(1, |(_, count)| count + 1);
        let is_lasting = delayed == LASTING;
        self.streak = (!is_lasting).then_some((collector, delayed));
        Some(Delay { collector, is_late, is_lasting })
    }
}

impl Trip {
    fn was_lossy(&self, cx: &Cx<'_>) -> bool {
        let path = cx.transport.paths.stats(self.collector).unwrap_or_default();
        let sent = path.sent_packets.saturating_sub(self.path.sent_packets);
        let repeated = path.retransmissions.saturating_sub(self.path.retransmissions);
        repeated > 0 && repeated * LOSSY >= sent
    }
}

/// The upper quartile of the round trips to the members other than the collector.
fn usual_round_trip(cx: &Cx<'_>, collector: SocketPeer) -> Option<Duration> {
    let others = cx.view.neighbors().filter(|member| *member != collector);
    let mut times = Vec::from_iter(others.filter_map(|member| cx.transport.paths.rtt(member)));
    let quartile = times.len().checked_sub(1)? * 3 / 4;
    Some(*times.select_nth_unstable(quartile).1)
}
