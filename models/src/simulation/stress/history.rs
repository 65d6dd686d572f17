//! The ground truth about the map: every write, and what each replica has shown.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::cluster::map::{Change, Item, WatchId};
use rumormill_core::protocols::map::Dot;

use super::coverage::Counter;
use super::process::Pid;
use super::violation::{Failure, Verdict, ensure};
use super::world::World;

/// Identifies a write, in the order in which they were made. A value begins with it.
pub(super) type Version = usize;

/// The prefix of the keys that are not ephemeral.
pub(super) const PLAIN: &str = "key/";

#[derive(Default)]
pub(super) struct History {
    pub(super) writes: Vec<Written>,
    by_key: BTreeMap<u32, Vec<Version>>,
}

pub(super) struct Written {
    pub(super) by: Pid,
    pub(super) key: u32,
    /// The length of the value; `None` for a delete.
    pub(super) length: Option<usize>,
    /// As its writer has stamped it. The greater one wins.
    pub(super) rank: (u64, Dot),
    pub(super) replaces: Option<Version>,
}

/// What a replica shows, and what it has shown before. A disk keeps both.
#[derive(Clone, Default)]
pub(super) struct Shown {
    pub(super) values: BTreeMap<u32, Version>,
    gone: BTreeSet<Version>,
}

pub(super) fn key(number: u32) -> String {
    format!("{PLAIN}{number}")
}

/// The key and the version of an item.
pub(super) fn identify(item: &Item) -> (u32, Version) {
    let version = item.value().first_chunk().map_or(u32::MAX, |it| u32::from_le_bytes(*it));
    (number(item.key()), version as Version)
}

fn number(key: &str) -> u32 {
    key[PLAIN.len()..].parse().unwrap_or(u32::MAX)
}

impl History {
    pub(super) fn of(&self, key: u32) -> impl Iterator<Item = (Version, &Written)> {
        self.by_key
            .get(&key)
            .into_iter()
            .flatten()
            .map(|version| (*version, &self.writes[*version]))
    }

    pub(super) fn push(&mut self, write: Written) {
        self.by_key.entry(write.key).or_default().push(self.writes.len());
        self.writes.push(write);
    }

    /// Whether a replica that shows this has the write, or a later one. After a delete, whose
    /// tombstone may be purged, it can show any version but the one that the write has replaced.
    pub(super) fn is_covered(&self, version: Version, shown: &Shown) -> bool {
        let Written { key, rank, replaces, .. } = self.writes[version];
        let value = shown.values.get(&key).copied();
        let is_deleted = || self.of(key).any(|(_, it)| it.length.is_none() && it.rank >= rank);
        value.is_some_and(|value| self.writes[value].rank >= rank)
            || is_deleted() && (value.is_none() || value != replaces)
    }
}

impl World<'_> {
    /// Follows the replica of a process through its watch.
    pub(super) fn judge_changes(&mut self, pid: Pid, watch: WatchId) -> Verdict {
        while let Some(change) = self.processes[pid].endpoint.poll_watch(watch) {
            let (key, new) = match change {
                Change::Put(item) => (identify(&item).0, Some(self.judge_item(pid, &item)?)),
                Change::Delete(key) => (number(&key), None),
                _ => continue,
            };
            let process = &mut self.processes[pid];
            let (name, shown) = (&process.name, &mut process.map.shown);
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
            self.coverage.count(Counter::Replicated);
        }
        Ok(())
    }

    fn judge_item(&self, pid: Pid, item: &Item) -> Result<Version, Failure> {
        let ((key, version), value) = (identify(item), item.value());
        let is_it = |it: &Written| {
            it.key == key && it.length.is_some_and(|length| value == self.value(version, length))
        };
        ensure!(
            self.history.writes.get(version).is_some_and(is_it),
            Convergence,
            "{} shows a value of key {key} that was never written",
            self.processes[pid].name
        );
        Ok(version)
    }

    /// A write must outrank all versions of its key that its node has seen.
    pub(super) fn judge_rank(&self, pid: Pid, new: &Written) -> Verdict {
        let process = &self.processes[pid];
        let is_known = |version, (_, dot): (u64, Dot)| {
            new.replaces == Some(version)
                || process.map.shown.gone.contains(&version)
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
}
