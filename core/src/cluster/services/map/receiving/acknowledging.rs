//! Acknowledges other nodes' writes to the replicated map, when their writers ask for confirmation.
//!
//! An acknowledgement is cumulative, and is computed from the set of write ids that the replica has
//! seen. It therefore covers writes that arrived directly as well as by anti-entropy.

use alloc::collections::BTreeMap;
use core::mem;
use core::time::Duration;

use rumormill_contract::{MAX_MEMBERS, SocketPeer};
use rumormill_protocols::protocols::map::Replica;

use crate::cluster::context::Cx;
use crate::cluster::services::map::storage::Storage;
use crate::cluster::view::NodeView;
use crate::transport::frame::{Receipt, WritesAck, WritesAsk};

/// The latest open acknowledgement request of each member.
#[derive(Default)]
pub(crate) struct Askers {
    all: BTreeMap<SocketPeer, Asker>,
    /// Whether an acknowledgement may be due.
    has_progress: bool,
}

struct Asker {
    ask: WritesAsk,
    /// The numbers of received and of stored writes that were last acknowledged.
    answered: (u64, u64),
    /// When the request expires.
    until: Duration,
}

impl Askers {
    pub(crate) fn note_progress(&mut self) {
        self.has_progress = !self.all.is_empty();
    }

    pub(crate) fn deadline(&self, now: Duration) -> Option<Duration> {
        self.has_progress.then_some(now)
    }

    /// Remembers a request. Returns whether there was capacity.
    pub(crate) fn insert(&mut self, view: &NodeView, from: SocketPeer, ask: WritesAsk) -> bool {
        let has_capacity = !view.config.client && self.all.len() < MAX_MEMBERS as usize;
        if has_capacity {
            let until = view.now + 4 * view.config.gossip_interval;
            self.all.insert(from, Asker { ask, answered: (0, 0), until });
            self.note_progress();
        }
        has_capacity
    }

    pub(crate) fn acknowledge(
        &mut self,
        cx: &mut Cx<'_>,
        replica: &Replica,
        storage: Option<&Storage>,
    ) {
        if !mem::take(&mut self.has_progress) {
            return;
        }
        self.all.retain(|peer, Asker { ask, answered, until }| {
            let ack = acknowledgement(replica, storage, ask.writer);
            let progress = (ack.have.min(ask.have), ack.stored.unwrap_or(u64::MAX).min(ask.stored));
            if mem::replace(answered, progress) != progress {
                cx.send_receipt(&[*peer], Receipt::WritesAck(ack));
            }
            progress != (ask.have, ask.stored) && cx.now < *until
        });
    }
}

/// Counts the writes of `writer` that this node has received, and those that it has stored. Both
/// counts run from the first write up to the first gap.
pub(crate) fn acknowledgement(
    replica: &Replica,
    storage: Option<&Storage>,
    writer: u128,
) -> WritesAck {
    let have = replica.seen().prefix(writer);
    WritesAck { writer, have, stored: storage.map(|it| it.prefix(writer)) }
}
