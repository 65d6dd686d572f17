//! Measures how many nodes learn of a graceful leave, for the experiment on churn.
//!
//! A node's *view* is its list of neighbours, which need not be mutual. If A has B in its view, A
//! is a *holder* of B. Ideally, B tells all its holders when it leaves.

use rumormill_engine::experiments::statistics::outcome::share;
use rumormill_engine::simulate::{Fate, Moment, Observer};
use rumormill_protocols::protocols::neighbor_management::{self as neighbors, Refusal};
use rumormill_protocols::stacks::overlay::{Message, Notice, Overlay, Request};

/// Counts leave messages and pings. A node learns of its holders through their pings, and remembers
/// a limited number of them. When it leaves, it tells these holders and its own neighbours.
#[derive(Default)]
pub(super) struct LeaveCounter {
    /// The number of nodes that had a leaving node in their view, summed over all leaves.
    holders: u64,
    /// How many of the `holders` were sent a leave message.
    informed: u64,
    pings: u64,
    /// The pings whose senders were not remembered, for lack of capacity.
    forgotten: u64,
}

impl LeaveCounter {
    /// The share of the holders that were sent a leave message; `None` if no node left.
    pub(super) fn informed(&self) -> Option<f64> {
        share(self.informed, self.holders)
    }

    /// The share of the pings whose senders are not remembered; `None` if there were no pings.
    pub(super) fn forgotten(&self) -> Option<f64> {
        share(self.forgotten, self.pings)
    }
}

impl Observer<Overlay<u32>> for LeaveCounter {
    fn on_request(&mut self, at: &Moment<'_, Overlay<u32>>, node: u32, request: &Request<u32>) {
        if *request == Request::leave() {
            let holders = at.group.nodes().filter(|holder| holder.neighborhood.contains(&node));
            self.holders += holders.count() as u64;
        }
    }

    fn on_send(
        &mut self,
        at: &Moment<'_, Overlay<u32>>,
        from: u32,
        to: u32,
        message: &Message<u32>,
        _: Fate,
    ) {
        if let Message::Neighbors(neighbors::Message::Leave { .. }) = message {
            let holder = at.group.node(to);
            let is_holder = holder.is_some_and(|holder| holder.neighborhood.contains(&from));
            self.informed += u64::from(is_holder);
        }
    }

    fn on_message(&mut self, _: &Moment<'_, Overlay<u32>>, _: u32, _: u32, message: &Message<u32>) {
        let is_ping = matches!(message, Message::Neighbors(neighbors::Message::Ping));
        self.pings += u64::from(is_ping);
    }

    fn on_notice(&mut self, _: &Moment<'_, Overlay<u32>>, _: u32, notice: &Notice<u32>) {
        if let Notice::Neighbors(neighbors::Notice::Refused { refusal, .. }) = notice {
            self.forgotten += u64::from(*refusal == Refusal::TooManyWatchers);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Conditions, LOSSLESS, OverlayGroup};
    use super::*;

    /// Four nodes that know each other all ping each other in each period.
    #[test]
    fn in_stable_views_a_leave_message_reaches_all_holders() {
        let conditions = Conditions::whole(3, LOSSLESS);
        let mut group = OverlayGroup::random(4, conditions, 1, LeaveCounter::default());
        assert_eq!(group.observer.forgotten(), None, "there were no pings yet");
        group.periods(2);
        assert_eq!(group.observer.informed(), None, "no process has left");
        group.leave(1);
        assert_eq!((group.observer.informed(), group.observer.holders), (Some(1.0), 3));
        assert_eq!(group.observer.forgotten(), Some(0.0));
    }

    /// Before the first pings, a node does not know its holders. So it tells only its own
    /// neighbours that it leaves.
    #[test]
    fn holders_that_have_not_pinged_are_not_informed() {
        let conditions = Conditions::whole(3, LOSSLESS);
        let mut group = OverlayGroup::random(50, conditions, 1, LeaveCounter::default());
        group.leave(1);
        let informed = group.observer.informed().expect("it left");
        assert!(informed < 1.0, "{informed}");
    }
}
