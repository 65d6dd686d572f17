//! Joins the member list with the map's entries, and keeps the result current.
//!
//! Each written value is decoded once. A change of a state touches one slot of the snapshot, and only a change of the
//! member list rebuilds all slots.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;

use rumormill_contract::SocketPeer;
use rumormill_core::cluster::{Member, Stale};

use super::cursor::is_same;
use super::snapshot::{SharedState, Slot, Snapshot};
use crate::cluster::map::{Change, DecodeError, Item};

pub(super) struct Table<T> {
    prefix: String,
    decode: fn(Item) -> Result<T, DecodeError>,
    /// The process to which each key of the map belongs.
    owners: BTreeMap<String, SocketPeer>,
    /// The states of all processes, including those that the snapshot leaves out.
    states: BTreeMap<SocketPeer, SharedState<T>>,
    /// The slot of each process in the snapshot.
    positions: BTreeMap<SocketPeer, usize>,
    snapshot: Snapshot<T>,
    /// Whether `take_changed` has yet to return the snapshot.
    has_changed: bool,
}

/// The key under which a process keeps its state. No other process writes this key, not even after a restart.
pub(super) fn key(prefix: &str, owner: SocketPeer) -> String {
    format!("{prefix}{owner}")
}

impl<T> Table<T> {
    pub(super) fn new(prefix: String, decode: fn(Item) -> Result<T, DecodeError>) -> Self {
        Self {
            prefix,
            decode,
            owners: BTreeMap::new(),
            states: BTreeMap::new(),
            positions: BTreeMap::new(),
            snapshot: Snapshot::new(&[], Err(Stale::MapUnsynchronized)),
            has_changed: true,
        }
    }

    pub(super) fn into_snapshot(self) -> Snapshot<T> {
        self.snapshot
    }

    /// The snapshot, unless it is as at the previous call.
    pub(super) fn take_changed(&mut self) -> Option<Snapshot<T>> {
        mem::take(&mut self.has_changed).then(|| self.snapshot.clone())
    }

    pub(super) fn on_change(&mut self, change: Change) {
        match change {
            Change::Put(item) => self.put(item),
            Change::Delete(key) => self.delete(&key),
            Change::Stale(cause) => self.set_freshness(Err(cause)),
            Change::Fresh => self.set_freshness(Ok(())),
            _ => {}
        }
    }

    /// Gives a slot to the newest process of each name.
    pub(super) fn on_members(&mut self, mut live: Vec<Member>) {
        live.sort_by(|a, b| rank(a).cmp(&rank(b)));
        live.dedup_by(|older, newer| !older.name().is_empty() && older.name() == newer.name());
        let is_known = live.len() == self.positions.len()
            && self.snapshot.slots().zip(&live).all(|(slot, it)| is_same(&slot.member, it));
        if is_known {
            return;
        }
        self.positions = live.iter().map(Member::id).zip(0..).collect();
        let slot = |member: Member| Slot { state: self.states.get(&member.id()).cloned(), member };
        let slots = Vec::from_iter(live.into_iter().map(slot));
        self.snapshot = Snapshot::new(&slots, self.snapshot.freshness);
        self.has_changed = true;
    }

    /// An entry counts only if it is ephemeral, and under its owner's key. So the state named `a` does not
    /// include the state named `a/b`.
    fn put(&mut self, item: Item) {
        let Some(owner) = item.owner().filter(|it| key(&self.prefix, *it) == item.key()) else {
            return self.delete(item.key());
        };
        self.owners.insert(item.key().into(), owner);
        self.states.insert(owner, Arc::new((self.decode)(item)));
        self.refresh_slot(owner);
    }

    fn delete(&mut self, key: &str) {
        if let Some(owner) = self.owners.remove(key) {
            self.states.remove(&owner);
            self.refresh_slot(owner);
        }
    }

    fn refresh_slot(&mut self, owner: SocketPeer) {
        if let Some(&position) = self.positions.get(&owner) {
            self.snapshot.set(position, self.states.get(&owner).cloned());
            self.has_changed = true;
        }
    }

    fn set_freshness(&mut self, freshness: Result<(), Stale>) {
        self.snapshot.freshness = freshness;
        self.has_changed = true;
    }
}

/// Orders the members by name, and the processes of one name from the newest to the oldest.
fn rank(member: &Member) -> (&str, Reverse<u64>) {
    (member.name(), Reverse(member.id().epoch().0))
}
