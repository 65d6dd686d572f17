//! Decides when a collector resigns.
//!
//! A sender complains to the collector about each delayed [trip](super::trips). One sender has too few trips
//! to tell a lossy collector from bad luck, but the collector hears from all senders. Its resignation also
//! moves all senders to the next collector at the same time.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use rumormill_contract::SocketPeer;

use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::view::NodeView;

/// The length of a round of judgement, in gossip intervals.
const ROUND: u32 = 4;

/// The collector resigns if one in this many senders complains within a round.
const SHARE: usize = 3;

#[derive(Default)]
pub(super) struct Complaints {
    /// The members that have used this collector in the present round.
    senders: BTreeSet<SocketPeer>,
    /// The senders that have complained.
    complainants: BTreeSet<SocketPeer>,
    round_end: Duration,
}

impl Complaints {
    pub(super) fn on_update(&mut self, view: &NodeView, from: SocketPeer) {
        if view.serves(from) {
            self.senders.insert(from);
        }
    }

    pub(super) fn on_complaint(&mut self, view: &NodeView, from: SocketPeer) {
        if view.serves(from) {
            self.senders.insert(from);
            self.complainants.insert(from);
        }
    }

    /// Ends the round if it is over. Returns its senders if the collector should resign.
    pub(super) fn judge(&mut self, lifecycle: LifecycleView<'_>) -> Option<Vec<SocketPeer>> {
        let view = lifecycle.view;
        if view.now < self.round_end {
            return None;
        }
        self.round_end = view.now + view.config.gossip_interval * ROUND;
        let complainants = mem::take(&mut self.complainants).len();
        let senders = self.take_senders();
        // A single complainant may have a bad link of its own.
        let is_unfit = complainants > 1 && complainants * SHARE >= senders.len();
        (is_unfit || lifecycle.is_leaving()).then_some(senders)
    }

    pub(super) fn take_senders(&mut self) -> Vec<SocketPeer> {
        Vec::from_iter(mem::take(&mut self.senders))
    }
}
