//! The part of the stress test's simulated application that makes and answers searches. The
//! `SearchOracle` checks their results.
//!
//! For each search, a quarter of the processes have no result, and a quarter have more results than
//! fit into one reply.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_contract::rumor::Id;
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_protocols::protocols::search::MAX_RESULTS;

use super::{NOISE, TIMEOUT};
use crate::stress::coverage::Counter;
use crate::stress::oracles::searches::SearchOracle;
use crate::stress::scenario::Search;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Process};
use crate::stress::violation::Verdict;

/// The state of one process's use of searches.
#[derive(Default)]
pub(crate) struct SearchUser {
    /// The search that a client begins once it has joined.
    pub(crate) waiting: Option<Search>,
    /// The requests that the application has yet to answer, keyed by when the answer is due and by
    /// the index of the search.
    answering: BTreeMap<(Duration, usize), Id<SocketPeer>>,
}

/// Begins a search. A refused search is not tried again.
pub(crate) fn begin(
    cluster: &mut Cluster<'_>,
    oracle: &mut SearchOracle,
    pid: Pid,
    search: Search,
) -> Verdict {
    let process = &mut cluster.processes[pid];
    match process.endpoint.search(process.clock.read(cluster.now), oracle.next_text(), search.mode)
    {
        Ok(id) => oracle.on_search(cluster, pid, id, search)?,
        Err(_) => cluster.coverage.count(Counter::SearchRefused),
    }
    cluster.wake(pid, cluster.now);
    Ok(())
}

/// Schedules the answer to another node's search.
pub(crate) fn on_request(
    cluster: &mut Cluster<'_>,
    oracle: &mut SearchOracle,
    pid: Pid,
    id: Id<SocketPeer>,
    text: &[u8],
) -> Verdict {
    let index = oracle.check_request(cluster, pid, text)?;
    let at = cluster.now + oracle.search(index).delay;
    cluster.processes[pid].searches.answering.insert((at, index), id);
    Ok(())
}

pub(crate) fn turn(cluster: &mut Cluster<'_>, oracle: &mut SearchOracle, pid: Pid) -> Verdict {
    let Process { searches, endpoint, clock, .. } = &mut cluster.processes[pid];
    let is_due = |_: &mut Search| {
        endpoint.readiness_without_map().is_ok() || clock.read(cluster.now) >= TIMEOUT
    };
    if let Some(search) = searches.waiting.take_if(is_due) {
        begin(cluster, oracle, pid, search)?;
    }
    while let Some((&(at, index), &id)) =
        cluster.processes[pid].searches.answering.first_key_value()
    {
        if at > cluster.now {
            cluster.wake(pid, at);
            break;
        }
        cluster.processes[pid].searches.answering.pop_first();
        answer(cluster, oracle, pid, index, id);
    }
    Ok(())
}

fn answer(
    cluster: &mut Cluster<'_>,
    oracle: &mut SearchOracle,
    pid: Pid,
    index: usize,
    id: Id<SocketPeer>,
) {
    let process = &mut cluster.processes[pid];
    let offsets = (7 * pid + index..).take([0, 1, 3, MAX_RESULTS + 1][(pid + index) % 4]);
    let mut results =
        Vec::from_iter(offsets.map(|at| NOISE.slice(at..at + oracle.search(index).bytes)));
    let left_out =
        process.endpoint.answer_search(process.clock.read(cluster.now), id, results.clone());
    results.truncate(results.len() - left_out as usize);
    oracle.on_answer(pid, index, results);
    cluster.coverage.add(Counter::ResultsLeftOut, left_out.into());
}
