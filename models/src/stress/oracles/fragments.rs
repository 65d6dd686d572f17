//! Checks that a *fragment*, a minority of the members, never speaks for the cluster, and that the majority beside
//! it refuses nothing.

use std::time::Duration;

use bytes::Bytes;
use rumormill_core::cluster::queries::CallError;
use rumormill_core::cluster::{Member, Recipients, Requirement, Scheduler};

use super::availability;
use crate::stress::coverage::Counter;
use crate::stress::scenario::{Action, Fault};
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Process};
use crate::stress::sim::workload::TIMEOUT;
use crate::stress::violation::{Verdict, ensure};

/// A majority has dropped a silent member after this many probe intervals: the default retention, and a margin.
pub(crate) const EXPIRY: u32 = 7200 + 200;

/// A process's side of a partition.
struct Side {
    is_majority: bool,
    is_minority: bool,
    /// The time since the partition began.
    age: Duration,
}

impl Side {
    /// `None` unless the scenario checks fragments, and a partition has split the settled cluster.
    fn of(cluster: &Cluster<'_>, pid: Pid) -> Option<Self> {
        let step =
            cluster.scenario.steps.iter().find(|it| matches!(it.action, Action::Network(..)))?;
        let Action::Network(Fault::Partition { others, .. }, length) = &step.action else {
            return None;
        };
        let age = cluster.now.checked_sub(step.at).filter(|age| age < length)?;
        let is_cut_off = |pid: Pid| {
            let node = cluster.processes[pid].node;
            node == step.node || others.contains(&node)
        };
        let size = cluster.members().filter(|it| is_cut_off(*it) == is_cut_off(pid)).count();
        let others = cluster.members().count() - size;
        let applies = cluster.scenario.checks_fragments && step.at >= cluster.settling;
        applies.then_some(Self { is_majority: size > others, is_minority: size < others, age })
    }
}

/// Checks that any two members that would confirm a message have a live member in common. With complete seeds, the
/// scenarios start no process on the smaller side.
pub(crate) fn check_majorities(cluster: &Cluster<'_>) -> Verdict {
    let has_complete_seeds = cluster.scenario.config.scheduler == Some(Scheduler::CompleteSeeds);
    if !has_complete_seeds && !cluster.scenario.checks_fragments {
        return Ok(());
    }
    let requirement = Requirement::from(Recipients::live());
    let confirms = |pid: &Pid| cluster.processes[*pid].endpoint.check_members(&requirement).is_ok();
    let mut sides = Vec::new();
    for pid in cluster.members().filter(confirms) {
        sides.push((&cluster.processes[pid], cluster.listed_by(pid)?));
    }
    for (one, side) in &sides {
        for (other, other_side) in &sides {
            ensure!(
                !side.is_disjoint(other_side),
                Majority,
                "{} and {} each count a majority, and have no live member in common",
                with_list(one),
                with_list(other)
            );
        }
    }
    Ok(())
}

/// The name of a process, and its member list.
fn with_list(process: &Process) -> String {
    let entry = |member: &Member| format!("{} {:?}", member.name(), member.state());
    let entries = Vec::from_iter(process.endpoint.members().iter().map(entry));
    format!("{} ({})", process.name, entries.join(", "))
}

/// Checks that a member of the larger side is available, and in the end drops the smaller side.
pub(crate) fn check_larger_side(cluster: &Cluster<'_>, pid: Pid) -> Verdict {
    let Some(Side { is_majority: true, age, .. }) = Side::of(cluster, pid) else { return Ok(()) };
    let config = &cluster.scenario.config;
    if age >= availability::quiet(config) {
        availability::check(cluster, pid)?;
    }
    if age >= config.probe_interval() * EXPIRY {
        let Process { name, endpoint, .. } = &cluster.processes[pid];
        let has_dropped_all = endpoint.members().iter().all(Member::is_live);
        ensure!(
            has_dropped_all,
            Availability,
            "{name} has a majority, but keeps a member beyond its retention"
        );
        cluster.coverage.count(Counter::ExpiryJudged);
    }
    Ok(())
}

/// Checks a process that runs a call on one of its shards.
pub(crate) fn check_holder(cluster: &Cluster<'_>, pid: Pid) -> Verdict {
    let Some(Side { is_minority: true, age, .. }) = Side::of(cluster, pid) else { return Ok(()) };
    let name = &cluster.processes[pid].name;
    ensure!(
        age < cluster.settling,
        Majority,
        "{name} runs a call, although it has been cut off for {age:?}"
    );
    Ok(())
}

/// Checks the result of a call to a shard, once the partition has been detected.
pub(crate) fn check_caller(
    cluster: &Cluster<'_>,
    pid: Pid,
    result: &Result<Bytes, CallError>,
) -> Verdict {
    let side = Side::of(cluster, pid).filter(|it| it.age >= cluster.settling + TIMEOUT);
    let Some(Side { is_majority: true, .. }) = side else { return Ok(()) };
    let name = &cluster.processes[pid].name;
    ensure!(
        result.is_ok(),
        Availability,
        "{name} is on the larger side, but its call yields {result:?}"
    );
    cluster.coverage.count(Counter::CallsBesideFragment);
    Ok(())
}
