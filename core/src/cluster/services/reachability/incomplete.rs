//! Tells whether the member list lacks members. A test covers only the listed members, so it would
//! otherwise find no fault on a node whose port has been closed from the start.

use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::{NotReady, Uncertainty};

/// Why a node knows that it does not reach its whole cluster. Its text says what to check.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Incomplete {
    /// The node cannot join its cluster, or no longer reaches it.
    #[error(transparent)]
    NotReady(NotReady),
    /// The node has not met all expected members, or misses members that it remembers. Members that
    /// have left are not missed.
    #[error("{0}; check firewalls, and that the other members run")]
    Missing(Uncertainty),
}

impl Incomplete {
    pub(crate) fn of(lifecycle: LifecycleView<'_>) -> Option<Self> {
        match lifecycle.readiness() {
            // The wait of a founder ends by itself.
            Ok(()) | Err(NotReady::Founding) => lifecycle.missing_members().map(Self::Missing),
            Err(reason) => Some(Self::NotReady(reason)),
        }
    }
}
