//! Catches the map up after a partition or a pause. The local replica counts as outdated until
//! anti-entropy has compared it with a member on the *other side*: a member that this node could
//! not reach during the partition or pause.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::SocketPeer;
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::view::NodeView;
use crate::cluster::{Capability, NotReady, Uncertainty};

#[derive(Default)]
pub(super) struct CatchUp {
    /// The members that were cut off together with this node, and so are equally stale. `None` if
    /// the replica is current.
    side: Option<BTreeSet<SocketPeer>>,
    /// Rotates through the members to compare with.
    attempts: usize,
}

impl CatchUp {
    pub(super) fn is_outdated(&self, view: &NodeView) -> bool {
        self.sources(view).next().is_some()
    }

    /// Checks whether this node is cut off, and if so marks the replica as outdated. Returns the
    /// next member on the other side to compare with, or `None` if the replica is current or no
    /// such member is reachable.
    pub(super) fn review(&mut self, lifecycle: LifecycleView<'_>) -> Option<SocketPeer> {
        let view = lifecycle.view;
        view.list()?;
        match (lifecycle.reviewed_uncertainty(), lifecycle.readiness()) {
            (Some(Uncertainty::Resumed), _)
            | (_, Err(NotReady::Silence | NotReady::Isolated | NotReady::InvalidCertificate)) => {
                self.side = Some(BTreeSet::new());
            }
            (Some(Uncertainty::NoMajority { .. }), _) => {
                self.side = Some(view.neighbors().collect())
            }
            _ => {}
        }
        let sources = Vec::from_iter(self.sources(view));
        self.attempts = self.attempts.wrapping_add(1);
        Some(sources[self.attempts.checked_rem(sources.len())?])
    }

    /// Notes that the replica has all writes of `member`. If that member was on the other side, the
    /// replica is current again.
    pub(super) fn on_agreed(&mut self, member: SocketPeer) {
        self.side.take_if(|side| !side.contains(&member));
    }

    fn sources(&self, view: &NodeView) -> impl Iterator<Item = SocketPeer> {
        let others =
            self.side.iter().flat_map(|side| view.neighbors().filter(|id| !side.contains(id)));
        others.filter(|id| !view.lacks(*id, Capability::Map))
    }
}
