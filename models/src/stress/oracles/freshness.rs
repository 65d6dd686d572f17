//! The stress test's checks of staleness reports. A node's *answers* are what the application reads
//! from its member list and map.
//!
//! A node that is cut off must mark its answers as stale. Once the cluster has recovered from the
//! faults, no node may mark them as stale.

use std::time::Duration;

use rumormill_core::cluster::{Member, MemberState};

use crate::stress::coverage::Counter;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Process};
use crate::stress::violation::{Verdict, ensure};

/// A node that receives no datagram for this many probe intervals must mark its answers as stale.
const SILENCE: u32 = 20;

/// The minimum silence before the mark is required, however short the probe interval is.
const SHORTEST_SILENCE: Duration = Duration::from_secs(7);

#[derive(Default)]
pub(crate) struct FreshnessOracle {
    /// For each process, when it last received a datagram.
    heard: Vec<Duration>,
}

impl FreshnessOracle {
    pub(super) fn on_spawn(&mut self) {
        self.heard.push(Duration::ZERO);
    }

    pub(crate) fn on_datagram(&mut self, pid: Pid, now: Duration) {
        self.heard[pid] = now;
    }

    /// Checks that a process marks its answers as stale if it knows of other members, but has heard
    /// from none for too long.
    pub(crate) fn check_silence(&self, cluster: &Cluster<'_>, pid: Pid) -> Verdict {
        let Process { name, endpoint, clock, paused_until, .. } = &cluster.processes[pid];
        let limit = (cluster.scenario.config.probe_interval() * SILENCE).max(SHORTEST_SILENCE);
        let since = self.heard[pid].max(clock.started).max(*paused_until);
        // Whether the process should expect to hear from this member. A member listed as failed
        // counts only if it is in fact still running. Otherwise a new process may have replaced it.
        let is_missed = |member: &Member| match member.state() {
            MemberState::Left => false,
            MemberState::Failed => {
                cluster.members().any(|it| cluster.processes[it].id() == member.id())
            }
            _ => member.id() != endpoint.id(),
        };
        if cluster.now < since + limit || !endpoint.members().iter().any(is_missed) {
            return Ok(());
        }
        ensure!(
            endpoint.freshness().is_err() && endpoint.map_freshness().is_err(),
            Freshness,
            "{name} has heard nothing for {limit:?}, but vouches for its answers"
        );
        cluster.coverage.count(Counter::MarkedStale);
        Ok(())
    }
}

/// Describes a member that still marks its answers as stale; `None` if there is none.
pub(crate) fn obstacle(cluster: &Cluster<'_>) -> Option<String> {
    cluster.members().find_map(|pid| {
        let Process { name, endpoint, .. } = &cluster.processes[pid];
        let cause = endpoint.freshness().and(endpoint.map_freshness()).err()?;
        Some(format!("{name} marks its answers as stale: {cause}"))
    })
}
