//! A busy writer of the map polls the members once per gossip interval.
//!
//! The poll tells a member which writes are due, so a replica that was left behind
//! [learns so](rumormill_protocols::protocols::currency). The member's report tells the writer whether that member is
//! fit to relay. Both are plain datagrams, which do not wait behind the writes.
//!
//! ```text
//! every gossip interval
//!   due ← the number of writes that this node had made LAG_PERIODS intervals ago,
//!         but no more than some member has acknowledged       ▷ The writer itself may be slow
//!   if it has written enough since it last polled all members then send(POLL, due) to all members
//!   else send(POLL, due) to the members that lacked a write at their latest poll
//! while the node flushes before it leaves
//!   poll every FLUSHING, and count all its writes as old enough  ▷ A saturated link drops many polls
//! when the node leaves while it polls
//!   send(POLL, all its writes) to all members
//! ```
//!
//! A writer cannot poll a member that has never answered its handshake. Such a member learns of its
//! lag only from digests, whose total count can hide a missing write behind later ones.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::currency::{ReplicaState, Watermark};
use rumormill_protocols::protocols::fanout::{LAG_PERIODS, Progress};
use rumormill_protocols::protocols::map::Dot;

use super::pacing::may_skip;
use crate::cluster::context::Cx;
use crate::cluster::view::NodeView;
use crate::transport::frame::{Extension, Frame};

/// All members are polled after `1 / BUSY` of a batch has been written, which is 32 KiB by default.
/// A member is skipped only when far more than that waits for it.
const BUSY: u32 = 8;

/// The longest time between two polls of a leaving writer.
const FLUSHING: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(crate) struct Polling {
    /// The bytes that this node has written since it last polled all members.
    volume: u64,
    /// The number of this node's writes at each of the latest rounds, oldest first.
    written: [u64; LAG_PERIODS],
    members: BTreeMap<SocketPeer, Progress<SocketPeer>>,
    next_round: Option<Duration>,
    is_flushing: bool,
}

impl Polling {
    pub(crate) fn deadline(&self) -> Option<Duration> {
        self.next_round
    }

    pub(crate) fn on_write(&mut self, view: &NodeView, size: u64) {
        self.volume += size;
        if self.next_round.is_none() && is_busy(view, self.volume) {
            self.next_round = Some(view.now + view.config.gossip_interval);
        }
    }

    pub(crate) fn on_report(&mut self, from: SocketPeer, have: u64, replica: ReplicaState) {
        if let Some(member) = self.members.get_mut(&from) {
            let have = if replica == ReplicaState::Unavailable { member.sent } else { have };
            member.acknowledged = member.acknowledged.max(have);
        }
    }

    /// Polls a member that joins or returns while others lag, since it may copy from one of them.
    /// Also resumes polling a member that was declared failed while it lagged.
    pub(crate) fn on_member(&mut self, view: &NodeView, id: SocketPeer, written: u64) {
        if self.next_round.is_some() && id != view.id() {
            self.include(view, id, written);
        }
        if self.members.get(&id).is_some_and(|it| it.acknowledged < it.sent) {
            self.next_round.get_or_insert(view.now);
        }
    }

    /// Sends the polls if a round is due, and then returns the members' progress. `next` is the dot of
    /// this node's next write.
    pub(crate) fn on_timeout(
        &mut self,
        cx: &mut Cx<'_>,
        next: Dot,
    ) -> Option<Vec<Progress<SocketPeer>>> {
        self.next_round.take_if(|at| *at <= cx.now)?;
        let view = cx.view;
        let written = next.counter;
        self.members.retain(|id, _| view.get(*id).is_some());
        if is_busy(view, self.volume) {
            self.volume = 0;
            view.neighbors().for_each(|member| self.include(view, member, written));
        }
        let mut to = Vec::new();
        for (id, member) in &mut self.members {
            if member.acknowledged < member.sent && view.is_live(*id) {
                member.sent = written;
                to.push(*id);
            }
        }
        let due = mem::replace(&mut self.written[0], written).min(self.furthest(view));
        self.written.rotate_left(1);
        if !to.is_empty() {
            let watermark = Watermark { writer: next.writer, due, written };
            cx.send(&to, Frame::Extension(Extension::MapPoll { watermark, is_survey: false }));
            let interval = view.config.gossip_interval;
            let interval = if self.is_flushing { interval.min(FLUSHING) } else { interval };
            self.next_round = Some(cx.now + interval);
        }
        Some(self.members.values().copied().collect())
    }

    pub(crate) fn flush(&mut self, now: Duration, written: u64) {
        self.is_flushing = true;
        self.written.fill(written);
        self.next_round = self.next_round.map(|at| at.min(now + FLUSHING));
    }

    /// Declares all writes due, since no further poll will tell a skipped member of its lag.
    pub(crate) fn close(&mut self, cx: &mut Cx<'_>, next: Dot) {
        if self.next_round.take().is_some() && may_skip(cx.view) {
            let to = Vec::from_iter(cx.view.neighbors());
            let watermark =
                Watermark { writer: next.writer, due: next.counter, written: next.counter };
            cx.send(&to, Frame::Extension(Extension::MapPoll { watermark, is_survey: false }));
        }
    }

    fn include(&mut self, view: &NodeView, member: SocketPeer, written: u64) {
        if may_skip(view) {
            let new = Progress { member, relay: None, sent: 0, acknowledged: 0 };
            self.members.entry(member).or_insert(new).sent = written;
        }
    }

    /// The most writes that a member has acknowledged. A member that is not polled may have all.
    fn furthest(&self, view: &NodeView) -> u64 {
        if view.neighbors().any(|id| !self.members.contains_key(&id)) {
            return u64::MAX;
        }
        self.members.values().map(|it| it.acknowledged).max().unwrap_or_default()
    }
}

/// Whether writes of this many bytes make their writer busy.
pub(crate) fn is_busy(view: &NodeView, volume: u64) -> bool {
    volume >= u64::from(view.config.limits.batch / BUSY).max(1)
}
