//! Checks the promises of complete seeds: the list makes a node forget only dead members, and a partition
//! leaves at most one side with a majority. The scenarios start no process on the smaller side.

use rumormill_core::cluster::{Member, Recipients, Requirement, Scheduler};

use crate::stress::coverage::Counter;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, State};
use crate::stress::violation::{Verdict, ensure};

/// After a partition, the two sides find each other within this many probe intervals.
const MERGING: u32 = 10;

/// Checks a member that a process has forgotten because the seeds lack it.
pub(crate) fn check_unlisted(cluster: &Cluster<'_>, pid: Pid, member: &Member) -> Verdict {
    let forgotten = &cluster.processes[cluster.pid(member.id())?];
    ensure!(
        forgotten.state == State::Stopped,
        Majority,
        "{} forgets {} as unlisted, although it runs",
        cluster.processes[pid].name,
        forgotten.name
    );
    cluster.coverage.count(Counter::Pruned);
    Ok(())
}

/// Checks that any two members that would confirm a message have a live member in common.
///
/// The promise is about a lasting partition. Just after the partition has healed, a member may hear that the
/// dead members are forgotten before it hears of the live ones.
pub(crate) fn check_majorities(cluster: &Cluster<'_>) -> Verdict {
    let since_healing = cluster.now.checked_sub(cluster.unreachable_until);
    let interval = cluster.scenario.config.probe_interval();
    let is_merging = since_healing.is_some_and(|it| it < interval * MERGING);
    if cluster.scenario.config.scheduler != Some(Scheduler::CompleteSeeds) || is_merging {
        return Ok(());
    }
    let requirement = Requirement::from(Recipients::live());
    let confirms = |pid: &Pid| cluster.processes[*pid].endpoint.check_members(&requirement).is_ok();
    let mut sides = Vec::new();
    for pid in cluster.members().filter(confirms) {
        sides.push((&cluster.processes[pid].name, cluster.listed_by(pid)?));
    }
    for (name, side) in &sides {
        for (other, other_side) in &sides {
            ensure!(
                !side.is_disjoint(other_side),
                Majority,
                "{name} and {other} each count a majority, and have no live member in common"
            );
        }
    }
    Ok(())
}
