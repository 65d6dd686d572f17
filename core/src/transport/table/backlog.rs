//! Tells the services how long the queues of the paths are, so that they can wait for a peer, or skip it.

use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_contract::util::budget;

use super::{BULK_QUEUE, Paths};
use crate::transport::path::{Class, Lane, Sender};

/// If only one path is backlogged, it may queue this many bytes of paced frames before their writer
/// has to wait. The longest frame still fits into the rest of the queue.
const LAG: usize = BULK_QUEUE / 2;

/// A queue that takes this long to send counts as long before it has reached `LAG`.
const LONG_WAIT: Duration = Duration::from_secs(4);

impl Paths {
    /// The peers that answer, and whose paths are backlogged with paced frames.
    pub(crate) fn behind(&self) -> impl Iterator<Item = SocketPeer> {
        let is_behind = |it: &Sender| !it.is_stalled() && it.bulk.paced_bytes() >= self.backlog();
        self.backlogged.iter().copied().filter(move |it| self.sender(*it).is_some_and(is_behind))
    }

    /// Whether the peer answers, but is so far behind that a frame of this class is better left to
    /// anti-entropy. A longer queue would delay the frames of other services.
    pub(crate) fn is_far_behind(&self, peer: SocketPeer, class: Class) -> bool {
        self.is_delayed(peer, class, LAG, Duration::ZERO)
            || self.is_delayed(peer, class, LAG / 4, LONG_WAIT)
    }

    /// The peers that answer, and whose paths are backlogged for at least this time.
    pub(crate) fn delayed_by(&self, wait: Duration) -> impl Iterator<Item = SocketPeer> {
        let is_delayed =
            move |it: &SocketPeer| self.is_delayed(*it, Class::Plain, self.backlog(), wait);
        self.backlogged.iter().copied().filter(is_delayed)
    }

    /// Whether the peer answers, but a frame of this class would wait behind at least `bytes`, and for at
    /// least the time `wait`.
    pub(crate) fn is_delayed(
        &self,
        peer: SocketPeer,
        class: Class,
        bytes: usize,
        wait: Duration,
    ) -> bool {
        let Some(sender) = self.sender(peer).filter(|it| !it.is_stalled()) else { return false };
        let queued =
            if class == Class::Paced { sender.bulk.paced_bytes() } else { sender.bulk.bytes() };
        queued >= bytes && sender.time_to_send(queued) >= wait
    }

    /// Whether the peer does not answer, and at least `bytes` wait for it.
    pub(crate) fn is_stuck(&self, peer: SocketPeer, bytes: usize) -> bool {
        self.sender(peer).is_some_and(|it| it.is_stalled() && it.bulk.bytes() >= bytes)
    }

    /// Whether the writer of paced frames must wait for the peers that are `behind`, if it may skip
    /// none of them. If there are several recipients, one of them may lag by up to `LAG`.
    pub(crate) fn is_congested(&self, recipients: usize, behind: &[SocketPeer]) -> bool {
        let allowance = if recipients > 1 { self.budget.cap(budget::ALLOWANCE, LAG) } else { 0 };
        let mut long = behind.iter().filter_map(|it| Some(self.sender(*it)?.bulk.paced_bytes()));
        long.next().is_some_and(|bytes| bytes >= allowance || long.next().is_some())
    }

    /// Whether enough long queries are queued for a peer to keep its path busy.
    pub(crate) fn has_request_backlog(&self, peer: SocketPeer) -> bool {
        self.sender(peer).is_some_and(|it| it.bulk.request_bytes() >= self.backlog())
    }

    /// Whether enough anti-entropy traffic is queued for a peer to keep its path busy.
    pub(crate) fn has_repair_backlog(&self, peer: SocketPeer) -> bool {
        self.sender(peer).is_some_and(|it| it.bulk.repair_bytes() >= self.backlog())
    }

    /// Whether the path to a peer would drop another long query.
    pub(crate) fn drops_requests(&self, peer: SocketPeer) -> bool {
        let most = self.budget.cap(budget::QUEUE, BULK_QUEUE);
        self.sender(peer).is_some_and(|it| it.bulk.request_bytes() >= most)
    }

    /// Whether a lane is backlogged on the path to a peer that answers.
    pub(crate) fn is_lane_congested(&self, peer: SocketPeer, lane: Lane) -> bool {
        self.sender(peer)
            .is_some_and(|it| it.lanes.bytes(lane) >= self.backlog() && !it.is_stalled())
    }
}
