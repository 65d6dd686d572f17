//! Reads of the local replica.

use alloc::string::String;
use alloc::sync::Arc;
use core::fmt;
use core::time::Duration;

use bytes::Bytes;
use serde::Serialize;

use super::Replication;
use crate::SocketPeer;
use crate::cluster::Endpoint;
use crate::protocols::map::Entry;

/// A key with its value. Cheap to clone.
#[derive(Clone, PartialEq, Eq)]
pub struct Item(Entry);

impl Item {
    /// The key.
    #[must_use]
    pub fn key(&self) -> &str {
        key(&self.0)
    }

    /// The value, without copying it.
    #[must_use]
    pub fn value(&self) -> Bytes {
        let (encoded, value) = (self.0.encoded(), self.0.value().unwrap_or_default());
        Bytes::from_owner(Arc::clone(encoded)).slice(encoded.len() - value.len()..)
    }

    /// For an [ephemeral](super::Write::ephemeral) entry, the member that has written it.
    #[must_use]
    pub fn owner(&self) -> Option<SocketPeer> {
        self.0.owner()
    }

    /// When it was written, as the time since 1970 on the writer's clock. It is raised above the
    /// timestamp of the version that it has replaced.
    #[must_use]
    pub fn timestamp(&self) -> Duration {
        Duration::from_micros(self.0.stamp())
    }
}

impl fmt::Debug for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Item").field(&self.key()).field(&self.value()).finish()
    }
}

pub(super) fn key(entry: &Entry) -> &str {
    str::from_utf8(entry.key()).expect("an entry is validated")
}

/// The state of a node's replica, and its counters since the start.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct MapStatus {
    /// The visible keys.
    pub keys: u64,
    /// The ephemeral entries whose owners are not live.
    pub hidden: u64,
    /// The deleted keys that are still marked as such.
    pub tombstones: u64,
    /// The size of the map: its keys and values, and 160 bytes for each entry.
    pub bytes: u64,
    /// The [limit](crate::cluster::Config::map_capacity) of that size.
    pub capacity: u64,
    /// Whether the first synchronisation is complete: the replica has had all that the cluster had
    /// when this node joined.
    pub synchronized: bool,
    /// Whether the first synchronisation is under way, or former members may still find the node, so
    /// that a rolling restart must wait. Unlike `synchronized`, this ends if no neighbour has more,
    /// even without a majority.
    pub catching_up: bool,
    /// Whether the replica lacks entries for want of capacity.
    pub full: bool,
    /// Whether the node has a store.
    pub durable: bool,
    /// The changed keys that are not stored yet.
    pub unstored: u64,
    /// Why the latest commit has failed.
    pub store_error: Option<String>,
    /// The member from which the node is pulling differences.
    #[serde(skip)]
    pub repairing_from: Option<SocketPeer>,
    /// The time since the replica last had all that another one had.
    #[serde(skip)]
    pub since_comparison: Option<Duration>,
    /// The writes of this node.
    pub writes: u64,
    /// The changes of visible keys, by any node.
    pub changes: u64,
    /// The completed passes of anti-entropy.
    pub repairs: u64,
    /// The passes that have timed out, or have met entries that did not fit.
    pub incomplete_repairs: u64,
    /// The bytes that this node has sent for its own passes and those of others, with the values.
    pub repair_bytes: u64,
}

impl Replication {
    pub(super) fn get(&self, key: &str) -> Option<Item> {
        let entry = self.machine.replica().get(key.as_bytes());
        entry.filter(|entry| self.owners.is_visible(entry)).cloned().map(Item)
    }

    pub(super) fn list<'a, 'p>(
        &'a self,
        prefix: &'p str,
        after: &'p str,
    ) -> impl Iterator<Item = Item> + use<'a, 'p> {
        let entries = self.machine.replica().entries(prefix.max(after).as_bytes());
        entries
            .skip_while(|entry| entry.key() == after.as_bytes())
            .take_while(|entry| entry.key().starts_with(prefix.as_bytes()))
            .filter(|entry| self.owners.is_visible(entry))
            .cloned()
            .map(Item)
    }
}

impl Endpoint {
    /// The value of a key in the local replica.
    #[must_use]
    pub fn map_get(&self, key: &str) -> Option<Item> {
        self.map.get(key)
    }

    /// The keys that begin with `prefix` and are greater than `after`, in the order of their bytes.
    /// Pass `""` for the first page.
    pub fn map_list<'a, 'p>(
        &'a self,
        prefix: &'p str,
        after: &'p str,
    ) -> impl Iterator<Item = Item> + use<'a, 'p> {
        self.map.list(prefix, after)
    }

    /// Whether the [first synchronisation](MapStatus::synchronized) of the map is complete.
    #[must_use]
    pub fn is_map_synchronized(&self) -> bool {
        self.map.machine.is_synchronized()
    }

    /// For the stress test; not part of the public API.
    #[doc(hidden)]
    #[must_use]
    pub fn map_machine(&self) -> &super::Machine {
        &self.map.machine
    }

    /// The state of the local replica.
    #[must_use]
    pub fn map_status(&self) -> MapStatus {
        let Replication { machine, owners, storage, .. } = &self.map;
        let (replica, hidden) = (machine.replica(), owners.hidden());
        MapStatus {
            keys: (replica.values() - hidden) as u64,
            hidden: hidden as u64,
            tombstones: replica.tombstones() as u64,
            bytes: replica.size(),
            capacity: self.view.config.map_capacity,
            synchronized: machine.is_synchronized(),
            catching_up: !machine.is_synchronized() && self.map.starting.machine.is_behind(),
            full: machine.is_full(),
            durable: storage.is_some(),
            unstored: storage.as_ref().map_or(0, |storage| storage.unstored(replica)) as u64,
            store_error: storage.as_ref().and_then(|storage| storage.error.clone()),
            repairing_from: machine.source(),
            since_comparison: self.map.compared.map(|at| self.view.now - at),
            writes: machine.next_dot().counter,
            changes: self.map.changes,
            repairs: self.map.repairs,
            incomplete_repairs: self.map.incomplete_repairs,
            repair_bytes: self.transport.repair_bytes,
        }
    }
}
