//! A steady load for the stress test: one node publishes, writes and queries at a fixed rate, and
//! all other members subscribe. It is used to check that one lagging member does not delay the others.

use std::time::Duration;

use super::{map, queries, topics};
use crate::stress::oracles::Oracles;
use crate::stress::oracles::isolation::{MAX_RELAYED_DELAY, check_delays};
use crate::stress::oracles::queries::QueryOracle;
use crate::stress::oracles::topics::TopicOracle;
use crate::stress::scenario::{Burst, Load, Reader, TOPICS, Topic, Writes};
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::Pid;
use crate::stress::violation::Verdict;

/// The time between two rounds of a load. Each round has a publication and a write.
pub(crate) const ROUND: Duration = Duration::from_millis(50);

/// One in this many rounds also has a query.
pub(crate) const ROUNDS_PER_QUERY: u32 = 10;

/// The time from the subscriptions to the first round.
pub(crate) const WARM_UP: Duration = Duration::from_secs(1);

pub(crate) const TOPIC: Topic = TOPICS[0];

/// The progress of a load.
#[derive(Clone, Copy)]
pub(crate) struct RunningLoad {
    load: Load,
    next_at: Duration,
    round: u32,
}

impl Load {
    /// The time from the first round until the traffic of the last round must have arrived.
    pub(crate) fn length(self) -> Duration {
        ROUND * self.rounds + MAX_RELAYED_DELAY
    }
}

pub(crate) fn begin(cluster: &mut Cluster<'_>, oracle: &mut TopicOracle, by: Pid, load: Load) {
    for pid in Vec::from_iter(cluster.members().filter(|pid| *pid != by)) {
        topics::subscribe(cluster, oracle, pid, TOPIC, Reader::Prompt);
    }
    let next_at = cluster.now + WARM_UP;
    cluster.processes[by].load = Some(RunningLoad { load, next_at, round: 0 });
    cluster.wake(by, next_at);
}

pub(crate) fn turn(cluster: &mut Cluster<'_>, oracles: &mut Oracles, pid: Pid) -> Verdict {
    let Some(RunningLoad { load, next_at, round }) = cluster.processes[pid].load else {
        return Ok(());
    };
    if next_at <= cluster.now {
        // After the load has ended, the rounds continue without traffic, so that the delays of its
        // last rounds are checked too.
        let next = RunningLoad { load, next_at: next_at + ROUND, round: round + 1 };
        cluster.processes[pid].load = (ROUND * round < load.length()).then_some(next);
        if round < load.rounds {
            offer_round(cluster, &mut oracles.queries, pid, load, round);
        }
        check_delays(cluster, oracles, pid, load, round)?;
    }
    if let Some(running) = cluster.processes[pid].load {
        cluster.wake(pid, running.next_at);
    }
    Ok(())
}

fn offer_round(
    cluster: &mut Cluster<'_>,
    oracle: &mut QueryOracle,
    pid: Pid,
    Load { message, value, reply, .. }: Load,
    round: u32,
) {
    let (count, confirmation) = (1, None);
    topics::enqueue(cluster, pid, TOPIC, Burst { count, bytes: message, confirmation });
    let writes = Writes { key: round, count, bytes: Some(value), confirmation };
    map::enqueue(cluster, cluster.processes[pid].node, writes);
    if round.is_multiple_of(ROUNDS_PER_QUERY) {
        queries::query(cluster, oracle, pid, reply, Duration::ZERO);
    }
}
