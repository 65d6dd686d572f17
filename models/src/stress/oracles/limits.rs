//! Checks that the tables and queues of the running members stay within their configured limits.

use rumormill_core::cluster::config::layers::MachineSettings;

use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::Pid;
use crate::stress::violation::{Verdict, ensure};

pub(crate) fn check(cluster: &Cluster<'_>) -> Verdict {
    cluster.members().try_for_each(|pid| check_broadcast(cluster, pid))?;
    cluster.members().try_for_each(|pid| check_tombstones(cluster, pid))
}

fn check_broadcast(cluster: &Cluster<'_>, pid: Pid) -> Verdict {
    let process = &cluster.processes[pid];
    let (streams, limits) = (cluster.scenario.config.streams(), cluster.scenario.config.limits);
    let (name, metrics) = (&process.name, process.endpoint.metrics());
    let (stored, origins, backlog) = (metrics.stored_segments, metrics.origins, process.backlog);
    ensure!(stored <= streams.store.into(), Limits, "{name} stores {stored} segments");
    ensure!(origins <= streams.streams.into(), Limits, "{name} remembers {origins} origins");
    // The backlog (the bytes of delivered but unread messages) may overshoot its limit: when a
    // missing segment arrives, the whole receive window is delivered at once. The factor 64 allows
    // for the overhead of many empty messages.
    let window = usize::from(limits.credit) * 64 * cluster.scenario.config.max_datagram;
    let most = 8 * limits.backlog + limits.message + window;
    ensure!(backlog <= most, Limits, "{name} has delivered {backlog} bytes that are unread");
    Ok(())
}

fn check_tombstones(cluster: &Cluster<'_>, pid: Pid) -> Verdict {
    let process = &cluster.processes[pid];
    let (name, tombstones) = (&process.name, process.endpoint.map_status().tombstones);
    // The limit is in bytes, and the map charges an overhead of 160 bytes for each entry.
    ensure!(
        160 * tombstones <= cluster.scenario.config.limits.tombstones,
        Deletion,
        "{name} keeps {tombstones} tombstones"
    );
    Ok(())
}
