//! Remembers which other nodes have recently written a lot to the map. Only such a *busy* writer
//! leaves a replica behind.

use alloc::collections::{BTreeMap, VecDeque};

use crate::cluster::services::map::writing::polling::is_busy;
use crate::cluster::view::NodeView;
use crate::protocols::map::Entry;

/// The number of busy writers that are remembered.
const RECENT: usize = 8;

#[derive(Default)]
pub(crate) struct BusyWriters {
    /// The bytes that have arrived from each writer in the current period of the map.
    volumes: BTreeMap<u128, u64>,
    /// The ids of the busy writers, the latest first.
    recent: VecDeque<u128>,
}

impl BusyWriters {
    pub(crate) fn on_entry(&mut self, view: &NodeView, entry: &Entry) {
        let writer = entry.dot().writer;
        if self.recent.front() == Some(&writer) {
            return;
        }
        let volume = self.volumes.entry(writer).or_default();
        *volume += entry.size();
        if is_busy(view, *volume) {
            self.recent.retain(|it| *it != writer);
            self.recent.push_front(writer);
            self.recent.truncate(RECENT);
        }
    }

    pub(crate) fn on_period(&mut self) {
        self.volumes.clear();
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = u128> {
        self.recent.iter().copied()
    }
}
