//! Acknowledges other nodes' writes to the replicated map, when their writers ask for confirmation.
//!
//! An acknowledgement is cumulative, and is computed from the set of write ids that the replica has
//! seen. It therefore covers writes that arrived directly as well as by anti-entropy.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use rumormill_contract::{MAX_MEMBERS, SocketPeer};
use rumormill_protocols::protocols::map::Replica;

use crate::cluster::Member;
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
            if mem::replace(answered, progress) != progress
                && let Some(receipt) = receipt(cx, &[*peer], ack)
            {
                cx.send_receipt(&[*peer], receipt);
            }
            progress != (ask.have, ask.stored) && cx.now < *until
        });
    }
}

/// The receipt that carries an acknowledgement to these `readers`: the asker, and any member that relays it.
///
/// A leaving node marks the receipt, since it hands on only the writes that it had when it began to leave. It sends
/// none until it knows whether the readers understand the mark. In an overlay, it never learns that.
pub(crate) fn receipt(cx: &Cx<'_>, readers: &[SocketPeer], ack: WritesAck) -> Option<Receipt> {
    if !cx.lifecycle.is_leaving() || cx.view.is_overlay() {
        return Some(Receipt::WritesAck(ack));
    }
    let describe = |id: &SocketPeer| cx.view.get(*id).filter(|it| it.is_described);
    let readers: Vec<_> = readers.iter().map(describe).collect::<Option<_>>()?;
    let is_understood = readers.into_iter().all(Member::reads_leaving_acks);
    Some(if is_understood { Receipt::LeavingAck(ack) } else { Receipt::WritesAck(ack) })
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
