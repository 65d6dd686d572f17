//! Remembers the other nodes whose writes to the map a replica may lack without knowing it.
//!
//! - Only a *busy* writer, which has recently written a lot, leaves a replica behind.
//! - A restarted founder and its joiners may have formed a second cluster. Their replicas then lack all
//!   earlier writes, so the *latest* writer stands for all writers.

use alloc::collections::{BTreeMap, VecDeque};

use crate::cluster::services::map::writing::polling::is_busy;
use crate::cluster::view::NodeView;
use crate::protocols::map::Entry;

/// The number of busy writers that are remembered.
const RECENT: usize = 8;

#[derive(Default)]
pub(crate) struct RecentWriters {
    /// The bytes that have arrived from each writer in the current period of the map.
    volumes: BTreeMap<u128, u64>,
    /// The ids of the busy writers, the latest first.
    busy: VecDeque<u128>,
    /// The writer of the entry that has arrived last.
    latest: Option<u128>,
}

impl RecentWriters {
    pub(crate) fn on_entry(&mut self, view: &NodeView, entry: &Entry) {
        let writer = entry.dot().writer;
        self.latest = Some(writer);
        if self.busy.front() == Some(&writer) {
            return;
        }
        let volume = self.volumes.entry(writer).or_default();
        *volume += entry.size();
        if is_busy(view, *volume) {
            self.busy.retain(|it| *it != writer);
            self.busy.push_front(writer);
            self.busy.truncate(RECENT);
        }
    }

    pub(crate) fn on_period(&mut self) {
        self.volumes.clear();
    }

    /// The ids of these writers. An id may occur twice.
    pub(crate) fn ids(&self) -> impl Iterator<Item = u128> {
        self.busy.iter().copied().chain(self.latest)
    }
}
