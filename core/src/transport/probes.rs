//! Observes the direct probes of the failure detector: their round trips, and their losses.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_contract::util::histogram::Histogram;

/// The number of recent probes from which a node judges its own network.
const WINDOW: u64 = 40;

/// The number of lost probes in the window that marks a node. If 1 % of the datagrams is lost, a node is marked
/// for about a thousandth of the time.
const MANY: usize = 4;

/// A probe that is replaced sooner than this has no result. The roll call sends many probes at once.
const PATIENCE: Duration = Duration::from_millis(50);

#[derive(Default)]
pub(crate) struct Probes {
    /// The target, sequence number and send time of the latest probe, until its ack arrives.
    pending: Option<(SocketPeer, u16, Duration)>,
    /// The lost probes in the window, each with the value of `count` before it.
    recent: VecDeque<(u64, SocketPeer)>,
    pub(crate) unanswered: u64,
    pub(crate) round_trips: Histogram,
}

impl Probes {
    pub(super) fn on_sent(&mut self, now: Duration, to: SocketPeer, number: u16) {
        let Some((target, _, sent)) = self.pending.replace((to, number, now)) else { return };
        if now - sent >= PATIENCE {
            self.recent.push_back((self.count(), target));
            self.unanswered += 1;
            if self.recent.len() as u64 > WINDOW {
                self.recent.pop_front();
            }
        }
    }

    /// Returns the round trip if this is the ack of the latest probe.
    pub(super) fn on_ack(
        &mut self,
        now: Duration,
        from: SocketPeer,
        number: u16,
    ) -> Option<Duration> {
        let (.., sent) = self.pending.take_if(|it| (it.0, it.1) == (from, number))?;
        self.round_trips.record(now - sent);
        Some(now - sent)
    }

    /// Whether many recent probes of healthy members were lost. The losses of the worst member are left
    /// out, since that member may be their cause, unless it is the only one.
    pub(crate) fn are_many_lost(
        &self,
        others: usize,
        is_healthy: impl Fn(SocketPeer) -> bool,
    ) -> bool {
        let recent = self.recent.iter().filter(|(count, _)| count + WINDOW >= self.count());
        let mut targets = Vec::from_iter(recent.map(|it| it.1).filter(|id| is_healthy(*id)));
        targets.sort_unstable();
        let worst = targets.chunk_by(PartialEq::eq).map(<[_]>::len).max().filter(|_| others > 1);
        targets.len() - worst.unwrap_or(0) >= MANY
    }

    fn count(&self) -> u64 {
        self.unanswered + self.round_trips.count()
    }
}
