//! The deadlines of calls in progress. The node asks for the earliest one after every input, so that must not take a scan.

use alloc::collections::{BTreeMap, BTreeSet};
use core::time::Duration;

pub(super) struct Deadlines<Id> {
    by_id: BTreeMap<Id, Duration>,
    by_time: BTreeSet<(Duration, Id)>,
}

impl<Id: Copy + Ord> Deadlines<Id> {
    pub(super) fn new() -> Self {
        Self { by_id: BTreeMap::new(), by_time: BTreeSet::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Adds a call that has no deadline yet.
    pub(super) fn insert(&mut self, id: Id, deadline: Duration) {
        self.by_id.insert(id, deadline);
        self.by_time.insert((deadline, id));
    }

    /// Returns whether the call had a deadline.
    pub(super) fn remove(&mut self, id: Id) -> bool {
        self.by_id.remove(&id).is_some_and(|deadline| self.by_time.remove(&(deadline, id)))
    }

    pub(super) fn earliest(&self) -> Option<Duration> {
        self.by_time.first().map(|(deadline, _)| *deadline)
    }

    /// The call with the earliest deadline, if that is at or before `time`. It stays until it is removed.
    pub(super) fn due(&self, time: Duration) -> Option<Id> {
        self.by_time.first().filter(|(deadline, _)| *deadline <= time).map(|(_, id)| *id)
    }
}
