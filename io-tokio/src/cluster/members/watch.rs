//! The stream that `Cluster::watch_members` returns.

use std::sync::Arc;
use std::task::{Poll, Waker};

use rumormill_core::cluster::{Member, Stale};

use super::cursor::{Cursor, is_same};
use crate::cluster::Cluster;
use crate::cluster::shared::Shared;
use crate::cluster::stream::impl_stream;

/// The live members and their changes, as a [`Stream`](futures_core::Stream); see [`Cluster::watch_members`]. The
/// stream ends when the node has stopped, and does not keep the node running.
#[must_use = "a watch does nothing unless it is read"]
pub struct MemberWatch {
    shared: Arc<Shared>,
    cursor: Cursor,
    /// The members and the freshness of the previous update.
    live: Vec<Member>,
    freshness: Option<Result<(), Stale>>,
}

/// The live members, and how they differ from the watch's previous update. Each list is ordered by
/// [identity](Member::id), so a restart is a removal and an addition.
///
/// A [`Member`] is a snapshot, which equals no snapshot with another state or other tags. So key your own collections
/// by the identity.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct MemberUpdate {
    /// All members that are alive or suspected, including this node.
    pub live: Vec<Member>,
    /// The members that have joined or recovered. The first update has all live members here.
    pub added: Vec<Member>,
    /// The members whose name or tags have changed, or that have become or ceased to be suspected.
    pub changed: Vec<Member>,
    /// The members that have failed or left, as the previous update showed them.
    pub removed: Vec<Member>,
    /// Why the list may be [stale](Cluster::freshness). A node that is cut off removes healthy members.
    pub freshness: Result<(), Stale>,
}

impl Cluster {
    /// Watches the live members. The first update comes at once, and a further one follows each change of the
    /// members or of their freshness. A member appears once its name and tags have arrived.
    ///
    /// A slow reader skips to the latest list, and slows no sender down. To get every event, use
    /// [`observe_members`](Self::observe_members).
    pub fn watch_members(&self) -> MemberWatch {
        let shared = Arc::clone(&self.shared);
        MemberWatch { cursor: Cursor::new(&shared), shared, live: Vec::new(), freshness: None }
    }
}

impl MemberWatch {
    fn pop(&mut self, waker: &Waker) -> Poll<Option<MemberUpdate>> {
        let mut state = self.shared.lock_current();
        if state.is_closed() {
            return Poll::Ready(None);
        }
        let freshness = state.endpoint.freshness();
        let live = self.cursor.advance(&mut state, waker);
        drop(state);

        let is_freshness_known = self.freshness.replace(freshness) == Some(freshness);
        if live.is_none() && is_freshness_known {
            return Poll::Pending;
        }
        let live = live.unwrap_or_else(|| self.live.clone());
        let update = MemberUpdate::between(&self.live, live, freshness);
        if !update.has_changes() && is_freshness_known {
            return Poll::Pending;
        }
        self.live.clone_from(&update.live);
        Poll::Ready(Some(update))
    }
}

impl_stream!(MemberWatch, MemberUpdate, "update", try_next);

impl MemberUpdate {
    fn between(before: &[Member], live: Vec<Member>, freshness: Result<(), Stale>) -> Self {
        let is_added = |it: &&Member| find(before, it).is_none();
        let is_changed = |it: &&Member| find(before, it).is_some_and(|old| !is_same(old, it));
        let is_removed = |it: &&Member| find(&live, it).is_none();
        Self {
            added: live.iter().filter(is_added).cloned().collect(),
            changed: live.iter().filter(is_changed).cloned().collect(),
            removed: before.iter().filter(is_removed).cloned().collect(),
            live,
            freshness,
        }
    }

    fn has_changes(&self) -> bool {
        !(self.added.is_empty() && self.changed.is_empty() && self.removed.is_empty())
    }
}

/// Finds the same process in a list that is ordered by identity.
fn find<'a>(list: &'a [Member], member: &Member) -> Option<&'a Member> {
    list.binary_search_by_key(&member.id(), Member::id).ok().map(|index| &list[index])
}
