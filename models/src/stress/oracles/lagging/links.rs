//! What has really happened to the short datagrams between two processes.
//!
//! Encryption hides which datagrams are polls, reports or digests, so every short datagram counts as one.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Process, State};

/// No poll, and no report in answer to a poll, is longer than this many bytes.
const SHORT: usize = 200;

/// The links, each by its sender and its receiver.
#[derive(Default)]
pub(super) struct Links(BTreeMap<(Pid, Pid), Link>);

#[derive(Clone, Copy, Default)]
struct Link {
    /// When the first datagram of any length has arrived.
    opened_at: Option<Duration>,
    /// When the latest lost datagram was sent.
    lost_at: Duration,
    /// The longest delay so far, beyond the latency of the network.
    delay: Duration,
}

impl Links {
    /// Records a datagram that is sent now, and its first arrival.
    pub(super) fn on_datagram(
        &mut self,
        cluster: &Cluster<'_>,
        path: (Pid, Pid),
        length: usize,
        arrival: Option<Duration>,
    ) {
        let link = self.0.entry(path).or_default();
        link.opened_at = link.opened_at.or(arrival);
        if length > SHORT {
            return;
        }
        let on_time = cluster.now + cluster.scenario.latency;
        match arrival {
            Some(at) => link.delay = link.delay.max(at - on_time),
            None => link.lost_at = cluster.now,
        }
    }

    /// The longest time that a datagram has taken.
    pub(super) fn delay(&self, cluster: &Cluster<'_>, from: Pid, to: Pid) -> Duration {
        cluster.scenario.latency + self.get(from, to).delay
    }

    pub(super) fn round_trip(&self, cluster: &Cluster<'_>, one: Pid, other: Pid) -> Duration {
        self.delay(cluster, one, other) + self.delay(cluster, other, one)
    }

    pub(super) fn was_open_at(&self, from: Pid, to: Pid, time: Duration) -> bool {
        self.get(from, to).opened_at.is_some_and(|at| at < time)
    }

    pub(super) fn is_lossless_since(&self, from: Pid, to: Pid, since: Duration) -> bool {
        self.get(from, to).lost_at < since
    }

    /// Whether two members have been connected from `since` on, and have lost nothing in either direction.
    pub(super) fn are_in_touch(
        &self,
        cluster: &Cluster<'_>,
        one: Pid,
        other: Pid,
        since: Duration,
    ) -> bool {
        self.is_lossless_since(one, other, since)
            && self.is_lossless_since(other, one, since)
            && are_connected(cluster, one, other, since)
    }

    fn get(&self, from: Pid, to: Pid) -> Link {
        self.0.get(&(from, to)).copied().unwrap_or_default()
    }
}

/// Whether two members have run without a pause from `since` on, and list each other.
pub(super) fn are_connected(cluster: &Cluster<'_>, one: Pid, other: Pid, since: Duration) -> bool {
    let has_run =
        |it: &Process| it.state != State::Stopped && !it.has_left() && it.paused_until < since;
    let are_running = has_run(&cluster.processes[one]) && has_run(&cluster.processes[other]);
    let is_open = !cluster.may_lock_out && cluster.last_nat_drop < Some(since);
    are_running && is_open && cluster.lists(one, other) && cluster.lists(other, one)
}
