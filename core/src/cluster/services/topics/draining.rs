//! Before a node leaves, it *flushes*: it waits, up to a timeout, for subscribers to acknowledge
//! its publications. *Draining* extends this wait for as long as lagging subscribers make progress.

use alloc::vec::Vec;
use core::time::Duration;

use crate::SocketPeer;
use crate::protocols::topics::Topics;

/// Draining stops after this long without progress. A message of the maximum size, 1 MiB, takes
/// about 120 s at 70 kbit/s.
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);

/// How long before a hard deadline the node stops waiting for slow readers, and sends all that it
/// has queued for them. By default that is up to 8 MiB per member, which takes this long at 34
/// Mbit/s.
const LAST_CALL: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(super) struct Draining {
    /// When draining stops regardless of progress. `None` if there is no such limit.
    deadline: Option<Duration>,
    /// When the flush ends at the latest. `None` if the node has no hard deadline for leaving.
    departure: Option<Duration>,
    /// Each lagging subscriber's oldest unacknowledged sequence number at the last call of
    /// `sample`. `None` means that the subscriber has paused delivery, which also restarts the
    /// timeout.
    positions: Vec<(SocketPeer, Option<u64>)>,
    /// When progress was last observed.
    since: Duration,
}

impl Draining {
    /// Sets the deadlines of draining and of the whole flush, unless there are earlier ones.
    pub(super) fn end_by(&mut self, deadline: Duration, departure: Duration) {
        self.deadline = Some(self.deadline.map_or(deadline, |it| it.min(deadline)));
        self.departure = Some(self.departure.map_or(departure, |it| it.min(departure)));
    }

    /// Whether it is too late at `time` to keep waiting for slow readers.
    pub(super) fn is_urgent_at(&self, time: Duration) -> bool {
        self.departure.is_some_and(|departure| departure <= time + LAST_CALL)
    }

    pub(super) fn sample(&mut self, now: Duration, machine: &Topics<SocketPeer>) {
        let positions = Vec::from_iter(machine.catching_up());
        if positions != self.positions || positions.iter().any(|(_, next)| next.is_none()) {
            self.positions = positions;
            self.since = now;
        }
    }

    pub(super) fn goes_on(&self, now: Duration, machine: &Topics<SocketPeer>) -> bool {
        self.deadline.is_none_or(|deadline| now < deadline)
            && now < self.since + TIMEOUT
            && machine.catching_up().next().is_some()
    }
}
