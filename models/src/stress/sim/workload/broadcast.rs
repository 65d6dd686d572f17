//! The part of the stress test's simulated application that broadcasts messages, and reads them at
//! a configurable pace. It reports what it does to the `BroadcastOracle`, which checks the
//! deliveries.

use bytes::Bytes;
use rumormill_core::cluster::{Event, SendError, Uncertainty};

use super::{NOISE, TIMEOUT, requirement};
use crate::stress::coverage::Counter;
use crate::stress::oracles::broadcast::{BroadcastOracle, check_wait};
use crate::stress::scenario::Burst;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, State};
use crate::stress::violation::Verdict;

pub(crate) fn enqueue(cluster: &mut Cluster<'_>, node: usize, burst: Burst) {
    if let Some(pid) = cluster.running(node) {
        cluster.processes[pid].outbox.push_back(burst);
        cluster.wake(pid, cluster.now);
    }
}

/// Sends from the outbox until the node refuses.
pub(crate) fn send(cluster: &mut Cluster<'_>, oracle: &mut BroadcastOracle, pid: Pid) -> Verdict {
    while cluster.processes[pid].state == State::Running
        && let Some(&burst) = cluster.processes[pid].outbox.front()
    {
        let result = try_send(cluster, oracle, pid, burst);
        let process = &mut cluster.processes[pid];
        if process.waiting_since.is_none() || result == Err(SendError::Deadlock) {
            result.err().and_then(counter).into_iter().for_each(|it| cluster.coverage.count(it));
        }
        let waited = cluster.now - *process.waiting_since.get_or_insert(cluster.now);
        match result {
            Ok(()) => cluster.coverage.add(Counter::Client, process.is_client().into()),
            Err(SendError::Blocked) => return check_wait(cluster, pid, waited, burst),
            Err(error) if error.is_transient() && waited < TIMEOUT => return Ok(()),
            Err(_) => {}
        }
        process.waiting_since = None;
        process.outbox[0].count -= 1;
        process.outbox.pop_front_if(|burst| burst.count == 0 || result.is_err());
    }
    Ok(())
}

fn try_send(
    cluster: &mut Cluster<'_>,
    oracle: &mut BroadcastOracle,
    pid: Pid,
    Burst { bytes, confirmation, .. }: Burst,
) -> Result<(), SendError> {
    // The offset makes consecutive payloads differ, without copying any bytes.
    let offset = (7 * pid + oracle.sent_by(pid)) % 1024;
    let payload: Bytes =
        NOISE.slice(offset..offset + bytes.min(cluster.scenario.config.limits.message));
    let process = &mut cluster.processes[pid];
    let now = process.clock.read(cluster.now);
    match confirmation {
        Some(it) => drop(process.endpoint.send(now, payload.clone(), &requirement(it))?),
        None => drop(process.endpoint.broadcast(now, payload.clone())?),
    }
    oracle.on_send(cluster, pid, payload, confirmation);
    Ok(())
}

/// Processes the messages for which the application has time.
pub(crate) fn read(cluster: &mut Cluster<'_>, oracle: &mut BroadcastOracle, pid: Pid) -> Verdict {
    while cluster.processes[pid].reads_at <= cluster.now
        && let Some((Event::Message { from, sequence, .. }, size)) =
            cluster.processes[pid].inbox.pop_front()
    {
        let (sender, process) = (cluster.pid(from.id())?, &mut cluster.processes[pid]);
        process.backlog -= size;
        if !process.time_per_message.is_zero() {
            process.reads_at = cluster.now + process.time_per_message;
        }
        process.endpoint.acknowledge(
            process.clock.read(cluster.now),
            from.id(),
            sequence..=sequence,
        );
        oracle.on_processed(pid, sender, sequence);
    }
    let process = &mut cluster.processes[pid];
    process.endpoint.set_backlog(process.backlog);
    Ok(())
}

fn counter(error: SendError) -> Option<Counter> {
    Some(match error {
        SendError::Deadlock => Counter::Deadlock,
        SendError::NotJoined => Counter::NotJoined,
        SendError::Uncertain(Uncertainty::JustStarted) => Counter::JustStarted,
        SendError::Uncertain(Uncertainty::Resumed) => Counter::Resumed,
        SendError::Uncertain(Uncertainty::NoMajority { .. }) => Counter::NoMajority,
        SendError::Uncertain(Uncertainty::BelowExpectedSize { .. }) => Counter::BelowExpected,
        _ => return None,
    })
}
