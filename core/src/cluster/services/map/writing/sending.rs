//! Hands the map's messages to the transport. Writes for a member that is far behind are dropped,
//! and left to anti-entropy.

use alloc::borrow::Cow;

use super::pacing::{is_sole_recipient, may_skip};
use crate::SocketPeer;
use crate::cluster::context::Cx;
use crate::cluster::view::NodeView;
use crate::protocols::map::Message;
use crate::transport::frame::Frame;
use crate::transport::path::{Bulk, Class};

pub(crate) fn send(cx: &mut Cx<'_>, to: &[SocketPeer], message: Message<SocketPeer>) {
    let class = match message {
        // A digest needs no retransmission, so send it as a plain datagram, which saves the
        // acknowledgement.
        Message::Digest(_) if to.iter().all(|it| cx.transport.paths.is_open(*it)) => {
            return cx.send(to, Frame::Map(message));
        }
        Message::Digest(_) => Class::Plain,
        // Relayed writes cause no backpressure, so that another writer cannot block this node's own
        // writes.
        Message::Routed { is_relayed: true, ref entries, .. } => {
            cx.metrics.writes_relayed += entries.len() as u64;
            Class::Plain
        }
        Message::Writes { .. } | Message::Routed { .. } => Class::Paced,
        Message::Query(_) | Message::Answer(_) => Class::Repair,
    };
    let is_skipped = |member: &SocketPeer| {
        cx.transport.paths.is_far_behind(*member, class)
            && is_skippable(cx.view, *member, &message)
            && !is_sole_recipient(cx, *member)
    };
    let mut recipients = Cow::from(to);
    if to.iter().any(is_skipped) {
        recipients.to_mut().retain(|member| !is_skipped(member));
        let skipped = (to.len() - recipients.len()) as u64;
        cx.transport.paths.dropped += skipped;
        cx.metrics.mechanisms.skipped_members += skipped;
    }
    cx.transport.send_bulk(cx.now, &recipients, class, Bulk::new(&Frame::Map(message)));
}

/// Whether the message holds writes that may skip `member`, and all that `member` would relay to.
fn is_skippable(view: &NodeView, member: SocketPeer, message: &Message<SocketPeer>) -> bool {
    let may_skip = |member: &SocketPeer| may_skip(view, *member);
    match message {
        Message::Writes { relay, .. } => may_skip(&member) && relay.iter().all(may_skip),
        Message::Routed { route, .. } => may_skip(&member) && route.iter().all(may_skip),
        Message::Digest(_) | Message::Query(_) | Message::Answer(_) => false,
    }
}
