//! A simulated application that serves shards and makes calls to them.
//!
//! The node gives the application *jobs*: start, stop or merge a shard, or run a call on it. The
//! application only lets each job take time. The states of the shards are kept by the
//! `PlacementOracle`, which checks the jobs.

use std::time::Duration;

use bytes::Bytes;
use rumormill_core::cluster::placement::{Job, Options, Task};

use super::TIMEOUT;
use crate::stress::oracles::fragments;
use crate::stress::oracles::owners::OwnerOracle;
use crate::stress::oracles::placement::{NAME, PlacementOracle};
use crate::stress::scenario::Sharding;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Process};
use crate::stress::violation::Verdict;

pub(crate) fn serve(cluster: &mut Cluster<'_>, pid: Pid) {
    let Some(Sharding { shards, waits, .. }) = cluster.scenario.sharding else { return };
    let options = Options::default().shards(shards).wait_for_failed(waits);
    let endpoint = &mut cluster.processes[pid].endpoint;
    endpoint.serve_shards(Duration::ZERO, NAME, options).expect("the options are valid");
}

pub(crate) fn set_weight(cluster: &mut Cluster<'_>, pid: Pid, weight: u8) {
    let process = &mut cluster.processes[pid];
    let now = process.clock.read(cluster.now);
    process.endpoint.set_shard_weight(now, NAME, weight).expect("it serves");
    cluster.wake(pid, cluster.now);
}

/// Makes one call for each key in `0..keys`, to the shard that the key belongs to.
pub(crate) fn call(cluster: &mut Cluster<'_>, oracle: &mut PlacementOracle, pid: Pid, keys: u8) {
    let process = &mut cluster.processes[pid];
    let now = process.clock.read(cluster.now);
    for key in 0..keys {
        let called =
            process.endpoint.call_shard(now, NAME, &[key], &oracle.next_payload(), TIMEOUT);
        oracle.on_call(pid, called);
    }
    cluster.wake(pid, cluster.now);
}

/// When the next job of a process ends.
pub(crate) fn deadline(process: &Process) -> Duration {
    process.shard_jobs.values().map(|(at, _)| *at).min().unwrap_or(Duration::MAX)
}

pub(crate) fn turn(cluster: &mut Cluster<'_>, oracle: &mut PlacementOracle, pid: Pid) -> Verdict {
    let Some(sharding) = cluster.scenario.sharding else { return Ok(()) };
    let now = cluster.now;
    loop {
        let due = cluster.processes[pid].shard_jobs.extract_if(.., |_, (at, _)| *at <= now).next();
        if let Some((_, (_, job))) = due {
            finish_job(cluster, oracle, pid, &job);
        } else if let Some(job) = cluster.driver(pid).next_job() {
            oracle.check_job(cluster, pid, &job)?;
            if let Task::Call(_) = job.task {
                fragments::check_holder(cluster, pid)?;
            }
            cluster.processes[pid].shard_jobs.insert(job.shard, (now + sharding.delay, job));
        } else if let Some((id, result)) = cluster.driver(pid).next_called() {
            fragments::check_caller(cluster, pid, &result)?;
            oracle.check_result(cluster, pid, id, result)?;
        } else {
            return notice_departure(cluster, oracle, pid);
        }
    }
}

fn finish_job(cluster: &mut Cluster<'_>, oracle: &mut PlacementOracle, pid: Pid, job: &Job) {
    let result = match &job.task {
        Task::Call(call) => call.payload.clone(),
        Task::Stop => oracle.on_shard_stopped(cluster, pid, job),
        Task::Start(_) | Task::Merge(_) => Bytes::new(),
    };
    let process = &mut cluster.processes[pid];
    process.endpoint.finish_job(process.clock.read(cluster.now), job.id, Ok(result));
}

/// Tells the oracle if a process has drained (handed over all its shards) or left the cluster.
fn notice_departure(cluster: &mut Cluster<'_>, oracle: &mut PlacementOracle, pid: Pid) -> Verdict {
    let process = &cluster.processes[pid];
    let has_drained = process.endpoint.drained(NAME).is_ok();
    let has_left = process.has_left();
    if has_drained || has_left {
        oracle.check_drain(cluster, pid)?;
    }
    if has_left {
        oracle.check_departure(cluster, pid)?;
        end(cluster, oracle, pid, has_drained);
        oracle.on_given_up(pid);
    }
    Ok(())
}

/// Stops serving, and abandons the unfinished jobs.
pub(crate) fn end(
    cluster: &mut Cluster<'_>,
    oracle: &mut PlacementOracle,
    pid: Pid,
    has_drained: bool,
) {
    oracle.on_end(cluster, pid, has_drained);
    cluster.processes[pid].shard_jobs.clear();
}

/// Asks a process for the owners of all shards, and shows them to the oracle.
pub(crate) fn audit_owners(
    cluster: &mut Cluster<'_>,
    oracle: &mut OwnerOracle,
    pid: Pid,
) -> Verdict {
    let Some(sharding) = cluster.scenario.sharding else { return Ok(()) };
    let process = &mut cluster.processes[pid];
    let Ok(table) = process.endpoint.placement_table(NAME, 1) else { return Ok(()) };
    let owners = (0..table.shards()).flat_map(|it| table.owners_of(it));
    let owners = Vec::from_iter(owners.map(|it| it.name().to_owned()));
    oracle.check_owners(cluster, pid, sharding, owners)
}

/// Checks that the placement is at rest: all calls have ended, all members agree on the owners, and
/// each owner holds the complete state of its shards.
pub(crate) fn audit_holders(
    cluster: &mut Cluster<'_>,
    oracle: &PlacementOracle,
    shards: u32,
) -> Verdict {
    oracle.check_all_answered()?;
    for pid in Vec::from_iter(cluster.members()) {
        let table = cluster.processes[pid].endpoint.placement_table(NAME, 1);
        for shard in 0..shards {
            let owners = table.iter().flat_map(|it| it.owners_of(shard));
            oracle.check_holder(cluster, pid, shard, &Vec::from_iter(owners.map(|it| it.id())))?;
        }
    }
    oracle.check_nothing_lost()
}
