//! Asks for the streams that digests no longer offer, when a member is back from a long separation.
//!
//! The reply names the end of the stream. The broadcast protocol then fetches the missing messages, or
//! reports them as missed.

use alloc::collections::BTreeMap;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::streams;
use rumormill_protocols::stacks::delivery;

use crate::cluster::Message;
use crate::cluster::context::Cx;
use crate::transport::frame::Frame;

/// For how many probe intervals a member is asked.
const ATTEMPTS: u8 = 10;

/// The most members that are asked at a time, so that their replies fit into a socket's receive buffer.
const BURST: usize = 512;

#[derive(Default)]
pub(super) struct Reunions {
    /// The members that have not replied, each with its remaining attempts.
    awaited: BTreeMap<SocketPeer, u8>,
}

impl Reunions {
    /// Called once per probe interval.
    pub(super) fn review(&mut self, cx: &mut Cx<'_>) {
        self.awaited.retain(|_, attempts| *attempts > 0);
        self.awaited.extend(cx.view.separations.returned.iter().map(|id| (*id, ATTEMPTS)));
        for (&member, attempts) in self.awaited.iter_mut().take(BURST) {
            *attempts -= 1;
            let request = delivery::Message::Streams(streams::Message::head_request(member));
            cx.send(&[member], Frame::Machine(Message::Delivery(request)));
        }
    }

    /// Returns whether the broadcast protocol should get a message. A reply about an empty stream would
    /// only fill that protocol's table.
    pub(super) fn observe(&mut self, from: SocketPeer, message: &Message) -> bool {
        let Message::Delivery(delivery::Message::Streams(message)) = message else { return true };
        let streams::Message::Heads { heads, answer: true } = message else { return true };
        let [head] = heads[..] else { return true };
        let is_reply = head.origin == from && self.awaited.remove(&from).is_some();
        !is_reply || head.next > 0
    }
}
