//! Checks the promises of complete seeds: the list makes a node forget only dead members, and a partition
//! leaves at most one side with a majority. The scenarios start no process on the smaller side.

use rumormill_core::cluster::{Member, Recipients, Requirement, Scheduler};

use crate::stress::coverage::Counter;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, State};
use crate::stress::violation::{Verdict, ensure};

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
pub(crate) fn check_majorities(cluster: &Cluster<'_>) -> Verdict {
    if cluster.scenario.config.scheduler != Some(Scheduler::CompleteSeeds) {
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
