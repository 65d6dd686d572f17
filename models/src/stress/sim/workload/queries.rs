//! The part of the stress test's simulated application that makes and answers queries. It also
//! collects cluster-wide statistics of a *gauge*, a number that each member sets locally.

use std::time::Duration;

use rumormill_core::cluster::Recipients;

use super::TIMEOUT;
use crate::stress::oracles::queries::{QueryOracle, ZONE, gauge, has_handler};
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::Pid;
use crate::stress::violation::Verdict;

/// The name of the handler and of the gauge.
const NAME: &str = "stress";

/// Registers the gauge and the query handler of a starting member. Some members deliberately lack
/// one or both.
pub(crate) fn register(cluster: &mut Cluster<'_>, pid: Pid) {
    let node = &mut cluster.processes[pid].endpoint;
    gauge(pid).into_iter().for_each(|value| node.set_gauge(NAME, value).expect("it is valid"));
    if has_handler(pid) {
        node.add_handler(NAME).expect("it is a member");
    }
}

/// Queries all members. A refused query is not tried again.
pub(crate) fn query(
    cluster: &mut Cluster<'_>,
    oracle: &mut QueryOracle,
    pid: Pid,
    bytes: usize,
    delay: Duration,
) {
    let (process, payload) = (&mut cluster.processes[pid], oracle.next_payload());
    let (now, all) = (process.clock.read(cluster.now), Recipients::all());
    if let Ok(id) = process.endpoint.query(now, NAME, payload, &all, TIMEOUT) {
        oracle.on_query(cluster, pid, id, bytes, delay);
    }
    cluster.wake(pid, cluster.now);
}

pub(crate) fn collect(cluster: &mut Cluster<'_>, oracle: &mut QueryOracle, pid: Pid) -> Verdict {
    let members = cluster.listed_by(pid)?;
    let process = &mut cluster.processes[pid];
    let (now, live) = (process.clock.read(cluster.now), Recipients::live());
    if let Ok(id) = process.endpoint.collect_stats(now, NAME, &live, Some(ZONE), TIMEOUT) {
        oracle.on_collection(cluster, pid, id, members);
    }
    cluster.wake(pid, cluster.now);
    Ok(())
}

pub(crate) fn turn(cluster: &mut Cluster<'_>, oracle: &mut QueryOracle, pid: Pid) -> Verdict {
    run_handlers(cluster, oracle, pid)?;
    for (index, id) in oracle.open_queries(pid) {
        while let Some(reply) = cluster.driver(pid).next_reply(id) {
            oracle.check_reply(cluster, index, &reply)?;
        }
        oracle.check_end(cluster, index, id)?;
    }
    Ok(())
}

fn run_handlers(cluster: &mut Cluster<'_>, oracle: &mut QueryOracle, pid: Pid) -> Verdict {
    while let Some(query) = cluster.driver(pid).next_query() {
        let (index, delay) = oracle.check_request(cluster, pid, &query.payload)?;
        cluster.processes[pid].handlers.insert((cluster.now + delay, query.id), index);
    }
    while let Some((&(at, id), &index)) = cluster.processes[pid].handlers.first_key_value() {
        if at > cluster.now {
            cluster.wake(pid, at);
            break;
        }
        let process = &mut cluster.processes[pid];
        process.handlers.pop_first();
        process.endpoint.answer(process.clock.read(cluster.now), id, oracle.result(pid, index));
    }
    Ok(())
}
