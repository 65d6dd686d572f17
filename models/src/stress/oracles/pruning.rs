//! Checks the promises of the setting `scheduler`: complete seeds make a node forget only dead members, and partial
//! seeds leave no minority fresh.

use rumormill_core::cluster::{Member, Scheduler};

use crate::stress::coverage::Counter;
use crate::stress::scenario::{Action, Scenario};
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Process, State};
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

/// Checks that partial seeds leave no minority of the expected size fresh, unless members have really left.
/// A process that starts later cannot tell forgotten members from those.
pub(crate) fn check_floor(cluster: &Cluster<'_>) -> Verdict {
    let Scenario { config, steps, .. } = cluster.scenario;
    let has_departures = steps.iter().any(|it| matches!(it.action, Action::Leave));
    let applies = config.scheduler == Some(Scheduler::PartialSeeds) && !has_departures;
    let Some(expected) = config.expected_size.filter(|_| applies) else { return Ok(()) };
    for pid in cluster.members() {
        let Process { name, endpoint, clock, .. } = &cluster.processes[pid];
        let live = endpoint.members().iter().filter(|it| it.is_live()).count() as u32;
        ensure!(
            2 * live > expected || !clock.started.is_zero() || endpoint.freshness().is_err(),
            Freshness,
            "{name} is fresh with {live} of {expected} expected members"
        );
    }
    Ok(())
}
