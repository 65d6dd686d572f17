//! Counts dropped messages by topic, in bounded space.

use alloc::collections::BTreeMap;
use core::mem;

use rumormill_contract::subject::Subject;
use serde::{Deserialize, Serialize};

/// The maximum number of per-topic counters. This bounds the stored topic names to about 256 KiB.
pub(super) const TOPICS: usize = 1024;

/// A count for each source `S` and topic.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Tally<S: Ord>(BTreeMap<(S, Option<Subject>), u64>);

impl<S: Ord + Copy> Tally<S> {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.0.len() >= TOPICS
    }

    /// Adds to a counter. Once the tally is full, messages are counted without their topic.
    pub(super) fn add(&mut self, source: S, topic: Option<&Subject>, count: u64) {
        let topic = topic.filter(|_| !self.is_full());
        match self.0.get_mut(&(source, topic.cloned())) {
            Some(sum) => *sum = sum.saturating_add(count),
            None => _ = self.0.insert((source, topic.map(Subject::detached)), count),
        }
    }

    pub(super) fn take(&mut self) -> impl Iterator<Item = (S, Option<Subject>, u64)> + use<S> {
        mem::take(&mut self.0).into_iter().map(|((source, topic), count)| (source, topic, count))
    }
}

impl<S: Ord> Default for Tally<S> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}
