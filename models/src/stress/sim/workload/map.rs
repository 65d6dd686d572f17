//! The part of the stress test's simulated application that writes to the replicated map, and
//! watches its replica for changes. The `MapOracle` checks each write and each change.

use std::collections::VecDeque;
use std::time::Duration;

use rumormill_core::cluster::Endpoint;
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::endpoint::securing;
use rumormill_core::cluster::map::{Refusal, WatchId, Write, WriteError, WriteId};

use super::{TIMEOUT, requirement};
use crate::stress::coverage::Counter;
use crate::stress::oracles::Oracles;
use crate::stress::oracles::exits::LastWrite;
use crate::stress::oracles::history::{self, PLAIN, ephemeral_key};
use crate::stress::oracles::map::MapOracle;
use crate::stress::scenario::Writes;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::disk;
use crate::stress::sim::driver::MapOutput;
use crate::stress::sim::process::{Pid, State};
use crate::stress::violation::{Failure, Verdict};

/// The state of one process's use of the map.
pub(crate) struct MapUser {
    watch: WatchId,
    /// The writes that the application still wants to make.
    pub(crate) outbox: VecDeque<Writes>,
    /// When the node first refused the write at the front of the outbox; `None` if no write is
    /// waiting after a refusal.
    waiting_since: Option<Duration>,
    pub(crate) has_ephemeral_entry: bool,
    /// The write after which the application exits. It has no id if it has returned at once.
    last: Option<(Option<WriteId>, LastWrite)>,
}

impl MapUser {
    pub(crate) fn new(endpoint: &mut Endpoint) -> Self {
        Self {
            watch: endpoint.map_watch(PLAIN),
            outbox: VecDeque::new(),
            waiting_since: None,
            has_ephemeral_entry: false,
            last: None,
        }
    }
}

pub(crate) fn enqueue(cluster: &mut Cluster<'_>, node: usize, writes: Writes) {
    if let Some(pid) = cluster.running(node) {
        cluster.processes[pid].map.outbox.push_back(writes);
        cluster.wake(pid, cluster.now);
    }
}

pub(crate) fn put_ephemeral(cluster: &mut Cluster<'_>, pid: Pid) {
    let process = &mut cluster.processes[pid];
    let (key, now) = (ephemeral_key(process.node), process.clock.read(cluster.now));
    let write = Write::put(key, process.name.clone()).ephemeral();
    process.map.has_ephemeral_entry |= process.endpoint.map_write(now, &write).is_ok();
    cluster.wake(pid, cluster.now);
}

/// Makes the plain write after which the application exits. If the node refuses it, the application goes on.
pub(crate) fn write_last(
    cluster: &mut Cluster<'_>,
    Oracles { map: oracle, lag, .. }: &mut Oracles,
    pid: Pid,
    key: u32,
) -> Verdict {
    if cluster.processes[pid].map.last.is_some()
        || cluster.processes[pid].paused_until > cluster.now
    {
        return Ok(());
    }
    read_watch(cluster, oracle, pid)?;
    let version = oracle.next_version();
    let write = Write::put(history::key(key), history::value(version, 4));
    let process = &mut cluster.processes[pid];
    let now = process.clock.read(cluster.now);
    let dot = process.endpoint.map_machine().next_dot();
    let Ok(id) = securing::write(&mut process.endpoint, now, &write) else { return Ok(()) };

    oracle.check_write(
        cluster,
        pid,
        Writes { key, count: 1, bytes: Some(4), confirmation: None },
        dot,
    )?;
    lag.on_write(oracle);
    let last = LastWrite::new(cluster, pid, version);
    cluster.processes[pid].map.last = Some((id, last));
    cluster.wake(pid, cluster.now);
    Ok(())
}

/// Whether the last write has succeeded, so that the process exits now. After an error, it goes on.
pub(crate) fn has_finished(
    cluster: &mut Cluster<'_>,
    oracle: &MapOracle,
    pid: Pid,
) -> Result<bool, Failure> {
    let process = &mut cluster.processes[pid];
    let result = match process.map.last {
        Some((None, _)) => Some(Ok(())),
        _ => securing::poll(&mut process.endpoint).map(|(_, result)| result),
    };
    let Some(result) = result else { return Ok(false) };
    let (_, last) = process.map.last.take().expect("only the last write waits");
    last.check(cluster, oracle, result.is_ok())?;
    Ok(result.is_ok() && cluster.processes[pid].state == State::Running)
}

pub(crate) fn turn(cluster: &mut Cluster<'_>, oracles: &mut Oracles, pid: Pid) -> Verdict {
    disk::finish_commit(cluster, &mut oracles.map, pid);
    read_watch(cluster, &mut oracles.map, pid)?;
    write(cluster, oracles, pid)?;
    oracles.map.count_holder(cluster, pid, false);
    oracles.map.check_first_synchronization(cluster, pid)?;
    if let Some(commit) = cluster.driver(pid).next_commit() {
        disk::begin_commit(cluster, pid, commit, oracles.map.shown(pid));
    }
    Ok(())
}

fn read_watch(cluster: &mut Cluster<'_>, oracle: &mut MapOracle, pid: Pid) -> Verdict {
    let watch = cluster.processes[pid].map.watch;
    while let Some(output) = cluster.driver(pid).next_of_map(watch) {
        match output {
            MapOutput::Change(change) => {
                cluster.fingerprint.add_event(cluster.now, pid, &change);
                oracle.check_change(cluster, pid, change)?
            }
            MapOutput::Commit(it) => disk::begin_commit(cluster, pid, it, oracle.shown(pid)),
        }
    }
    Ok(())
}

/// Writes until the node refuses.
fn write(cluster: &mut Cluster<'_>, oracles: &mut Oracles, pid: Pid) -> Verdict {
    while cluster.processes[pid].state == State::Running
        && let Some(&writes) = cluster.processes[pid].map.outbox.front()
    {
        let result = try_write(cluster, oracles, pid, writes)?;
        let map = &mut cluster.processes[pid].map;
        let waited = cluster.now - *map.waiting_since.get_or_insert(cluster.now);
        match &result {
            Err(WriteError::Blocked) => {
                cluster.coverage.add(Counter::WriteBlocked, waited.is_zero().into());
                break;
            }
            Err(error) if error.is_transient() && waited < TIMEOUT => break,
            Err(WriteError::Refused(Refusal::Full { .. })) => {
                cluster.coverage.count(Counter::WriteFull)
            }
            Err(WriteError::Store(_)) => cluster.coverage.count(Counter::WriteUnstored),
            _ => {}
        }
        map.waiting_since = None;
        map.outbox[0] = Writes { key: writes.key + 1, count: writes.count - 1, ..writes };
        map.outbox.pop_front_if(|writes| writes.count == 0 || result.is_err());
    }
    Ok(())
}

/// Attempts the first write in `writes`. The outer error is a violated invariant, which ends the
/// run. The inner error means only that the node has refused the write.
fn try_write(
    cluster: &mut Cluster<'_>,
    Oracles { map: oracle, lag, .. }: &mut Oracles,
    pid: Pid,
    writes: Writes,
) -> Result<Result<(), WriteError>, Failure> {
    let Writes { key, bytes, confirmation, .. } = writes;
    let (version, name) = (oracle.next_version(), history::key(key));
    let mut write = match bytes {
        Some(length) => Write::put(&*name, history::value(version, length)),
        None => Write::delete(&*name),
    };
    if confirmation.is_some_and(|it| it.processed) {
        write = write.stored();
    }
    let process = &mut cluster.processes[pid];
    let (now, dot) = (process.clock.read(cluster.now), process.endpoint.map_machine().next_dot());
    let result = match confirmation {
        Some(it) => process.endpoint.map_write_confirmed(now, &write, &requirement(it)).map(Some),
        None => process.endpoint.map_write(now, &write).map(|()| None),
    };
    let Ok(id) = result else { return Ok(result.map(drop)) };

    oracle.check_write(cluster, pid, writes, dot)?;
    lag.on_write(oracle);
    read_watch(cluster, oracle, pid)?;
    oracle.check_own_write(cluster)?;
    if let Some((id, confirmation)) = id.zip(confirmation) {
        oracle.on_confirming(cluster, pid, id, confirmation);
    }
    Ok(Ok(()))
}
