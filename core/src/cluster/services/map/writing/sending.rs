//! Hands the map's messages to the transport. Writes for a member that lags by too much are dropped,
//! and left to anti-entropy. The member is told so, and then marks its reads sooner.
//!
//! A write skips a member once 2 MiB of writes are queued for it, or 512 KiB on a slow link.

use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::map::Message;

use super::pacing::{is_sole_recipient, may_skip};
use super::shedding::Shedding;
use crate::cluster::context::Cx;
use crate::cluster::services::machine::Outlet;
use crate::transport::frame::{Extension, Frame};
use crate::transport::path::{Bulk, Class};

#[derive(Default)]
pub(crate) struct Sending {
    pub(crate) shedding: Shedding,
    /// The members that were recently told of a skip, each with the time when it may be told again.
    told: BTreeMap<SocketPeer, Duration>,
}

impl Outlet<Message<SocketPeer>> for Sending {
    fn send(&mut self, cx: &mut Cx<'_>, to: &[SocketPeer], message: Message<SocketPeer>) {
        let class = match message {
            // A digest needs no retransmission, so send it as a plain datagram, which saves the
            // acknowledgement.
            Message::Digest(_) | Message::Compare
                if to.iter().all(|it| cx.transport.paths.is_open(*it)) =>
            {
                return cx.send(to, Frame::Map(message));
            }
            Message::Digest(_) | Message::Compare => Class::Plain,
            // Relayed writes cause no backpressure, so that another writer cannot block this node's own
            // writes.
            Message::Routed { is_relayed: true, ref entries, .. } => {
                cx.metrics.writes_relayed += entries.len() as u64;
                Class::Relayed
            }
            Message::Writes { .. } | Message::Routed { .. } => Class::Paced,
            Message::Query(_) | Message::Answer(_) => Class::Repair,
        };
        let mut recipients = Cow::from(to);
        for &member in to {
            if let Some(served) = self.skipped_with(cx, member, class, &message) {
                recipients.to_mut().retain(|it| *it != member);
                cx.transport.paths.dropped += 1;
                cx.metrics.mechanisms.skipped_members += 1;
                self.tell(cx, Vec::from([member]));
                self.tell(cx, served);
            }
        }
        cx.transport.send_bulk(cx.now, &recipients, class, Bulk::new(&Frame::Map(message)));
    }
}

impl Sending {
    /// If the message skips `member`, returns the members to which `member` would have relayed it.
    fn skipped_with(
        &self,
        cx: &Cx<'_>,
        member: SocketPeer,
        class: Class,
        message: &Message<SocketPeer>,
    ) -> Option<Vec<SocketPeer>> {
        let paths = &cx.transport.paths;
        if !paths.is_far_behind(member, class) && !self.shedding.skips(cx, member, class) {
            return None;
        }
        let served = match message {
            Message::Writes { relay, .. } => relay.clone(),
            Message::Routed { route, .. } => route.iter().copied().collect(),
            Message::Digest(_) | Message::Compare | Message::Query(_) | Message::Answer(_) => {
                return None;
            }
        };
        (may_skip(cx.view) && !is_sole_recipient(cx, member)).then_some(served)
    }

    /// Tells members that writes have skipped them, at most once per gossip interval.
    fn tell(&mut self, cx: &mut Cx<'_>, mut members: Vec<SocketPeer>) {
        self.told.retain(|_, until| cx.now < *until);
        members.retain(|it| !self.told.contains_key(it));
        if !members.is_empty() {
            let until = cx.now + cx.view.config.gossip_interval;
            self.told.extend(members.iter().map(|it| (*it, until)));
            let frame = Frame::Extension(Extension::MapSkipped { reserved: false });
            cx.send_bulk(&members, Class::Plain, &frame, Bytes::new());
        }
    }
}
