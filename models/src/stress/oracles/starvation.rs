//! The stress test's check that *starved* members, which run only for a moment between long pauses,
//! do not make the other members mark their answers as stale.

use std::collections::BTreeSet;

use crate::stress::coverage::Counter;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::Process;
use crate::stress::violation::{Verdict, ensure};

/// Checks that the members that are never paused stay fresh, if they are a majority. All steps of
/// the scenario are pauses.
pub(crate) fn check(cluster: &Cluster<'_>) -> Verdict {
    let scenario = &cluster.scenario;
    let has_begun = scenario.steps.first().is_some_and(|it| it.at <= cluster.now);
    if !scenario.checks_starvation || !has_begun {
        return Ok(());
    }
    let starved = BTreeSet::from_iter(scenario.steps.iter().map(|it| it.node));
    if 2 * starved.len() >= scenario.nodes {
        return Ok(());
    }
    let members = cluster.members().map(|pid| &cluster.processes[pid]);
    for Process { name, endpoint, .. } in members.filter(|it| !starved.contains(&it.node)) {
        let cause = endpoint.freshness().err().map(|it| it.to_string());
        ensure!(
            cause.is_none(),
            Starvation,
            "{name} is healthy, but marks its answers as stale: {}",
            cause.unwrap_or_default()
        );
    }
    cluster.coverage.count(Counter::StarvationJudged);
    Ok(())
}
