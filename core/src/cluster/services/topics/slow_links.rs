//! Keeps healthy subscribers on slow links from being stalled.
//!
//! The request for an acknowledgement follows the publications, so it can wait behind this node's
//! bulk data. While that data moves, the subscriber is *excused*: the node reports progress for it,
//! which restarts its stall timeout.
//!
//! Up to release 0.1.4, the acknowledgement also waits behind the subscriber's bulk data, its
//! *upload*. Such a subscriber is excused for its upload, but only just before the stall. Progress
//! also postpones resends, so a subscriber that uploads continuously would otherwise never get one.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use super::draining::TIMEOUT;
use crate::SocketPeer;
use crate::cluster::Capability;
use crate::cluster::context::Cx;
use crate::protocols::topics::Topics;

#[derive(Default)]
pub(super) struct SlowLinks {
    /// When a subscriber was first excused for an upload, by subscriber and oldest unacknowledged
    /// number. A subscriber that sends but never acknowledges is stalled after `TIMEOUT`.
    uploads: BTreeMap<(SocketPeer, Option<u64>), Duration>,
}

impl SlowLinks {
    /// Returns the subscribers to excuse. Call this just before each period of `machine` ends.
    pub(super) fn review(&mut self, cx: &Cx<'_>, machine: &Topics<SocketPeer>) -> Vec<SocketPeer> {
        let paths = &cx.transport.paths;
        let mut excused = Vec::from_iter(machine.lagging().filter(|it| paths.is_draining(*it)));
        // The latest acknowledgement arrived as bulk data a stall timeout ago, and must not count.
        let recently = cx.now.saturating_sub(cx.view.config.stall_timeout / 2);
        let mut earlier = mem::take(&mut self.uploads);
        for position @ (peer, _) in machine.catching_up().filter(|it| !overtakes(cx, it.0)) {
            self.uploads.extend(earlier.remove_entry(&position));
            if machine.may_postpone_stall(peer) && paths.is_receiving(peer, recently) {
                let since = *self.uploads.entry(position).or_insert(cx.now);
                excused.extend((cx.now < since + TIMEOUT).then_some(peer));
            }
        }
        excused
    }
}

/// Whether a subscriber's acknowledgements overtake its upload. To pass a partly sent frame, the
/// subscriber must know this node's capabilities, too.
fn overtakes(cx: &Cx<'_>, subscriber: SocketPeer) -> bool {
    [subscriber, cx.view.id()].into_iter().all(|id| cx.view.announces(id, Capability::Overtaking))
}
