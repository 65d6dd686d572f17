//! The simulated disk on which a node stores its map. A commit takes time and can fail. Between two
//! starts, the disk can be emptied, restored from a backup, cloned or damaged.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::cluster::map::{Commit, Snapshot};
use rumormill_engine::simulate::below;

use super::cluster::Cluster;
use super::process::Pid;
use crate::stress::Invariant;
use crate::stress::coverage::Counter;
use crate::stress::oracles::history::Shown;
use crate::stress::oracles::map::MapOracle;
use crate::stress::scenario::Replacement;
use crate::stress::violation::Failure;

#[derive(Default)]
pub(crate) struct Disk {
    /// `None` for a node without a data directory.
    image: Option<Image>,
    backup: Image,
    /// The commit in progress, the map contents that it stores, and the time at which it ends.
    commit: Option<(Commit, Shown, Duration)>,
    pub(crate) fails_until: Duration,
    /// What happens to the disk before the node starts again.
    pub(crate) replacement: Option<Replacement>,
}

/// The contents of a disk: the raw records, and the map contents that they encode.
#[derive(Clone, Default)]
struct Image {
    records: BTreeMap<Vec<u8>, Vec<u8>>,
    shown: Shown,
}

impl Disk {
    /// The map contents that a node would restore from this disk now; `None` without a data
    /// directory.
    pub(crate) fn contents(&self) -> Option<&Shown> {
        self.image.as_ref().map(|image| &image.shown)
    }

    pub(crate) fn back_up(&mut self) {
        self.backup = self.image.clone().unwrap_or_default();
    }

    pub(crate) fn deadline(&self) -> Duration {
        self.commit.as_ref().map_or(Duration::MAX, |(.., end)| *end)
    }

    fn apply(&mut self, commit: &Commit, shown: Shown) {
        let image = self.image.get_or_insert_default();
        if commit.replaces_all() {
            image.records.clear();
        }
        for (key, value) in commit.records() {
            match value {
                Some(value) => image.records.insert(key.into(), value.into()),
                None => image.records.remove(key),
            };
        }
        image.shown = shown;
    }
}

/// Begins a commit that a process has asked for. `shown` is the contents of its map at that time.
pub(super) fn begin_commit(cluster: &mut Cluster<'_>, pid: Pid, commit: Commit, shown: &Shown) {
    let end = cluster.now + cluster.scenario.disk.expect("only a node with a disk commits");
    let node = cluster.processes[pid].node;
    cluster.nodes[node].disk.commit = Some((commit, shown.clone(), end));
}

/// Finishes the commit of a process if its time is up. A commit that is reported as failed may
/// still have reached the disk.
pub(super) fn finish_commit(cluster: &mut Cluster<'_>, oracle: &mut MapOracle, pid: Pid) {
    let process = &mut cluster.processes[pid];
    let disk = &mut cluster.nodes[process.node].disk;
    let is_due = |(.., end): &mut (_, _, Duration)| *end <= cluster.now && !process.is_client();
    let Some((commit, shown, _)) = disk.commit.take_if(is_due) else { return };
    let fails = cluster.now < disk.fails_until;
    if !fails || below(&mut cluster.source, 4) == 0 {
        disk.apply(&commit, shown);
    }
    let result = if fails { Err(&"no space left" as _) } else { Ok(()) };
    process.endpoint.commit_finished(process.clock.read(cluster.now), result);
    cluster.coverage.count(if fails { Counter::CommitFailed } else { Counter::Committed });
    oracle.count_holder(cluster, pid, true);
}

/// Ends the commit of a node whose process has stopped. The commit is applied completely or not at all.
pub(super) fn interrupt_commit(cluster: &mut Cluster<'_>, node: usize) {
    let disk = &mut cluster.nodes[node].disk;
    if let Some((commit, shown, _)) = disk.commit.take() {
        cluster.coverage.count(Counter::CommitInterrupted);
        if below(&mut cluster.source, 2) == 0 {
            disk.apply(&commit, shown);
        }
    }
}

/// Reads the disk of a starting node. If the node refuses a damaged disk, the simulation empties
/// the disk, as an operator would.
pub(super) fn mount(cluster: &mut Cluster<'_>, node: usize) -> Result<Option<Snapshot>, Failure> {
    if cluster.scenario.disk.is_none() {
        return Ok(None);
    }
    let mut image = cluster.nodes[node].disk.image.take().unwrap_or_default();
    let replacement = cluster.nodes[node].disk.replacement.take();
    let counter = match replacement {
        None => Counter::DiskKept,
        Some(Replacement::Empty) => {
            image = Image::default();
            Counter::DiskEmptied
        }
        Some(Replacement::Backup) => {
            image = cluster.nodes[node].disk.backup.clone();
            Counter::DiskRestored
        }
        Some(Replacement::Clone { other }) => {
            image = cluster.nodes[other].disk.image.clone().unwrap_or(image);
            Counter::DiskCloned
        }
        Some(Replacement::Damaged) => {
            damage(cluster, node, &mut image);
            if Snapshot::load(&image.records).is_err() {
                image = Image::default();
            }
            Counter::DiskDamaged
        }
    };
    cluster.coverage.count(counter);
    let snapshot = Snapshot::load(&image.records);
    cluster.nodes[node].disk.image = Some(image);
    snapshot.map(Some).map_err(|why| {
        (
            Invariant::Durability,
            format!("the disk of {} is refused: {why}", cluster.scenario.name(node)),
        )
    })
}

/// Reverts one record to its state in the backup, as a torn write would. A record that the backup
/// lacks is lost.
fn damage(cluster: &mut Cluster<'_>, node: usize, image: &mut Image) {
    let index = below(&mut cluster.source, image.records.len().max(1) as u64) as usize;
    if let Some(key) = image.records.keys().nth(index).cloned() {
        match cluster.nodes[node].disk.backup.records.get(&key) {
            Some(old) => image.records.insert(key, old.clone()),
            None => image.records.remove(&key),
        };
    }
}
