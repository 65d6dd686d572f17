//! Checks that a node which leaves in order does not take the last copy of a write with it, unless it
//! reports the loss.
//!
//! The promise holds while a reachable member stays. A crash exempts the writes that no running member
//! has at that moment. A member that is leaving does not count, since it may already rely on the crashed one.

use std::collections::BTreeSet;

use super::history::Version;
use super::map::MapOracle;
use crate::stress::coverage::Counter;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Pids, Process, State};
use crate::stress::violation::{Verdict, ensure};

#[derive(Default)]
pub(crate) struct SuccessionOracle {
    /// The writes that no running member had when a member stopped without having left.
    exempt: BTreeSet<Version>,
    /// The processes that have announced their departure. They may run for a little longer.
    departed: Pids,
}

impl SuccessionOracle {
    /// Records that a member has crashed, or was killed while it was leaving.
    pub(crate) fn on_crash(&mut self, cluster: &Cluster<'_>, map: &MapOracle) {
        let has_survived = |write: &Version| cluster.members().any(|pid| map.has(pid, *write));
        self.exempt.extend((0..map.next_version()).filter(|it| !has_survived(it)));
    }

    /// Checks a process if it has just announced its departure.
    pub(crate) fn check_departure(
        &mut self,
        cluster: &Cluster<'_>,
        map: &MapOracle,
        pid: Pid,
    ) -> Verdict {
        let Process { name, endpoint, .. } = &cluster.processes[pid];
        let has_just_left = cluster.processes[pid].has_left() && self.departed.insert(pid);
        if !has_just_left
            || cluster.scenario.config.overlay.is_some()
            || !has_successor(cluster, pid)
        {
            return Ok(());
        }
        let unflushed = endpoint.unflushed().unwrap_or_default();
        if !unflushed.replicas.is_empty() {
            cluster.coverage.count(Counter::ReplicaLossReported);
            return Ok(());
        }
        let is_reported = |write| unflushed.writes.is_some() && map.write(write).by == pid;
        let writes = map.shown(pid).values.values().copied();
        let writes = Vec::from_iter(writes.filter(|it| !self.exempt.contains(it)));
        for &write in writes.iter().filter(|it| !is_reported(**it)) {
            ensure!(
                remaining(cluster).any(|other| map.has(other, write)),
                Succession,
                "{name} has left with the last copy of write {write}, and reports no loss"
            );
        }
        cluster.coverage.add(Counter::SuccessionJudged, (!writes.is_empty()).into());
        Ok(())
    }
}

/// The processes that still serve a replica. Those that are leaving are checked later.
fn remaining(cluster: &Cluster<'_>) -> impl Iterator<Item = Pid> {
    let remains = |it: &Process| it.state != State::Stopped && !it.is_client() && !it.has_left();
    (0..cluster.processes.len()).filter(move |pid| remains(&cluster.processes[*pid]))
}

/// Whether a member stays that the process has not declared failed, and that has capacity for the map.
fn has_successor(cluster: &Cluster<'_>, pid: Pid) -> bool {
    let capacity = cluster.scenario.config.map_capacity;
    cluster.members().any(|member| {
        let has_capacity = cluster.processes[member].endpoint.config().map_capacity == capacity;
        has_capacity && cluster.lists(pid, member)
    })
}
