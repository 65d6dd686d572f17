//! The stress test's check that one crashed, paused or badly connected member does not
//! delay the traffic between the healthy members.
//!
//! One node publishes, writes and queries in periodic *rounds*. There is no other traffic, so the
//! round number identifies each operation. A delay is measured from the time at which the
//! application wants to send, so it includes backpressure.

use std::time::Duration;

use super::Oracles;
use crate::stress::coverage::Counter;
use crate::stress::scenario::{Action, Load, Step};
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::Pid;
use crate::stress::sim::workload::load::{ROUND, ROUNDS_PER_QUERY, TOPIC};
use crate::stress::violation::{Verdict, ensure};

/// The maximum allowed delay between healthy members.
const MAX_DELAY: Duration = Duration::from_secs(3);

/// The maximum allowed delay of a bulk write. It is longer because such writes are relayed: if the
/// faulty member is a relay, the members after it must wait for anti-entropy.
pub(crate) const MAX_RELAYED_DELAY: Duration = Duration::from_secs(10);

/// Values of at least this many bytes, written in every round, count as bulk writes.
const BULK: usize = 1000;

/// Checks the operations whose deadlines fall in the `current` round. Each must have reached all
/// healthy members. `by` is the sending process.
pub(crate) fn check_delays(
    cluster: &Cluster<'_>,
    oracles: &Oracles,
    by: Pid,
    load: Load,
    current: u32,
) -> Verdict {
    let check = |what, limit: Duration, is_done: &dyn Fn(Pid, u32) -> bool| {
        let due = current.checked_sub((limit.as_millis() / ROUND.as_millis()) as u32);
        let Some(round) = due.filter(|round| *round < load.rounds) else { return Ok(()) };
        for pid in cluster.members().filter(|pid| *pid != by && is_healthy(cluster, *pid)) {
            ensure!(
                is_done(pid, round),
                Isolation,
                "{} is healthy, but has not {what} of round {round} within {limit:?}",
                cluster.processes[pid].name
            );
        }
        Ok(())
    };
    check("got the publication", MAX_DELAY, &|pid, round| {
        oracles.topics.has_read(pid, (by, TOPIC), round as usize)
    })?;
    check("answered the query", MAX_DELAY, &|pid, round| {
        oracles.queries.has_answered(pid, (round / ROUNDS_PER_QUERY) as usize)
    })?;
    let is_relayed = cluster.scenario.has_relays() && load.value >= BULK;
    let limit = if is_relayed { MAX_RELAYED_DELAY } else { MAX_DELAY };
    check("got the write", limit, &|pid, round| {
        oracles.map.shown(pid).values.contains_key(&round)
    })?;
    cluster.coverage.count(Counter::IsolationJudged);
    Ok(())
}

fn is_healthy(cluster: &Cluster<'_>, pid: Pid) -> bool {
    let is_fault =
        |it: &&Step| matches!(it.action, Action::Crash | Action::Pause(_) | Action::Network(..));
    cluster.scenario.steps.iter().filter(is_fault).all(|it| it.node != cluster.processes[pid].node)
}
