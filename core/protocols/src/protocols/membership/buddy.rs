//! The buddy system of Lifeguard, an extension of SWIM: a suspected member is told of the suspicion
//! directly, so that it can refute it without waiting for gossip.
//!
//! A *record* states a member's state and its incarnation number. A member refutes a record about
//! itself by announcing that it is alive, with a higher incarnation.
//!
//! ```text
//! before a ping, an ack or a page of the member list is sent to node q
//!   if q is not on the list: prepend a record "q failed, incarnation 0"  ▷ q then introduces itself
//!   else if q is not listed as alive: prepend the list's record of q     ▷ q then refutes it
//! ```
//!
//! Lifeguard does this for pings to suspected members. Here a node that was declared failed or was
//! forgotten is notified as well, so it rejoins on the first message that reaches it.
//!
//! If a node's member list is at capacity, it sends such records only to live members. Otherwise
//! two nodes without room for each other would keep asking each other for introductions for ever.

use rumormill_contract::{Context, Peer};

use crate::protocols::membership::{Kind, Membership, Record, State};

impl<P: Peer> Membership<P> {
    /// Sends a member the record that it should refute, if any, ahead of gossip.
    pub(super) fn ask_to_refute(&self, context: &mut Context<'_, P, Self>, peer: P) {
        if let Some(record) = self.record_to_refute(&peer) {
            self.send_to_refute(context, peer, record);
        }
    }

    pub(super) fn send_to_refute(
        &self,
        context: &mut Context<'_, P, Self>,
        to: P,
        record: Record<P>,
    ) {
        context.send(self.message(Kind::News, [record].into()), &[to]);
    }

    /// The record that `peer` should refute, or `None` if there is nothing to refute.
    ///
    /// The list holds one process per address, which may differ from `peer`:
    ///
    /// - If the listed process is newer than `peer`, the record describes that process.
    /// - If the listed process is older, `peer` is treated as unknown. This happens when `peer` has
    ///   restarted, and another layer hears from it before the membership protocol does.
    pub(super) fn record_to_refute(&self, peer: &P) -> Option<Record<P>> {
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
