//! Chooses the writers about which a leaving node [surveys](super::survey) the members. A replica can
//! lack writes without knowing it, but a survey cannot ask about every writer that has ever run.
//!
//! | writers | why a replica may lack their writes |
//! |---|---|
//! | the busy ones | Only a busy writer leaves a replica behind on purpose. |
//! | the latest ones | A writer may have crashed before it reached all members. |
//! | the first one | A restarted founder and its joiners may have formed a second cluster. Their replicas lack all earlier writes, but may have the latest ones. |

use alloc::collections::{BTreeSet, VecDeque};

use rumormill_contract::Peer;
use serde::{Deserialize, Serialize};

use crate::protocols::currency::Currency;

/// The number of busy writers that are remembered.
const BUSY: usize = 8;

/// Each list begins with its newest writer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Writers {
    busy: VecDeque<u128>,
    latest: VecDeque<u128>,
    first: Option<u128>,
}

impl Writers {
    pub(super) fn on_arrived(&mut self, writer: u128, capacity: u8) {
        self.first.get_or_insert(writer);
        move_to_front(&mut self.latest, writer, capacity.into());
    }

    pub(super) fn on_busy(&mut self, writer: u128) {
        move_to_front(&mut self.busy, writer, BUSY);
    }
}

fn move_to_front(writers: &mut VecDeque<u128>, writer: u128, capacity: usize) {
    writers.retain(|it| *it != writer);
    writers.push_front(writer);
    writers.truncate(capacity);
}

impl<P: Peer> Currency<P> {
    /// Whether this is one of the latest writers. The caller need not report its entries.
    #[must_use]
    pub fn is_recent_writer(&self, writer: u128) -> bool {
        self.writers.latest.contains(&writer)
    }

    /// The other writers that a survey would ask about. The caller must observe their counts before
    /// the node leaves, and the count of the node's own writes.
    #[must_use]
    pub fn surveyed_writers(&self) -> BTreeSet<u128> {
        let Writers { busy, latest, first } = &self.writers;
        busy.iter().chain(latest).chain(first).copied().collect()
    }
}
