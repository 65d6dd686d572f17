//! Acknowledges the writes of other nodes.
//!
//! An acknowledgement is cumulative, and is read from the set of seen dots. So it does not matter
//! whether a write has come directly or by anti-entropy.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use crate::SocketPeer;
use crate::cluster::{Endpoint, MAX_MEMBERS};
use crate::protocols::map::Request;
use crate::transport::frame::{Extension, Frame, Receipt, WritesAck, WritesAsk};

#[derive(Default)]
pub(super) struct Askers {
    all: BTreeMap<SocketPeer, Asker>,
    /// Whether an acknowledgement may be due.
    has_progress: bool,
}

struct Asker {
    ask: WritesAsk,
    /// How far the request was answered.
    answered: (u64, u64),
    until: Duration,
}

impl Askers {
    pub(super) fn note_progress(&mut self) {
        self.has_progress = !self.all.is_empty();
    }

    pub(super) fn deadline(&self, now: Duration) -> Option<Duration> {
        self.has_progress.then_some(now)
    }
}

impl Endpoint {
    pub(in crate::cluster) fn on_writes_ask(&mut self, from: SocketPeer, ask: WritesAsk) {
        let askers = &mut self.map.askers;
        if !self.view.config.client && askers.all.len() < MAX_MEMBERS as usize {
            let until = self.view.now + 4 * self.view.config.gossip_interval;
            askers.all.insert(from, Asker { ask, answered: (0, 0), until });
            askers.note_progress();
            self.answer_writes_ask(from, ask);
        }
    }

    /// The acknowledgement so far. If writes are overdue, the node compares its replica with that of
    /// `source`.
    pub(in crate::cluster) fn answer_writes_ask(
        &mut self,
        source: SocketPeer,
        ask: WritesAsk,
    ) -> WritesAck {
        let ack = self.writes_ack(ask.writer);
        if ask.is_retry && ack.have < ask.have.max(ask.stored) && !self.view.config.client {
            self.request_map(Request::Compare(source));
        }
        ack
    }

    pub(super) fn writes_ack(&self, writer: u128) -> WritesAck {
        let have = self.map.machine.replica().seen().prefix(writer);
        WritesAck { writer, have, stored: self.map.storage.as_ref().map(|it| it.prefix(writer)) }
    }

    pub(super) fn acknowledge_writes(&mut self) {
        if !mem::take(&mut self.map.askers.has_progress) {
            return;
        }
        let (mut askers, mut acks) = (mem::take(&mut self.map.askers.all), Vec::new());
        askers.retain(|peer, Asker { ask, answered, until }| {
            let ack = self.writes_ack(ask.writer);
            let progress = (ack.have.min(ask.have), ack.stored.unwrap_or(u64::MAX).min(ask.stored));
            if mem::replace(answered, progress) != progress {
                acks.push((*peer, ack));
            }
            progress != (ask.have, ask.stored) && self.view.now < *until
        });
        self.map.askers.all = askers;
        for (peer, ack) in acks {
            self.send_receipt(&[peer], Receipt::WritesAck(ack));
        }
    }

    /// It follows the writes on their path, and is retransmitted as they are.
    pub(super) fn send_receipt(&mut self, to: &[SocketPeer], receipt: Receipt) {
        self.transport.send(self.view.now, to, Frame::Extension(Extension::Receipt(receipt)));
    }
}
