//! Reads keys from this node's replica of the map, and defines the replica's status report.

pub(super) mod owners;
pub(super) mod watch;

use alloc::string::String;
use alloc::sync::Arc;
use core::fmt;
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::map::{Entry, Replica};
use serde::Serialize;

use self::owners::Owners;

/// A key with its value. Cheap to clone.
#[derive(Clone, PartialEq, Eq)]
pub struct Item(pub(super) Entry);

impl Item {
    /// The key.
    #[must_use]
    pub fn key(&self) -> &str {
        key(&self.0)
    }

    /// The value, without copying it.
    #[must_use]
    pub fn value(&self) -> Bytes {
        let encoded = self.0.encoded();
        let value = self.0.value().unwrap_or_default();
        Bytes::from_owner(Arc::clone(encoded)).slice(encoded.len() - value.len()..)
    }

    /// For an [ephemeral](super::Write::ephemeral) entry, the member that has written it.
    #[must_use]
    pub fn owner(&self) -> Option<SocketPeer> {
        self.0.owner()
    }

    /// When the value was written, as the time since 1970 on the writer's clock. If necessary, the
    /// timestamp is raised above that of the replaced version.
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
    /// The number of [ephemeral](super::Write::ephemeral) entries that are hidden, because the
    /// members that wrote them are not live.
    pub hidden: u64,
    /// The deleted keys that are still marked as such.
    pub tombstones: u64,
    /// The size of the map: its keys and values, and 160 bytes for each entry.
    pub bytes: u64,
    /// The [limit](crate::cluster::Config::map_capacity) for `bytes`.
    pub capacity: u64,
    /// Whether the replica has made its first copy of the map, and so has the state that
    /// the cluster had when this node joined.
    pub synchronized: bool,
    /// Whether the replica is synchronized, or was loaded from a store that was. Otherwise a missing key
    /// says nothing about the cluster's map.
    #[serde(skip)]
    pub has_copy: bool,
    /// Whether a rolling restart must wait for this node. This is true during the first
    /// synchronization, and while a restarted node waits for its former cluster to contact it.
    ///
    /// This ends as soon as no neighbour has writes that this node lacks. `synchronized` is
    /// stricter: it also requires the node to see a majority of the members.
    pub catching_up: bool,
    /// Whether the replica may have missed writes during a partition or a pause. This stays true
    /// until the node has synchronized with one of the members that were unreachable.
    pub outdated: bool,
    /// Whether the replica has known for some seconds that it lacks writes, for example because a writer
    /// has skipped it.
    #[serde(default)]
    pub lagging: bool,
    /// Whether entries are missing from the replica because it reached its capacity.
    pub full: bool,
    /// Whether the node has a store.
    pub durable: bool,
    /// The changed keys that are not stored yet.
    pub unstored: u64,
    /// The error of the latest commit to the store, if it failed. After the node has stopped, this
    /// explains why the store may lack the last changes.
    pub store_error: Option<String>,
    /// Whether changes have waited for their commit for over ten seconds, for example because the
    /// disk hangs. The node still accepts writes, but a crash would lose its copy of them.
    #[serde(default)]
    pub commit_overdue: bool,
    /// The member from which the node is pulling differences.
    #[serde(skip)]
    pub repairing_from: Option<SocketPeer>,
    /// The time since anti-entropy last found that this replica has all the writes of a peer's
    /// replica.
    #[serde(skip)]
    pub since_comparison: Option<Duration>,
    /// The writes of this node.
    pub writes: u64,
    /// The changes of visible keys, by any node.
    pub changes: u64,
    /// The completed passes of anti-entropy.
    pub repairs: u64,
    /// The anti-entropy passes that timed out, left a slow source, or received entries that exceeded
    /// the capacity.
    pub incomplete_repairs: u64,
    /// The bytes, including values, that this node has sent for anti-entropy, whichever side
    /// started the pass.
    pub repair_bytes: u64,
    /// The writes that were more than 5 s ahead of this node's clock when the replica took them.
    pub future_writes: u64,
}

/// The visible entries of a replica.
#[derive(Clone, Copy)]
pub(crate) struct Reader<'a> {
    pub(super) replica: &'a Replica,
    pub(super) owners: &'a Owners,
}

impl<'a> Reader<'a> {
    pub(crate) fn get(self, key: &str) -> Option<Item> {
        self.replica
            .get(key.as_bytes())
            .filter(|entry| self.owners.is_visible(entry))
            .cloned()
            .map(Item)
    }

    pub(crate) fn list<'p>(
        self,
        prefix: &'p str,
        after: &'p str,
    ) -> impl Iterator<Item = Item> + use<'a, 'p> {
        self.replica
            .entries(prefix.max(after).as_bytes())
            .skip_while(|entry| entry.key() == after.as_bytes())
            .take_while(|entry| entry.key().starts_with(prefix.as_bytes()))
            .filter(|entry| self.owners.is_visible(entry))
            .cloned()
            .map(Item)
    }
}
