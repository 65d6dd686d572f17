//! Decides how far a send window may grow for a member with a long path.
//!
//! After a subscription has asked for a pause, its queue must still hold one window from each
//! publisher. Any member may publish, so a widened window is at most an equal share of that queue.
//! This rule needs no negotiation with the subscriber.

use rumormill_contract::Peer;

use crate::protocols::topics::{Request, Topics};

/// The largest window, as a multiple of `Settings::window`. By default that is 3 MiB, which leaves
/// space for other services in the transport's queue of 4 MiB.
const MAX_FACTOR: u64 = 6;

/// A window changes in steps of `Settings::window` divided by this number.
const STEPS: u64 = 4;

impl<P: Peer> Topics<P> {
    /// The request that brings a member's window as close to `wanted` bytes as is safe. `None` if
    /// the window need not change, or if the member has a memory limit.
    pub fn widening(&self, peer: P, wanted: u64) -> Option<Request<P>> {
        let link = self.links.get(&peer)?;
        // Only a member that relays is known to have no memory limit.
        link.zone?;
        let basic = self.settings.window;
        let share =
            self.settings.capacity.saturating_sub(self.settings.backlog) / self.links.len() as u64;
        let most = wanted.min(share).min(MAX_FACTOR * basic).saturating_sub(basic);
        let extension = most - most.checked_rem(basic / STEPS)?;
        (extension != link.outbox.extension).then_some(Request::Widen(peer, extension))
    }
}
