//! The disk of a node: commits that take time or fail, backups, clones and damage.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::cluster::Endpoint;
use rumormill_core::cluster::map::{Commit, Snapshot};

use super::coverage::Counter;
use super::history::{PLAIN, Shown, identify};
use super::process::Pid;
use super::scenario::Replacement;
use super::violation::{Failure, Verdict, ensure};
use super::world::World;
use crate::simulate::below;

#[derive(Default)]
pub(super) struct Disk {
    /// `None` for a node without a data directory.
    image: Option<Image>,
    backup: Image,
    /// The commit in progress, what the replica showed when it began, and when it ends.
    commit: Option<(Commit, Shown, Duration)>,
    pub(super) fails_until: Duration,
    /// What happens to it before the node starts again.
    pub(super) replacement: Option<Replacement>,
}

#[derive(Clone, Default)]
struct Image {
    records: BTreeMap<Vec<u8>, Vec<u8>>,
    shown: Shown,
}

impl Disk {
    /// What a node would show that started from it now.
    pub(super) fn contents(&self) -> Option<&Shown> {
        self.image.as_ref().map(|image| &image.shown)
    }

    pub(super) fn back_up(&mut self) {
        self.backup = self.image.clone().unwrap_or_default();
    }

    pub(super) fn deadline(&self) -> Duration {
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

impl World<'_> {
    pub(super) fn begin_commit(&mut self, pid: Pid) {
        let process = &mut self.processes[pid];
        if let (Some(commit), Some(latency)) = (process.endpoint.poll_commit(), self.scenario.disk)
        {
            self.nodes[process.node].disk.commit =
                Some((commit, process.map.shown.clone(), self.now + latency));
        }
    }

    /// A commit that fails may be on the disk nevertheless.
    pub(super) fn finish_commit(&mut self, pid: Pid) {
        let process = &mut self.processes[pid];
        let disk = &mut self.nodes[process.node].disk;
        let is_due = |(.., end): &mut (_, _, Duration)| *end <= self.now && !process.is_client();
        let Some((commit, shown, _)) = disk.commit.take_if(is_due) else { return };
        let fails = self.now < disk.fails_until;
        if !fails || below(&mut self.source, 4) == 0 {
            disk.apply(&commit, shown);
        }
        let result = if fails { Err(&"no space left" as _) } else { Ok(()) };
        process.endpoint.commit_finished(process.clock.read(self.now), result);
        self.coverage.count(if fails { Counter::CommitFailed } else { Counter::Committed });
        self.count_holder(pid, true);
    }

    /// The process of the node has stopped. Its last commit is whole, or lost.
    pub(super) fn interrupt_commit(&mut self, node: usize) {
        let disk = &mut self.nodes[node].disk;
        if let Some((commit, shown, _)) = disk.commit.take() {
            self.coverage.count(Counter::CommitInterrupted);
            if below(&mut self.source, 2) == 0 {
                disk.apply(&commit, shown);
            }
        }
    }

    /// Reads the disk of a node that starts. An operator removes one that is refused.
    pub(super) fn mount(&mut self, node: usize) -> Result<Option<Snapshot>, Failure> {
        if self.scenario.disk.is_none() {
            return Ok(None);
        }
        let mut image = self.nodes[node].disk.image.take().unwrap_or_default();
        let replacement = self.nodes[node].disk.replacement.take();
        let counter = match replacement {
            None => Counter::DiskKept,
            Some(Replacement::Empty) => {
                image = Image::default();
                Counter::DiskEmptied
            }
            Some(Replacement::Backup) => {
                image = self.nodes[node].disk.backup.clone();
                Counter::DiskRestored
            }
            Some(Replacement::Clone { other }) => {
                image = self.nodes[other].disk.image.clone().unwrap_or(image);
                Counter::DiskCloned
            }
            Some(Replacement::Damaged) => {
                self.damage(node, &mut image);
                if Snapshot::load(&image.records).is_err() {
                    image = Image::default();
                }
                Counter::DiskDamaged
            }
        };
        self.coverage.count(counter);
        let snapshot = Snapshot::load(&image.records);
        self.nodes[node].disk.image = Some(image);
        snapshot.map(Some).map_err(|why| {
            (super::Invariant::Durability, format!("the disk of n{node} is refused: {why}"))
        })
    }

    /// One record returns to its state in the backup, as after a torn write, or is lost.
    fn damage(&mut self, node: usize, image: &mut Image) {
        let index = below(&mut self.source, image.records.len().max(1) as u64) as usize;
        if let Some(key) = image.records.keys().nth(index).cloned() {
            match self.nodes[node].disk.backup.records.get(&key) {
                Some(old) => image.records.insert(key, old.clone()),
                None => image.records.remove(&key),
            };
        }
    }

    /// A node that has started shows what it showed when its last whole commit began.
    pub(super) fn judge_restored(&self, node: usize, endpoint: &Endpoint) -> Verdict {
        let restored = endpoint.map_list(PLAIN, "").map(|item| identify(&item)).collect();
        let is_whole = self.nodes[node].disk.contents().is_none_or(|it| it.values == restored);
        ensure!(is_whole, Durability, "n{node} has not restored what it had stored");
        Ok(())
    }
}
