//! Ephemeral entries: each member hides those whose owner it does not list as live.
//!
//! No tombstone is written for a failed owner, so its entries are back when it is. After the
//! retention time they expire, which removes that version everywhere. An owner that is running
//! nevertheless puts its value again.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::Write;
use super::reading::key;
use crate::SocketPeer;
use crate::cluster::Endpoint;
use crate::protocols::map::{Entry, Replica, Request};

#[derive(Default)]
pub(super) struct Owners {
    all: BTreeMap<SocketPeer, Owner>,
    /// This node's entries that have vanished in this step, without a write that replaces them.
    lost: BTreeMap<String, Bytes>,
}

#[derive(Default)]
struct Owner {
    keys: BTreeSet<String>,
    is_live: bool,
    /// When a review first found it absent.
    absent_since: Option<Duration>,
}

impl Owners {
    pub(super) fn of(replica: &Replica) -> Self {
        let mut owners = Self::default();
        for entry in replica.entries(&[]) {
            if let Some(owner) = entry.owner() {
                owners.all.entry(owner).or_default().keys.insert(key(entry).into());
            }
        }
        owners
    }

    pub(super) fn is_visible(&self, entry: &Entry) -> bool {
        let is_live = |owner| self.all.get(&owner).is_some_and(|it| it.is_live);
        !entry.is_tombstone() && entry.owner().is_none_or(is_live)
    }

    pub(super) fn hidden(&self) -> usize {
        self.all.values().filter(|owner| !owner.is_live).map(|owner| owner.keys.len()).sum()
    }
}

impl Endpoint {
    /// Follows a change of the replica.
    pub(super) fn track_owners(&mut self, old: Option<&Entry>, new: Option<&Entry>) {
        let me = self.id();
        if let Some((old, id)) = old.zip(old.and_then(Entry::owner)) {
            let Owners { all, lost } = &mut self.map.owners;
            all.entry(id).or_default().keys.remove(key(old));
            if id == me {
                lost.insert(
                    key(old).into(),
                    Bytes::copy_from_slice(old.value().unwrap_or_default()),
                );
            }
        }
        let Some(new) = new else { return };
        self.map.owners.lost.remove(key(new));
        if let Some(id) = new.owner() {
            let is_live = self.is_live(id);
            let owner = self.map.owners.all.entry(id);
            owner
                .or_insert_with(|| Owner { is_live, ..Owner::default() })
                .keys
                .insert(key(new).into());
        }
    }

    pub(super) fn restore_own_entries(&mut self) {
        while let Some((key, value)) = self.map.owners.lost.pop_first() {
            self.request_map(Request::Write(self.stamped(&Write::put(key, value).ephemeral())));
        }
    }

    /// Shows or hides the entries of a member whose state may have changed.
    pub(in crate::cluster) fn review_owner(&mut self, id: SocketPeer) {
        let is_live = self.is_live(id);
        let owner = self.map.owners.all.get_mut(&id).filter(|owner| owner.is_live != is_live);
        let Some(owner) = owner else { return };
        (owner.is_live, owner.absent_since) = (is_live, None);
        self.map.changes += owner.keys.len() as u64;
        owner.keys.iter().for_each(|key| self.map.watches.on_change(key, !is_live, is_live));
    }

    /// A node that may be cut off lets nothing expire, since the absent owners may be the cluster.
    pub(in crate::cluster) fn review_owners(&mut self) {
        self.map.owners.all.retain(|_, owner| !owner.keys.is_empty());
        Vec::from_iter(self.map.owners.all.keys().copied())
            .into_iter()
            .for_each(|id| self.review_owner(id));
        let (now, retention) = (self.view.now, self.view.config.limits.retention);
        let mut expired = Vec::new();
        for owner in self.map.owners.all.values_mut().filter(|owner| !owner.is_live) {
            if *owner.absent_since.get_or_insert(now) + retention <= now {
                expired.extend(owner.keys.iter().cloned());
            }
        }
        if !expired.is_empty()
            && self.standing().has_joined()
            && self.standing().uncertainty(true, &self.members()).is_none()
        {
            expired.into_iter().for_each(|key| self.request_map(Request::Expire(key)));
        }
    }

    fn is_live(&self, id: SocketPeer) -> bool {
        id == self.id() || self.view.is_live(id)
    }
}
