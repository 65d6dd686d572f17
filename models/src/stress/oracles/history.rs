//! The stress test's record of every write to the replicated map, against which replicas are
//! checked. This module also defines the format of the test's keys and values.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rumormill_core::cluster::map::Item;
use rumormill_protocols::protocols::map::Dot;

use crate::stress::sim::process::Pid;
use crate::stress::sim::workload::NOISE;

/// The index of a write among all writes of a run. Each value begins with its version.
pub(crate) type Version = usize;

/// The prefix of ordinary keys. Ephemeral entries, which expire once their writer is gone, have
/// another prefix.
pub(crate) const PLAIN: &str = "key/";

#[derive(Default)]
pub(super) struct History {
    /// All writes, indexed by version.
    pub(super) writes: Vec<Written>,
    by_key: BTreeMap<u32, Vec<Version>>,
}

/// One put or delete.
pub(super) struct Written {
    pub(super) by: Pid,
    pub(super) key: u32,
    /// The length of the value; `None` for a delete.
    pub(super) length: Option<usize>,
    /// The timestamp and the write id that the writer assigned. The greater rank wins.
    pub(super) rank: (u64, Dot),
    /// The version that the writer's replica had for this key just before the write.
    pub(super) replaces: Option<Version>,
}

/// The versions that a replica shows to its application, and those that it showed earlier.
#[derive(Clone, Default)]
pub(crate) struct Shown {
    /// The current version of each key.
    pub(super) values: BTreeMap<u32, Version>,
    /// The versions that were replaced or deleted, and must not return.
    pub(super) gone: BTreeSet<Version>,
}

pub(crate) fn key(number: u32) -> String {
    format!("{PLAIN}{number}")
}

/// The key of a node's ephemeral entry.
pub(crate) fn ephemeral_key(node: usize) -> String {
    format!("service/{node}")
}

/// The value of a write: its version, followed by random filler bytes.
pub(crate) fn value(version: Version, length: usize) -> Bytes {
    let noise = &NOISE[version % 1024..][..length.saturating_sub(4)];
    [&(version as u32).to_le_bytes(), noise].concat().into()
}

/// The key and the version of an item.
pub(crate) fn identify(item: &Item) -> (u32, Version) {
    let version = item.value().first_chunk().map_or(u32::MAX, |it| u32::from_le_bytes(*it));
    (number(item.key()), version as Version)
}

pub(super) fn number(key: &str) -> u32 {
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

    /// Whether a replica with the contents `shown` has this write, or a later write of the same
    /// key.
    ///
    /// Deletes need a weaker test, because a replica may have purged their tombstones. Suppose that
    /// this write or a later write deleted the key. The replica then passes unless it still shows
    /// the version that this write replaced.
    pub(super) fn is_covered(&self, version: Version, shown: &Shown) -> bool {
        let Written { key, rank, replaces, .. } = self.writes[version];
        let value = shown.values.get(&key).copied();
        let is_deleted = || self.of(key).any(|(_, it)| it.length.is_none() && it.rank >= rank);
        value.is_some_and(|value| self.writes[value].rank >= rank)
            || is_deleted() && (value.is_none() || value != replaces)
    }
}
