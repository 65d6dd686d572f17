//! Before a node leaves, it *flushes*: it waits, up to a timeout, for subscribers to acknowledge
//! its publications. *Draining* extends this wait for as long as lagging subscribers make progress.

use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::topics::Topics;

use crate::cluster::view::NodeView;

/// Draining stops after this long without progress. A message of the maximum size, 1 MiB, takes
/// about 120 s at 70 kbit/s.
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);

/// How long before a hard deadline the node stops waiting for slow readers, and sends all that it
/// has queued for them. By default that is up to 8 MiB per member, which takes this long at 34
/// Mbit/s.
const LAST_CALL: Duration = Duration::from_secs(2);

/// Whether it will be too late in the next gossip interval to keep waiting for slow readers.
pub(super) fn is_urgent(view: &NodeView) -> bool {
    view.leave_by <= view.now + view.config.gossip_interval + LAST_CALL
}

#[derive(Default)]
pub(super) struct Draining {
    /// Each lagging subscriber's oldest unacknowledged sequence number at the last call of
    /// `sample`. `None` means that the subscriber has paused delivery, which also restarts the
    /// timeout.
    positions: Vec<(SocketPeer, Option<u64>)>,
    /// When progress was last observed.
    since: Duration,
}

impl Draining {
    pub(super) fn sample(&mut self, now: Duration, machine: &Topics<SocketPeer>) {
        let positions = Vec::from_iter(machine.catching_up());
        if positions != self.positions || positions.iter().any(|(_, next)| next.is_none()) {
            self.positions = positions;
            self.since = now;
        }
    }

    pub(super) fn goes_on(&self, view: &NodeView, machine: &Topics<SocketPeer>) -> bool {
        view.now < view.drain_until.min(self.since + TIMEOUT)
            && machine.catching_up().next().is_some()
    }
}
