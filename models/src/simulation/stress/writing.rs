//! What the application of a process does with the map, and the judgement of its confirmations.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::SocketPeer;
use rumormill_core::cluster::map::{Refusal, WatchId, Write, WriteError, WriteId};
use rumormill_core::cluster::{Endpoint, Outcome};

use super::application::{TIMEOUT, requirement};
use super::audience::Pids;
use super::coverage::Counter;
use super::history::{self, PLAIN, Shown, Version, Written};
use super::ledger::Claim;
use super::process::{Pid, State};
use super::scenario::Writes;
use super::violation::{Failure, Verdict, ensure};
use super::world::World;

/// The map of one process, as its application sees it.
pub(super) struct MapUser {
    watch: WatchId,
    pub(super) shown: Shown,
    /// What it still wants to write, and since when the first write has waited.
    pub(super) outbox: VecDeque<Writes>,
    waiting_since: Option<Duration>,
    pub(super) has_ephemeral_entry: bool,
    /// The writes that it must have when it reports its first synchronisation; `None` after that.
    pub(super) owed: Option<Vec<Version>>,
    /// Whether it has warned that its writes may be lost.
    pub(super) has_warned: bool,
}

/// The confirmed writes without an outcome, by their writers.
pub(super) type Confirmations = BTreeMap<(Pid, WriteId), Confirming>;

pub(super) struct Confirming {
    version: Version,
    claim: Claim,
    /// The processes that have had it; or have stored it, if that is required.
    holders: Pids,
}

impl MapUser {
    pub(super) fn new(endpoint: &mut Endpoint) -> Self {
        Self {
            watch: endpoint.map_watch(PLAIN),
            shown: Shown::default(),
            outbox: VecDeque::new(),
            waiting_since: None,
            has_ephemeral_entry: false,
            owed: None,
            has_warned: false,
        }
    }
}

/// The key of a node's ephemeral entry.
pub(super) fn service(node: usize) -> String {
    format!("service/{node}")
}

impl World<'_> {
    /// The map's share of a turn.
    pub(super) fn use_map(&mut self, pid: Pid) -> Verdict {
        self.finish_commit(pid);
        self.judge_changes(pid, self.processes[pid].map.watch)?;
        self.write(pid)?;
        self.count_holder(pid, false);
        self.judge_first_synchronization(pid)?;
        self.begin_commit(pid);
        Ok(())
    }

    /// Writes until the node refuses.
    fn write(&mut self, pid: Pid) -> Verdict {
        while self.processes[pid].state == State::Running
            && let Some(&writes) = self.processes[pid].map.outbox.front()
        {
            let result = self.try_write(pid, writes)?;
            let map = &mut self.processes[pid].map;
            let waited = self.now - *map.waiting_since.get_or_insert(self.now);
            match &result {
                Err(WriteError::Blocked) => {
                    self.coverage.add(Counter::WriteBlocked, waited.is_zero().into());
                    break;
                }
                Err(error) if error.is_transient() && waited < TIMEOUT => break,
                Err(WriteError::Refused(Refusal::Full { .. })) => {
                    self.coverage.count(Counter::WriteFull)
                }
                Err(WriteError::Store(_)) => self.coverage.count(Counter::WriteUnstored),
                _ => {}
            }
            map.waiting_since = None;
            map.outbox[0] = Writes { key: writes.key + 1, count: writes.count - 1, ..writes };
            map.outbox.pop_front_if(|writes| writes.count == 0 || result.is_err());
        }
        Ok(())
    }

    fn try_write(
        &mut self,
        pid: Pid,
        Writes { key, bytes, confirmation, .. }: Writes,
    ) -> Result<Result<(), WriteError>, Failure> {
        let (version, name) = (self.history.writes.len(), history::key(key));
        let mut write = match bytes {
            Some(length) => Write::put(&*name, self.value(version, length)),
            None => Write::delete(&*name),
        };
        if confirmation.is_some_and(|it| it.processed) {
            write = write.stored();
        }
        let process = &mut self.processes[pid];
        let (now, dot) = (process.clock.read(self.now), process.endpoint.map_machine().next_dot());
        let result = match confirmation {
            Some(it) => {
                process.endpoint.map_write_confirmed(now, &write, &requirement(it)).map(Some)
            }
            None => process.endpoint.map_write(now, &write).map(|()| None),
        };
        let Ok(id) = result else { return Ok(result.map(drop)) };

        // A tombstone that is purged at once has set the floor.
        let replica = process.endpoint.map_machine().replica();
        let stamp = replica.get(name.as_bytes()).map_or(replica.floor(), |entry| entry.stamp());
        let (replaces, watch) = (process.map.shown.values.get(&key).copied(), process.map.watch);
        let written = Written { by: pid, key, length: bytes, rank: (stamp, dot), replaces };
        self.judge_rank(pid, &written)?;
        self.history.push(written);
        self.ledgers[pid].readers = self.audiences.of(pid);
        self.judge_changes(pid, watch)?;
        let process = &self.processes[pid];
        ensure!(
            process.map.shown.values.get(&key) == bytes.and(Some(&version)),
            Precedence,
            "{} does not show its own write {version} of key {key}",
            process.name
        );
        if let Some((id, confirmation)) = id.zip(confirmation) {
            let (claim, holders) = (self.claim(pid, confirmation), Pids::new());
            self.confirming.insert((pid, id), Confirming { version, claim, holders });
            // Some may have nothing to lose.
            for pid in 0..self.processes.len() {
                [false, true].into_iter().for_each(|is_stored| self.count_holder(pid, is_stored));
            }
        }
        Ok(Ok(()))
    }

    /// The value of a write: its version, and noise.
    pub(super) fn value(&self, version: Version, length: usize) -> Bytes {
        let noise = &self.noise[version % 1024..][..length.saturating_sub(4)];
        [&(version as u32).to_le_bytes(), noise].concat().into()
    }

    pub(super) fn register(&mut self, pid: Pid) {
        let process = &mut self.processes[pid];
        let (key, now) = (service(process.node), process.clock.read(self.now));
        let write = Write::put(key, process.name.clone()).ephemeral();
        process.map.has_ephemeral_entry |= process.endpoint.map_write(now, &write).is_ok();
        self.wake(pid, self.now);
    }

    /// Counts a process for the confirmed writes that its replica has, or its disk.
    pub(super) fn count_holder(&mut self, pid: Pid, is_stored: bool) {
        let process = &self.processes[pid];
        let disk =
            self.nodes[process.node].disk.contents().filter(|_| process.state != State::Stopped);
        let Some(shown) = (if is_stored { disk } else { Some(&process.map.shown) }) else { return };
        for Confirming { version, claim, holders } in self.confirming.values_mut() {
            if claim.confirmation.processed == is_stored
                && !process.is_client()
                && self.history.is_covered(*version, shown)
            {
                holders.insert(pid);
            }
        }
    }

    pub(super) fn judge_write_outcome(
        &mut self,
        pid: Pid,
        id: WriteId,
        outcome: &Outcome<SocketPeer>,
    ) -> Verdict {
        let Confirming { version, claim, holders } =
            self.confirming.remove(&(pid, id)).expect("a confirmed write has one outcome");
        self.judge_claim(pid, &format!("write {version}"), (&claim, &holders), outcome)?;
        let counter =
            if claim.confirmation.processed { Counter::WriteStored } else { Counter::WriteMet };
        self.coverage.add(counter, matches!(outcome, Outcome::Met(_)).into());
        Ok(())
    }

    /// After a departure without a warning on a calm network, the members have the writes.
    pub(super) fn judge_flushed_writes(&self, pid: Pid) -> Verdict {
        let process = &self.processes[pid];
        let own = self.history.writes.iter().rposition(|it| it.by == pid);
        let is_owed =
            !process.map.has_warned && self.audiences.is_calm(self.now) && !self.audiences.is_split;
        let Some(version) = own.filter(|_| is_owed) else { return Ok(()) };
        for member in self.members().filter(|it| self.ledgers[pid].readers.contains(it)) {
            let member = &self.processes[member];
            ensure!(
                self.history.is_covered(version, &member.map.shown),
                Flush,
                "{} has left without a warning, but {} lacks write {version}",
                process.name,
                member.name
            );
        }
        Ok(())
    }

    /// The writes that all running members have, if one of them can vouch for that.
    pub(super) fn common_writes(&self) -> Vec<Version> {
        let vouches = |pid| {
            self.audiences.is_established(pid) && self.processes[pid].endpoint.is_map_synchronized()
        };
        let witness = self.members().find(|pid| vouches(*pid) && self.audiences.is_calm(self.now));
        let values =
            witness.into_iter().flat_map(|pid| self.processes[pid].map.shown.values.values());
        let is_common = |version: &Version| {
            self.members()
                .all(|it| self.history.is_covered(*version, &self.processes[it].map.shown))
        };
        values.copied().filter(is_common).collect()
    }

    /// Unless a fault or another start or stop has intervened, a node that is synchronised has them.
    fn judge_first_synchronization(&mut self, pid: Pid) -> Verdict {
        let process = &mut self.processes[pid];
        let Some(owed) = process.map.owed.take_if(|_| process.endpoint.is_map_synchronized())
        else {
            return Ok(());
        };
        let process = &self.processes[pid];
        let is_latest =
            self.last_churn == process.clock.started && self.members().all(|it| it <= pid);
        if self.audiences.is_calm(self.now) && is_latest && !owed.is_empty() {
            let lacking = owed.iter().find(|it| !self.history.is_covered(**it, &process.map.shown));
            ensure!(
                lacking.is_none(),
                Convergence,
                "{} is synchronised without write {}",
                process.name,
                lacking.unwrap_or(&0)
            );
            self.coverage.count(Counter::Synchronized);
        }
        Ok(())
    }
}
