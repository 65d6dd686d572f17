//! Follows the delivery confirmation of a broadcast: how many members have acknowledged it, and
//! whether that is enough. The sender builds this status from the protocol's notices.

use rumormill_contract::Peer;
use rumormill_contract::reach::{Outcome, Reach};

use crate::protocols::reach::settings::Notice;

/// The confirmation status of one message, accumulated from the notices about it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Progress<P: Peer> {
    /// The message's sequence number among this node's messages.
    pub number: u64,
    /// How many members have the message by now.
    pub reach: Reach<P>,
    /// The message's outcome, as soon as there is one.
    pub outcome: Option<Outcome<P>>,
}

impl<P: Peer> Progress<P> {
    /// Creates the initial status from a [`Notice::Sent`], and returns it with the *ticket*, the
    /// caller's identifier for the message. Returns `None` for any other notice.
    #[must_use]
    pub fn begin(notice: &Notice<P>) -> Option<(u64, Self)> {
        let Notice::Sent { ticket, number, reach } = notice else { return None };
        Some((*ticket, Self { number: *number, reach: reach.clone(), outcome: None }))
    }

    /// Applies a later notice with this message's ticket.
    pub fn note(&mut self, notice: &Notice<P>) {
        match notice {
            Notice::Has { member, .. } => {
                self.reach.add(member);
            }
            Notice::Ended { outcome, .. } => {
                self.reach = outcome.reach().clone();
                self.outcome = Some(outcome.clone());
            }
            _ => {}
        }
    }
}
