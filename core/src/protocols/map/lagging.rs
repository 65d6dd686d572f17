//! Tracks whether a replica is *complete*: synchronised, not full, and not lagging.
//!
//! A writer does not wait for a slow minority. Instead it tells the members which of its writes are
//! *due*, meaning that they should have arrived. A replica that lacks a due write is *lagging*. Its
//! digests then claim to be unsynchronised, so no new node takes a copy of it for the whole map.
//!
//! ```text
//! function Expect(writer, due, written)
//!   the replica lags behind this writer if and only if it lacks one of the first `due` writes
//! the lag also ends when
//!   the replica has all `written` writes, or
//!   the writer has gone, and the replica has since caught up with a complete one
//! ```
//!
//! The last rule is needed because a crashed writer may have had the only copy of a due write.

use alloc::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::protocols::map::Map;
use crate::{Neighborhood, Peer};

/// A writer's announcement of its progress.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Watermark {
    /// The writer id.
    pub writer: u128,
    /// The number of writes that should have arrived.
    pub due: u64,
    /// The number of writes that the writer has made.
    pub written: u64,
}

/// The first two variants serialise like the `bool` that traces of earlier releases have here.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) enum Completeness<P: Peer> {
    Unsynchronized,
    Synchronized,
    /// The replica lags behind at least one writer.
    Lagging {
        is_synchronized: bool,
        lags: BTreeMap<P, Lag>,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Lag {
    watermark: Watermark,
    /// Whether the writer had gone when the latest comparison began.
    is_orphaned: bool,
}

impl<P: Peer> Completeness<P> {
    pub(super) fn is_synchronized(&self) -> bool {
        matches!(self, Self::Synchronized | Self::Lagging { is_synchronized: true, .. })
    }

    /// Notes which writers have gone. Call this before a comparison begins.
    pub(super) fn find_orphans(&mut self, members: &Neighborhood<P>) {
        if let Self::Lagging { lags, .. } = self {
            lags.iter_mut().for_each(|(writer, lag)| lag.is_orphaned = !members.contains(writer));
        }
    }

    /// Records that the replica has caught up with a complete one.
    pub(super) fn synchronize(&mut self) {
        match self {
            Self::Lagging { is_synchronized, .. } => *is_synchronized = true,
            _ => *self = Self::Synchronized,
        }
        self.end_lags(|lag| lag.is_orphaned);
    }

    fn begin_lag(&mut self, writer: P, watermark: Watermark) {
        let lag = Lag { watermark, is_orphaned: false };
        let Self::Lagging { lags, .. } = self else {
            let is_synchronized = self.is_synchronized();
            *self = Self::Lagging { is_synchronized, lags: BTreeMap::from([(writer, lag)]) };
            return;
        };
        if lags.get(&writer).is_none_or(|known| known.watermark.due <= watermark.due) {
            lags.insert(writer, lag);
        }
    }

    fn end_lags(&mut self, has_ended: impl Fn(&Lag) -> bool) {
        let Self::Lagging { is_synchronized, lags } = self else { return };
        lags.retain(|_, lag| !has_ended(lag));
        if lags.is_empty() {
            *self = if *is_synchronized { Self::Synchronized } else { Self::Unsynchronized };
        }
    }
}

impl<P: Peer> Map<P> {
    /// Whether a writer has left this replica behind, and the replica has not caught up yet.
    #[must_use]
    pub fn is_lagging(&self) -> bool {
        matches!(self.completeness, Completeness::Lagging { .. })
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.is_synchronized() && !self.is_full && !self.is_lagging()
    }

    pub(super) fn expect(&mut self, writer: P, new: Watermark) {
        if self.replica.seen().prefix(new.writer) < new.due {
            self.completeness.begin_lag(writer, new);
        } else {
            // Announcements can overtake each other, and an older one proves nothing.
            let is_met = |old: Watermark| old.writer == new.writer && old.due <= new.due;
            self.completeness.end_lags(|lag| is_met(lag.watermark));
        }
    }

    /// Ends the lag behind each writer whose writes have all arrived.
    pub(super) fn review_lags(&mut self) {
        let seen = self.replica.seen();
        self.completeness
            .end_lags(|lag| seen.prefix(lag.watermark.writer) >= lag.watermark.written);
    }
}
