//! Tracks the owners of the map's *ephemeral* entries. Such an entry is tied to its *owner*, the
//! member that wrote it. The entry is hidden while the owner is not live on this node's member
//! list.
//!
//! No tombstone is written for a failed owner, so its entries reappear if it recovers. If the owner
//! stays away for the retention time, its entries expire, and are removed from all replicas. An
//! owner that is in fact still running then writes its values again.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::{Peer, SocketPeer};
use rumormill_protocols::protocols::map::{Entry, Replica};

use super::key;
use crate::cluster::services::map::Write;
use crate::cluster::view::NodeView;

#[derive(Default)]
pub(crate) struct Owners {
    all: BTreeMap<SocketPeer, Owner>,
    /// This node's own ephemeral entries that have just been removed, without a newer write
    /// replacing them. The node will write them again.
    lost: BTreeMap<String, Bytes>,
    /// Lost entries that could not be restored, because the replica was full.
    postponed: BTreeMap<String, Bytes>,
    /// Whether every owner is known to be live and to have entries, in which case `review` can
    /// return early.
    is_settled: bool,
}

#[derive(Default)]
struct Owner {
    keys: BTreeSet<String>,
    is_live: bool,
    /// When `Owners::review` first found that the owner is not live. `None` while it is live.
    absent_since: Option<Duration>,
}

impl Owners {
    pub(crate) fn of(replica: &Replica) -> Self {
        let mut owners = Self::default();
        for entry in replica.entries(&[]) {
            if let Some(owner) = entry.owner() {
                owners.all.entry(owner).or_default().keys.insert(key(entry).into());
            }
        }
        owners
    }

    pub(crate) fn is_visible(&self, entry: &Entry) -> bool {
        let is_live = |owner| self.all.get(&owner).is_some_and(|it| it.is_live);
        !entry.is_tombstone() && entry.owner().is_none_or(is_live)
    }

    pub(crate) fn hidden(&self) -> usize {
        self.all.values().filter(|owner| !owner.is_live).map(|owner| owner.keys.len()).sum()
    }

    /// Updates the index of owners after an entry has changed.
    pub(crate) fn track(&mut self, view: &NodeView, old: Option<&Entry>, new: Option<&Entry>) {
        if let Some((old, id)) = old.zip(old.and_then(Entry::owner)) {
            self.all.entry(id).or_default().keys.remove(key(old));
            self.is_settled = false;
            if id == view.id() {
                self.lost.insert(
                    key(old).into(),
                    Bytes::copy_from_slice(old.value().unwrap_or_default()),
                );
            }
        }
        let Some(new) = new else { return };
        self.lost.remove(key(new));
        self.postponed.remove(key(new));
        if let Some(id) = new.owner() {
            self.is_settled = false;
            let added = || Owner { is_live: is_live(view, id), ..Owner::default() };
            self.all.entry(id).or_insert_with(added).keys.insert(key(new).into());
        }
    }

    /// Returns a write that restores one of this node's lost entries. The entry moves to
    /// `postponed`, and stays there for a retry unless the write takes effect.
    pub(crate) fn pop_lost(&mut self) -> Option<Write> {
        let (key, value) = self.lost.pop_first()?;
        self.postponed.insert(key.clone(), value.clone());
        Some(Write::put(key, value).ephemeral())
    }

    /// Gives up restoring an entry of this node.
    pub(crate) fn abandon(&mut self, key: &str) {
        self.postponed.remove(key);
    }

    pub(crate) fn retry_postponed(&mut self) {
        self.lost.append(&mut self.postponed);
    }

    /// Updates whether an owner is live. If that has changed, returns its keys, each with its new
    /// visibility.
    pub(crate) fn update(
        &mut self,
        view: &NodeView,
        id: SocketPeer,
    ) -> impl Iterator<Item = (&str, bool)> {
        let is_live = is_live(view, id);
        let changed = self.all.get_mut(&id).filter(|owner| owner.is_live != is_live);
        self.is_settled &= changed.is_none();
        changed.into_iter().flat_map(move |owner| {
            owner.is_live = is_live;
            owner.absent_since = None;
            owner.keys.iter().map(move |key| (&**key, is_live))
        })
    }

    /// Forgets the owners without entries. Returns the keys whose owners have been absent for the
    /// retention time.
    pub(crate) fn review(&mut self, view: &NodeView) -> Vec<String> {
        if self.is_settled {
            return Vec::new();
        }
        self.all.retain(|_, owner| !owner.keys.is_empty());
        self.is_settled = self.all.values().all(|owner| owner.is_live);
        let mut expired = Vec::new();
        for (id, owner) in self.all.iter_mut().filter(|(_, owner)| !owner.is_live) {
            let observed = view.now - *owner.absent_since.get_or_insert(view.now);
            if observed.max(listed_absence(view, *id)) >= view.config.limits.retention {
                expired.extend(owner.keys.iter().cloned());
            }
        }
        expired
    }
}

/// How long an owner has been gone according to the member list. This can exceed the node's own uptime.
///
/// The list has no age for an owner whose address a later process has taken. The time since that
/// owner's start serves instead. Its entries may thus expire early, but they are hidden anyway, and an
/// owner that returns writes them again.
fn listed_absence(view: &NodeView, owner: SocketPeer) -> Duration {
    match view.list().and_then(|list| list.at_place_of(&owner)) {
        Some(it) if it.peer.supersedes(&owner) => {
            view.system_time.saturating_sub(Duration::from_millis(owner.epoch().0))
        }
        Some(it) if it.peer == owner && !it.state.is_live() => {
            // The first interval of an age is incomplete.
            view.config.probe_interval() * it.age.saturating_sub(1).into()
        }
        _ => Duration::ZERO,
    }
}

fn is_live(view: &NodeView, id: SocketPeer) -> bool {
    id == view.id() || view.is_live(id)
}
