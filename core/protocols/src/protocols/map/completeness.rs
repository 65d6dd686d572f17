//! Tracks whether a replica is *complete*: synchronized, not full, and without a *mark*.
//!
//! The caller marks a replica that may lack writes, which a node learns from the
//! `currency` protocol. The digests of an incomplete replica claim to be unsynchronized, so no new node
//! takes a copy of that replica for the whole map.

use rumormill_contract::Peer;
use serde::{Deserialize, Serialize};

use crate::protocols::map::Map;

/// Why a replica may lack writes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Mark {
    /// Writes that should have arrived are missing.
    Lagging,
    /// The node has not caught up since a partition or a pause.
    Returning,
}

/// The first two variants serialise like the `bool` that stored traces of the suites have here.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Completeness {
    Unsynchronized,
    Synchronized,
    Marked { is_synchronized: bool, mark: Mark },
}

impl Completeness {
    fn new(is_synchronized: bool, mark: Option<Mark>) -> Self {
        match mark {
            Some(mark) => Self::Marked { is_synchronized, mark },
            None if is_synchronized => Self::Synchronized,
            None => Self::Unsynchronized,
        }
    }
}

impl<P: Peer> Map<P> {
    /// Whether the replica is synchronized. It becomes so by catching up with a synchronized
    /// replica, or when the caller [declares](super::Request::Synchronized) it synchronized.
    #[must_use]
    pub fn is_synchronized(&self) -> bool {
        use Completeness::{Marked, Synchronized};
        matches!(self.completeness, Synchronized | Marked { is_synchronized: true, .. })
    }

    /// Whether the replica lacks writes that should have arrived, and has not caught up yet.
    #[must_use]
    pub fn is_lagging(&self) -> bool {
        self.mark() == Some(Mark::Lagging)
    }

    /// Why the replica is marked as incomplete, if it is.
    pub fn mark(&self) -> Option<Mark> {
        match self.completeness {
            Completeness::Marked { mark, .. } => Some(mark),
            Completeness::Unsynchronized | Completeness::Synchronized => None,
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.is_synchronized() && !self.is_full && self.mark().is_none()
    }

    pub(super) fn synchronize(&mut self) {
        self.completeness = Completeness::new(true, self.mark());
    }

    pub(super) fn set_mark(&mut self, mark: Option<Mark>) {
        self.completeness = Completeness::new(self.is_synchronized(), mark);
    }
}
