//! The buddy system (Lifeguard): a process learns at once what it should refute.
//!
//! ```text
//! before a ping, an answer or a piece of the list is sent to q
//!   if q is not in list then put (q, 0, failed) first            ▷ q introduces itself
//!   else if q is not alive in list then put list[q] first        ▷ q refutes it
//! ```
//!
//! Lifeguard does this for pings to suspected members. Here a process that has failed or was
//! forgotten is told as well, so it returns with the first message that reaches it.
//!
//! A full list asks no process to return. Two processes with full lists would otherwise introduce
//! themselves to each other for ever.

use crate::Peer;
use crate::protocols::membership::{Membership, Record, State};

impl<P: Peer> Membership<P> {
    /// What a process should refute, if it is not alive in the list. This may be a later life of its
    /// address. Where only its earlier life is known, it is as unknown as any other: another layer
    /// has heard from it first.
    pub(super) fn doubt(&self, peer: &P) -> Option<Record<P>> {
        if peer.is_contact() || self.is_full && !self.members.is_live(peer) {
            return None;
        }
        let known = self.members.at_place_of(peer).filter(|known| !peer.supersedes(&known.peer));
        let Some(member) = known else {
            return Some(Record::new(*peer, 0, State::Failed));
        };
        (member.peer != *peer || member.state != State::Alive).then(|| member.record(false))
    }
}
