//! The stress test's checks that all replicas of the map become equal after the last fault. They
//! also bound the traffic that anti-entropy needs to repair a difference.

use std::collections::BTreeSet;

use rumormill_core::cluster::endpoint::adapter::Adapter;

use super::history::{PLAIN, ephemeral_key, identify};
use super::map::MapOracle;
use crate::stress::coverage::Counter;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Process};
use crate::stress::violation::{Verdict, ensure};

/// The budget for repairing one difference is this many bytes, times roughly
/// `log2(keys) + log2(writers)`.
const BYTES_PER_LEVEL: u64 = 200;

/// The first reason why the replicas have not converged, if there is one.
pub(crate) fn obstacle(cluster: &Cluster<'_>, map: &MapOracle) -> Option<String> {
    let first_pid = cluster.members().next()?;
    let first = &cluster.processes[first_pid];
    cluster.members().find_map(|pid| {
        let process = &cluster.processes[pid];
        let (name, status) = (&process.name, process.endpoint.map_status());
        let [ours, theirs] =
            [process, first].map(|it| it.endpoint.map_machine().replica().fingerprint());
        if !process.map.outbox.is_empty() {
            Some(format!("{name} is still writing"))
        } else if !status.synchronized || status.repairing_from.is_some() {
            Some(format!("{name} is not synchronized"))
        } else if status.unstored > 0 || status.store_error.is_some() {
            Some(format!("{name} has not stored its replica"))
        } else if map.shown(pid).values != map.shown(first_pid).values || ours != theirs {
            Some(format!("the replicas of {name} and {} differ", first.name))
        } else {
            cluster.members().find_map(|owner| wrong_ephemeral_entry(cluster, process.node, owner))
        }
    })
}

/// Whether the running members have equal replicas, and neither write nor repair. Unlike [`obstacle`], this
/// also holds for members that are stale because another one has crashed.
pub(crate) fn is_at_rest(cluster: &Cluster<'_>) -> bool {
    let members = || cluster.members().map(|pid| &cluster.processes[pid]);
    let is_idle = |it: &Process| {
        it.map.outbox.is_empty() && it.endpoint.map_status().repairing_from.is_none()
    };
    let fingerprints = members().map(|it| it.endpoint.map_machine().replica().fingerprint());
    members().all(is_idle) && BTreeSet::from_iter(fingerprints).len() <= 1
}

/// Describes the mismatch if `node` is wrong about the ephemeral entry of `owner`. An ephemeral
/// entry is a map entry that expires once its writer is gone.
///
/// The node must show the entry of the running process, never an entry from before the owner's
/// restart.
///
/// If clocks are skewed, the node may also show no entry. The entry from before the restart can
/// then have the later timestamp, and so hide the new entry.
fn wrong_ephemeral_entry(cluster: &Cluster<'_>, node: usize, owner: Pid) -> Option<String> {
    let (reader, owner) = (&cluster.processes[cluster.running(node)?], &cluster.processes[owner]);
    let shown = reader.endpoint.map_get(&ephemeral_key(owner.node)).map(|item| item.value());
    let mut earlier = cluster.nodes[owner.node].incarnations.iter().rev().skip(1);
    let may_be_outranked = cluster.scenario.has_skew()
        && earlier.any(|pid| cluster.processes[*pid].map.has_ephemeral_entry);
    let is_right = match shown {
        Some(value) => owner.map.has_ephemeral_entry && value == owner.name,
        None => !owner.map.has_ephemeral_entry || may_be_outranked,
    };
    (!is_right)
        .then(|| format!("{} is wrong about the ephemeral entry of {}", reader.name, owner.name))
}

/// Checks a process's *watch*, the stream of map changes that its application receives. Applying
/// all these changes must reproduce the process's replica.
pub(crate) fn check_watch(cluster: &Cluster<'_>, map: &MapOracle, pid: Pid) -> Verdict {
    let process = &cluster.processes[pid];
    let listed = process.endpoint.map_list(PLAIN, "").map(|item| identify(&item)).collect();
    ensure!(
        map.shown(pid).values == listed,
        Convergence,
        "the watch of {} has missed a change",
        process.name
    );
    Ok(())
}

/// The bytes that all processes have spent on anti-entropy so far.
pub(crate) fn repair_bytes(cluster: &Cluster<'_>) -> u64 {
    cluster.processes.iter().map(|process| process.endpoint.map_status().repair_bytes).sum()
}

/// Checks that the `cost` of repairing one difference, in bytes, is logarithmic in the number of keys.
pub(crate) fn check_repair_cost(cluster: &Cluster<'_>, keys: u64, cost: u64) -> Verdict {
    let most = BYTES_PER_LEVEL * u64::from(keys.ilog2() + cluster.processes.len().ilog2() + 2);
    ensure!(cost <= most, Cost, "one difference among {keys} keys has cost {cost} bytes");
    cluster.coverage.count(Counter::CostJudged);
    Ok(())
}
