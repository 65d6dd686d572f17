//! An oracle (a checker in the stress test) for the replicated map. It records every write in a
//! history. Against this history it checks how each replica changes, and what it restores after a
//! restart. It also checks *confirmations*, which tell a writer that enough members have its write.
//!
//! The oracle follows a replica through its *watch*, the stream of changes that the application
//! receives. A *version* is the index of a write in the history. A write's *rank* is its timestamp
//! and id; of two writes to one key, the higher rank wins.

use std::collections::BTreeMap;

use rumormill_contract::SocketPeer;
use rumormill_core::cluster::Outcome;
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::map::{Change, Item, WriteId};
use rumormill_protocols::protocols::map::Dot;

use super::confirmation::Claim;
use super::history::{self, History, PLAIN, Shown, Version, Written, identify};
use crate::stress::coverage::Counter;
use crate::stress::scenario::{Confirmation, Writes};
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Pids, Process, State};
use crate::stress::violation::{Failure, Verdict, ensure};

/// A confirmation covers all earlier writes of its node. The oracle checks this many of them.
const EARLIER_WRITES: usize = 64;

#[derive(Default)]
pub(crate) struct MapOracle {
    history: History,
    /// The replica of each process, indexed by `Pid`.
    replicas: Vec<Replica>,
    /// The writes that still wait for their confirmation, by writer.
    confirming: BTreeMap<(Pid, WriteId), Confirming>,
}

#[derive(Default)]
struct Replica {
    /// The replica's contents as its watch has shown them, and the versions that it has dropped.
    shown: Shown,
    /// The writes that the replica must have at its first synchronization; `None` afterwards.
    owed: Option<Vec<Version>>,
    /// The members that must have the process's last write when it leaves.
    readers: Pids,
    /// Whether the process has warned that its writes may be lost.
    has_warned: bool,
}

struct Confirming {
    version: Version,
    claim: Claim,
    /// The processes that have received the write. If the confirmation requires storage, only the
    /// processes that have it on disk.
    holders: Pids,
}

impl MapOracle {
    pub(super) fn on_spawn(&mut self) {
        self.replicas.push(Replica::default());
    }

    pub(crate) fn on_warning(&mut self, pid: Pid) {
        self.replicas[pid].has_warned = true;
    }

    pub(crate) fn on_stop(&mut self, pid: Pid) {
        self.confirming.retain(|(writer, _), _| *writer != pid);
    }

    pub(crate) fn shown(&self, pid: Pid) -> &Shown {
        &self.replicas[pid].shown
    }

    /// Whether a process has this write, or a later one of the same key.
    pub(crate) fn has(&self, pid: Pid, version: Version) -> bool {
        self.history.is_covered(version, self.shown(pid))
    }

    /// The values that one of these processes shows, and that all of them [have](Self::has).
    pub(super) fn writes_of_all(&self, pids: &Pids) -> Vec<Version> {
        let values = pids.iter().take(1).flat_map(|pid| self.shown(*pid).values.values().copied());
        values.filter(|version| pids.iter().all(|pid| self.has(*pid, *version))).collect()
    }

    pub(super) fn write(&self, version: Version) -> &Written {
        &self.history.writes[version]
    }

    /// Whether a process has unmade writes, or waits for an outcome.
    pub(crate) fn is_writing(&self, cluster: &Cluster<'_>, pid: Pid) -> bool {
        !cluster.processes[pid].map.outbox.is_empty()
            || self.confirming.keys().any(|(writer, _)| *writer == pid)
    }

    pub(crate) fn next_version(&self) -> Version {
        self.history.writes.len()
    }

    /// Checks that a starting member restores exactly the map contents of the last commit on its
    /// disk.
    pub(crate) fn check_restored(&mut self, cluster: &Cluster<'_>, pid: Pid) -> Verdict {
        let Process { node, ref endpoint, .. } = cluster.processes[pid];
        let restored = endpoint.map_list(PLAIN, "").map(|item| identify(&item)).collect();
        let is_whole = cluster.nodes[node].disk.contents().is_none_or(|it| it.values == restored);
        ensure!(
            is_whole,
            Durability,
            "{} has not restored what it had stored",
            cluster.scenario.name(node)
        );
        self.replicas[pid].shown = cluster.nodes[node].disk.contents().cloned().unwrap_or_default();
        self.replicas[pid].owed = Some(self.common_writes(cluster));
        Ok(())
    }

    /// Checks a change that the watch of a process yields.
    pub(crate) fn check_change(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        change: Change,
    ) -> Verdict {
        let (key, new) = match change {
            Change::Put(item) => (identify(&item).0, Some(self.check_item(cluster, pid, &item)?)),
            Change::Delete(key) => (history::number(&key), None),
            _ => return Ok(()),
        };
        let name = &cluster.processes[pid].name;
        let shown = &mut self.replicas[pid].shown;
        let old = match new {
            Some(new) => shown.values.insert(key, new),
            None => shown.values.remove(&key),
        };
        if let Some(new) = new {
            ensure!(
                !shown.gone.contains(&new),
                Deletion,
                "{name} shows write {new} of key {key} again"
            );
        }
        if let Some(old) = old.filter(|old| new != Some(*old)) {
            shown.gone.insert(old);
            ensure!(
                self.history.is_covered(old, shown),
                Precedence,
                "{name} drops write {old} of key {key}, although no later write has arrived"
            );
        }
        cluster.coverage.count(Counter::Replicated);
        Ok(())
    }

    fn check_item(&self, cluster: &Cluster<'_>, pid: Pid, item: &Item) -> Result<Version, Failure> {
        let ((key, version), value) = (identify(item), item.value());
        let is_source = |it: &Written| {
            it.key == key
                && it.length.is_some_and(|length| value == history::value(version, length))
        };
        ensure!(
            self.history.writes.get(version).is_some_and(is_source),
            Convergence,
            "{} shows a value of key {key} that was never written",
            cluster.processes[pid].name
        );
        Ok(version)
    }

    /// Records a write that a node has accepted under the id `dot`. Checks that the write outranks
    /// all versions of its key that the node has seen.
    pub(crate) fn check_write(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        Writes { key, bytes, .. }: Writes,
        dot: Dot,
    ) -> Verdict {
        let process = &cluster.processes[pid];
        let replica = process.endpoint.map_machine().replica();
        // A delete leaves a tombstone with its timestamp, but the replica may have purged that
        // tombstone already. In that case, `replica.floor()` gives the timestamp.
        let stamp = replica
            .get(history::key(key).as_bytes())
            .map_or(replica.floor(), |entry| entry.stamp());
        let replaces = self.replicas[pid].shown.values.get(&key).copied();
        let written = Written { by: pid, key, length: bytes, rank: (stamp, dot), replaces };
        self.check_rank(cluster, pid, &written)?;
        self.history.push(written);
        self.replicas[pid].readers = cluster.audiences.of(pid);
        Ok(())
    }

    fn check_rank(&self, cluster: &Cluster<'_>, pid: Pid, new: &Written) -> Verdict {
        let process = &cluster.processes[pid];
        let is_known = |version, (_, dot): (u64, Dot)| {
            new.replaces == Some(version)
                || self.replicas[pid].shown.gone.contains(&version)
                || process.endpoint.map_machine().replica().seen().contains(dot)
        };
        let mut earlier =
            self.history.of(new.key).filter(|(version, it)| is_known(*version, it.rank));
        if let Some((version, _)) = earlier.find(|(_, it)| it.rank >= new.rank) {
            let (name, key) = (&process.name, new.key);
            ensure!(
                false,
                Precedence,
                "{name} has seen write {version} of key {key}, but its next one ranks lower"
            );
        }
        Ok(())
    }

    /// Checks that the latest write is visible at its own node.
    pub(crate) fn check_own_write(&self, cluster: &Cluster<'_>) -> Verdict {
        let version = self.history.writes.len() - 1;
        let Written { by: pid, key, length, .. } = self.history.writes[version];
        let process = &cluster.processes[pid];
        ensure!(
            self.replicas[pid].shown.values.get(&key) == length.and(Some(&version)),
            Precedence,
            "{} does not show its own write {version} of key {key}",
            process.name
        );
        Ok(())
    }

    /// Records that the latest write, made by `pid`, awaits a confirmation.
    pub(crate) fn on_confirming(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        id: WriteId,
        confirmation: Confirmation,
    ) {
        let version = self.history.writes.len() - 1;
        let (claim, holders) = (Claim::new(cluster, pid, confirmation), Pids::new());
        self.confirming.insert((pid, id), Confirming { version, claim, holders });
        // A replica may count as a holder before the write reaches it. For example, it may have a
        // later write of the same key. For a delete, it is enough that the replica lacks the key.
        for pid in 0..cluster.processes.len() {
            [false, true]
                .into_iter()
                .for_each(|is_stored| self.count_holder(cluster, pid, is_stored));
        }
    }

    /// Updates the `holders` of the pending writes for one process. The process holds a write if it
    /// has that write, or a later one of the same key. With `is_stored`, this looks at the
    /// process's disk instead of its memory.
    pub(crate) fn count_holder(&mut self, cluster: &Cluster<'_>, pid: Pid, is_stored: bool) {
        let process = &cluster.processes[pid];
        let disk =
            cluster.nodes[process.node].disk.contents().filter(|_| process.state != State::Stopped);
        let Some(shown) = (if is_stored { disk } else { Some(&self.replicas[pid].shown) }) else {
            return;
        };
        for Confirming { version, claim, holders } in self.confirming.values_mut() {
            if claim.confirmation.processed == is_stored
                && !process.is_client()
                && self.history.is_covered(*version, shown)
            {
                holders.insert(pid);
            }
        }
    }

    pub(crate) fn check_write_outcome(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        id: WriteId,
        outcome: &Outcome<SocketPeer>,
    ) -> Verdict {
        let Confirming { version, claim, mut holders } =
            self.confirming.remove(&(pid, id)).expect("a confirmed write has one outcome");
        claim.check(cluster, pid, &format!("write {version}"), &holders, outcome)?;
        let own = (0..version).rev().filter(|it| self.history.writes[*it].by == pid);
        let earlier = Vec::from_iter(own.take(EARLIER_WRITES));
        holders.retain(|holder| earlier.iter().all(|it| self.has(*holder, *it)));
        claim.check(cluster, pid, &format!("the writes before {version}"), &holders, outcome)?;
        let counter =
            if claim.confirmation.processed { Counter::WriteStored } else { Counter::WriteMet };
        cluster.coverage.add(counter, matches!(outcome, Outcome::Met(_)).into());
        Ok(())
    }

    /// Checks that a process has passed on its last write to the members before leaving. The check
    /// is skipped after a recent fault, or if the process warned that writes may be lost.
    pub(crate) fn check_flushed_writes(&self, cluster: &Cluster<'_>, pid: Pid) -> Verdict {
        let process = &cluster.processes[pid];
        let own = self.history.writes.iter().rposition(|it| it.by == pid);
        let is_owed = !self.replicas[pid].has_warned
            && cluster.audiences.is_calm(cluster.now)
            && !cluster.audiences.is_split;
        let Some(version) = own.filter(|_| is_owed) else { return Ok(()) };
        for member in cluster.members().filter(|it| self.replicas[pid].readers.contains(it)) {
            ensure!(
                self.history.is_covered(version, self.shown(member)),
                Flush,
                "{} has left without a warning, but {} lacks write {version}",
                process.name,
                cluster.processes[member].name
            );
        }
        Ok(())
    }

    /// The writes that all running members have. Returns an empty list after a recent fault. The
    /// list is also empty if no member has both finished joining and synchronized its replica.
    fn common_writes(&self, cluster: &Cluster<'_>) -> Vec<Version> {
        let vouches = |pid| {
            cluster.audiences.is_established(pid)
                && cluster.processes[pid].endpoint.is_map_synchronized()
        };
        let witness =
            cluster.members().find(|pid| vouches(*pid) && cluster.audiences.is_calm(cluster.now));
        let values = witness.into_iter().flat_map(|pid| self.replicas[pid].shown.values.values());
        let is_common = |version: &Version| {
            cluster.members().all(|it| self.history.is_covered(*version, &self.replicas[it].shown))
        };
        values.copied().filter(is_common).collect()
    }

    /// Checks a replica when it first reports being synchronized. When the replica started, the
    /// writes common to all members were recorded in `owed`. The replica must have them now.
    ///
    /// The check is skipped after a recent fault, or if another member has started or stopped
    /// meanwhile.
    pub(crate) fn check_first_synchronization(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
    ) -> Verdict {
        let process = &cluster.processes[pid];
        let Some(owed) =
            self.replicas[pid].owed.take_if(|_| process.endpoint.is_map_synchronized())
        else {
            return Ok(());
        };
        let is_latest =
            cluster.last_churn == process.clock.started && cluster.members().all(|it| it <= pid);
        if cluster.audiences.is_calm(cluster.now) && is_latest && !owed.is_empty() {
            let lacking =
                owed.iter().find(|it| !self.history.is_covered(**it, &self.replicas[pid].shown));
            ensure!(
                lacking.is_none(),
                Convergence,
                "{} is synchronized without write {}",
                process.name,
                lacking.unwrap_or(&0)
            );
            cluster.coverage.count(Counter::Synchronized);
        }
        Ok(())
    }
}
