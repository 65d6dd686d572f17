//! Saves the replies to digests while many members linger.
//!
//! A *digest* lists only twenty streams, so its receiver replies with all streams that were recently active.
//! That reply finds a lost last message, but grows with the number of origins. A node with collected streams
//! therefore adds a *fingerprint* of its position in all streams. If the receiver has the same fingerprint,
//! neither node is ahead, and the digest needs no reply.
//!
//! A node's own stream counts without the segments that linger, since no other node has them yet.

use alloc::boxed::Box;

use arrayvec::ArrayVec;
use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::streams::{self, Head, MAX_HEADS};
use rumormill_protocols::stacks::delivery;

use super::Broadcast;
use crate::cluster::Message;
use crate::cluster::config::layers::MachineSettings;
use crate::cluster::services::collecting::hash;
use crate::cluster::view::NodeView;
use crate::transport::frame::{Extension, Frame};

impl Broadcast {
    /// Returns a frame with a fingerprint, if this message is a digest that should have one.
    #[inline]
    pub(crate) fn with_fingerprint(&self, view: &NodeView, message: &Message) -> Option<Frame> {
        let Message::Delivery(delivery::Message::Streams(streams::Message::Heads {
            heads,
            answer: false,
        })) = message
        else {
            return None;
        };
        let is_collected = |stream: &streams::Stream<_>| stream.supply.source == Some(view.id());
        let is_worthwhile = heads.len() == MAX_HEADS
            && (self.lingering.is_collected() || view.streams().streams().iter().any(is_collected));
        is_worthwhile.then(|| {
            let heads = Box::new(ArrayVec::from_iter(heads.iter().copied()));
            Frame::Extension(Extension::Digest { fingerprint: self.fingerprint(view), heads })
        })
    }

    /// Turns a digest with a fingerprint into a message for the protocol stack. A digest that is marked as
    /// an answer gets no reply.
    pub(crate) fn on_digest(
        &self,
        view: &NodeView,
        fingerprint: u64,
        heads: &[Head<SocketPeer>],
    ) -> Message {
        let answer = fingerprint == self.fingerprint(view);
        Message::Delivery(delivery::Message::Streams(streams::Message::Heads {
            heads: heads.to_vec(),
            answer,
        }))
    }

    fn fingerprint(&self, view: &NodeView) -> u64 {
        let settings = view.config.streams();
        let listed = view.streams().streams().iter().filter(|stream| stream.is_told(&settings));
        let positions = listed.map(|stream| match stream.origin == view.id() {
            true => (stream.origin, self.lingering.sent(view)),
            false => (stream.origin, stream.next),
        });
        positions.map(|(origin, next)| hash(next, origin)).fold(0, u64::wrapping_add)
    }
}
