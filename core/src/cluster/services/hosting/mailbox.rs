//! Queues the incoming messages of one hosted protocol, sends its outgoing messages, and charges
//! both to its quota.

use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;
use rumormill_contract::util::budget::MemoryBudget;
use rumormill_contract::wire::{Malformed, encode_message};
use rumormill_contract::{Peer, SocketPeer};
use rumormill_protocols::protocols::negotiation::ProtocolId;

use super::queue::ByteQueue;
use super::quota::Quota;
use super::{Problem, Traffic};
use crate::cluster::Warning;
use crate::cluster::context::Cx;
use crate::cluster::event::sink::WarningKey;
use crate::transport::frame::{Frame, MAX_HOSTED};
use crate::transport::path::{Bulk, Lane};

pub(super) struct Mailbox {
    pub(super) id: ProtocolId,
    /// Identifies this protocol's send queue in the reliable transport.
    pub(super) lane: Lane,
    /// The encoded frame header, which precedes each message.
    header: Bytes,
    pub(super) inbox: ByteQueue<(SocketPeer, Bytes)>,
    pub(super) quota: Quota,
    pub(super) traffic: Traffic,
}

impl Mailbox {
    pub(super) fn new(id: ProtocolId, lane: Lane, budget: MemoryBudget) -> Self {
        let quota = Quota::new(budget);
        let (mut header, traffic) = Default::default();
        encode_message(&Frame::Hosted(id.clone(), Bytes::new()), &mut header);
        Self { id, lane, header: header.into(), inbox: ByteQueue::new(budget), quota, traffic }
    }

    pub(super) fn receive(&mut self, cx: &mut Cx<'_>, from: SocketPeer, message: &[u8]) {
        if !self.enqueue(from, message) {
            self.note_excess(cx, 1);
        }
    }

    /// Accounts for a message from the inbox.
    pub(super) fn on_handled(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        length: usize,
        decoded: Result<(), Malformed>,
    ) {
        self.quota.charge_bytes(cx.now, length);
        if let Err(why) = decoded {
            self.traffic.undecodable += 1;
            return self.warn(cx, Problem::Undecodable(cx.view.describe(from), why));
        }
        self.traffic.received += 1;
        self.traffic.received_bytes += length as u64;
    }

    /// Charges an outgoing message to the quota, and returns it. Returns `None` if the message is
    /// dropped, because it has no encoding, it is too long, or the quota is exhausted.
    pub(super) fn admit(
        &mut self,
        cx: &mut Cx<'_>,
        to: &[SocketPeer],
        message: Option<Vec<u8>>,
    ) -> Option<Bytes> {
        let Some(message) = message else {
            self.traffic.undecodable += to.len() as u64;
            self.warn(cx, Problem::Unencodable);
            return None;
        };
        match self.quota.admit(cx.now, message, to.len()) {
            None => self.note_excess(cx, to.len()),
            Some(message) if message.len() > MAX_HOSTED => {
                self.traffic.too_long += to.len() as u64;
                self.warn(cx, Problem::TooLong(message.len()));
            }
            admitted => return admitted,
        }
        None
    }

    pub(super) fn send(&mut self, cx: &mut Cx<'_>, to: &[SocketPeer], message: &Bytes) {
        let frame = Bulk::of(self.header.clone(), message.clone());
        for &peer in to {
            let is_queued = if peer == cx.view.id() {
                self.enqueue(peer, message)
            } else if cx.view.is_live(peer) {
                cx.transport.send_in_lane(cx.now, peer, self.lane, &frame)
            } else {
                self.traffic.unreachable += 1;
                if peer.is_contact() {
                    self.warn(cx, Problem::Contact(peer.address()));
                }
                continue;
            };
            if is_queued {
                self.traffic.sent += 1;
                self.traffic.sent_bytes += message.len() as u64;
            } else {
                self.note_excess(cx, 1);
            }
        }
    }

    /// Emits a warning about this protocol. Problems that can recur are rate-limited.
    pub(super) fn warn(&self, cx: &mut Cx<'_>, problem: Problem) {
        let key = WarningKey::Protocol(self.lane, mem::discriminant(&problem));
        let is_final =
            matches!(problem, Problem::Panicked(_) | Problem::Unstorable(_) | Problem::Unflushed);
        let warning = Warning::Protocol { name: self.id.name.as_str().into(), problem };
        match is_final {
            true => cx.events.warn(warning),
            false => cx.events.warn_about(cx.now, key, warning),
        }
    }

    /// Adds a message to the inbox, and returns whether it fitted. The message is copied, so that
    /// it does not keep a larger buffer alive.
    fn enqueue(&mut self, from: SocketPeer, message: &[u8]) -> bool {
        let fits = !self.inbox.is_full();
        if fits {
            self.inbox.push((from, Bytes::copy_from_slice(message)), message.len());
        }
        fits
    }

    fn note_excess(&mut self, cx: &mut Cx<'_>, messages: usize) {
        self.traffic.over_quota += messages as u64;
        self.warn(cx, Problem::OverQuota);
    }
}
