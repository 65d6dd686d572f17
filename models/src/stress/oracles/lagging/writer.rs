//! The writes of one process, and when each member came to have them.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use crate::stress::oracles::history::Version;
use crate::stress::sim::process::Pid;

/// A writer numbers its writes from zero. A member's *count* is the number of the first write that it lacks.
pub(super) struct Writer {
    /// The writer's id in the map.
    pub(super) id: u128,
    /// The writes, by their numbers. Ephemeral entries are missing.
    writes: BTreeMap<u64, Version>,
    /// For each member, the number of the next write when the writer last came to list that member as live.
    listed_since: BTreeMap<Pid, u64>,
    /// For each member, its counts with the times at which it reached them.
    progress: BTreeMap<Pid, Vec<(Duration, u64)>>,
}

impl Writer {
    pub(super) fn new(id: u128) -> Self {
        Self {
            id,
            writes: BTreeMap::new(),
            listed_since: BTreeMap::new(),
            progress: BTreeMap::new(),
        }
    }

    pub(super) fn on_write(&mut self, number: u64, version: Version) {
        self.writes.insert(number, version);
    }

    pub(super) fn on_listed(&mut self, member: Pid, next_write: u64) {
        self.listed_since.insert(member, next_write);
    }

    pub(super) fn on_count(&mut self, member: Pid, now: Duration, count: u64) {
        let progress = self.progress.entry(member).or_default();
        if progress.last().is_none_or(|(_, earlier)| *earlier < count) {
            progress.push((now, count));
        }
    }

    pub(super) fn has_written_from(&self, number: u64) -> bool {
        self.writes.range(number..).next().is_some()
    }

    /// The writes with these numbers. There are none if the range ends before it begins.
    pub(super) fn writes(&self, numbers: Range<u64>) -> impl Iterator<Item = Version> {
        self.writes
            .range(numbers.start..numbers.end.max(numbers.start))
            .map(|(_, version)| *version)
    }

    /// The first write that was sent to the member in its present state. The writer has sent the earlier ones to an
    /// earlier state of the member, or not at all.
    pub(super) fn first_sent_to(&self, member: Pid) -> u64 {
        self.listed_since.get(&member).copied().unwrap_or(0)
    }

    /// The members whose counts are known.
    pub(super) fn readers(&self) -> impl Iterator<Item = Pid> {
        self.progress.keys().copied()
    }

    pub(super) fn count_at(&self, member: Pid, time: Duration) -> Option<u64> {
        let progress = self.progress.get(&member)?;
        let (_, count) = progress[..progress.partition_point(|(at, _)| *at <= time)].last()?;
        Some(*count)
    }
}
