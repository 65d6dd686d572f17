//! A replicated map: every member has all keys, reads them locally, and can write even in a partition.
//!
//! Of two concurrent writes to a key, the one with the later timestamp wins. There is no compare-and-set, no lock and no
//! transaction. With a [data directory](super::ClusterBuilder::data_dir) the map survives restarts.
//!
//! ```
//! # use rumormill_tokio as rumormill;
//! use rumormill::cluster::map::Change;
//! use rumormill::cluster::{Cluster, Live, MemoryNetwork};
//!
//! # #[tokio::main(flavor = "current_thread", start_paused = true)]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let network = MemoryNetwork::new(7);
//! # let cluster = Cluster::builder().network(&network).join().await?;
//! # let other = Cluster::builder().network(&network).seed(cluster.address()).join().await?;
//! cluster.map().put("flags/dark-mode", "on").confirmed_by(Live).await?.into_result()?;
//! assert_eq!(other.map().get("flags/dark-mode").as_deref(), Some(&b"on"[..]));
//!
//! let mut changes = other.map().watch("flags/");
//! assert!(matches!(changes.next().await, Some(Change::Put(item)) if item.value() == "on"));
//! assert_eq!(changes.next().await, Some(Change::EndOfSnapshot));
//! cluster.map().delete("flags/dark-mode").await?;
//! assert_eq!(changes.next().await, Some(Change::Delete("flags/dark-mode".into())));
//! # Ok(())
//! # }
//! ```
//!
//! # Storage
//!
//! A data directory holds the map in the file `map.redb`. The file is not encrypted, and takes two
//! to four times the size of the map. A write usually reaches the disk within milliseconds;
//! [`ConfirmedWrite::stored`] waits for that. After many deletes, the file shrinks once the map has
//! stopped shrinking for some seconds.
//!
//! - If the disk is full or fails, the node keeps serving reads. It warns, refuses writes, and
//!   acknowledges nothing as stored.
//! - If the disk hangs, the node warns after ten seconds, and acknowledges nothing as stored. It
//!   stays ready, and accepts writes until 32,768 further keys have changed.
//! - A restored backup or a cloned disk fetches the writes that it missed, and brings no deleted key
//!   back. Copy or restore the file only while its node is stopped.
//!
//! Do not clone the *memory* of a running virtual machine. The two copies would give the same
//! identifiers to different writes.
//!
//! # Limits
//!
//! Beside the [capacity](super::Config::map_capacity), deleted keys take at most 16 MiB of memory
//! and 40 MiB of the file.
//!
//! At most 262,144 processes can ever write to a map, and each replica keeps 32 bytes for each of
//! them. At that limit, copy the entries into a new cluster.

mod typed;
mod value;
mod watch;
mod writing;

use std::{iter, vec};

use bytes::Bytes;
pub use rumormill_core::cluster::map::*;

pub use self::typed::{DecodeError, Decoded, TypedItem, TypedMap};
pub use self::value::{Value, ValueWatch};
pub use self::watch::Watch;
pub use self::writing::{ConfirmedWrite, PendingWrite};
use super::{Cluster, NotReady, Stale};
pub use crate::storage::data_dir::{StoreError, read_data_dir};

/// How many keys a listing reads each time it takes the node's lock.
const PAGE: usize = 256;

/// The replicated map of a node; see the [module documentation](self). Like a clone of its
/// [`Cluster`], it keeps the node running.
#[derive(Clone, Debug)]
pub struct Map {
    cluster: Cluster,
}

impl Cluster {
    /// The replicated map. On a [client](super::Config::client), the map is empty and refuses
    /// writes.
    #[must_use]
    pub fn map(&self) -> Map {
        Map { cluster: self.clone() }
    }
}

impl Map {
    /// The value of a key in the local replica. It may be [stale](Self::freshness), or missing on a node
    /// that has never been [ready](Cluster::ready).
    #[must_use]
    pub fn get(&self, key: &str) -> Option<Bytes> {
        self.item(key).map(|item| item.value())
    }

    /// As [`get`](Self::get), with the owner and the timestamp.
    #[must_use]
    pub fn item(&self, key: &str) -> Option<Item> {
        self.cluster.shared.lock().endpoint.map_get(key)
    }

    /// The keys with this prefix and their values, in the order of their bytes.
    ///
    /// The iterator is lazy, and does not block writes. It yields each key at most once. If a key
    /// exists throughout the iteration, it is always yielded.
    pub fn list(&self, prefix: &str) -> impl Iterator<Item = Item> + Send + use<> {
        self.list_after(prefix, "")
    }

    /// Continues a [list](Self::list) with the keys that are greater than `after`.
    pub fn list_after(
        &self,
        prefix: &str,
        after: &str,
    ) -> impl Iterator<Item = Item> + Send + use<> {
        let cluster = self.cluster.weak_clone();
        let prefix = prefix.to_owned();
        let mut page = vec::IntoIter::default();
        let mut after = after.to_owned();
        iter::from_fn(move || {
            if page.len() == 0 {
                let items: Vec<_> =
                    cluster.shared.lock().endpoint.map_list(&prefix, &after).take(PAGE).collect();
                items.last()?.key().clone_into(&mut after);
                page = items.into_iter();
            }
            page.next()
        })
    }

    /// A snapshot of the keys with this prefix, and then their changes. A slow watcher skips to the latest value of each
    /// key, and blocks no write.
    pub fn watch(&self, prefix: &str) -> Watch {
        Watch::new(&self.cluster.shared, prefix, |item| item)
    }

    /// Sets the value of a key. A key has 1 to [`MAX_KEY`] bytes and no control character, and a value at most
    /// [`MAX_VALUE`] bytes.
    ///
    /// The call returns once another member has the write, or this node's disk. So a loop pays a round trip for
    /// each write; see [`PendingWrite`] for the rules and for bulk loads.
    ///
    /// The write wins over every version of the key that this node has seen, whatever the clocks
    /// say. Among concurrent writes, the later timestamp wins, so a node whose clock is ahead has
    /// an advantage. Nodes warn of clocks that differ by more than 5 s. Correcting a clock changes
    /// no timestamp, so write the affected keys again afterwards.
    ///
    /// A writer skips a lagging minority, and waits only while most of its recipients lag. A
    /// skipped member fetches the writes from any replica, and is [stale](Self::freshness) until
    /// then. A writer with a [memory limit](super::Config::memory_limit), or in an overlay, waits
    /// for any lagging member.
    pub fn put(&self, key: impl Into<String>, value: impl Into<Bytes>) -> PendingWrite {
        self.write(Write::put(key, value))
    }

    /// Deletes a key, whether this node has it or not.
    ///
    /// The deleted value does not come back, however long a replica was away, as long as one
    /// replica that has seen the delete survives. The key can still be seen in two cases:
    ///
    /// - A replica that has missed the delete serves the old value, and passes it to new members,
    ///   until it meets a replica that has seen the delete.
    /// - A write that was concurrent with the delete can arrive when the record of the delete, its
    ///   *tombstone*, is already gone. That write then recreates the key.
    ///
    /// A tombstone lasts for one to two hours. It is purged earlier once there are 8 MiB of newer
    /// tombstones, and much earlier if any member has a
    /// [memory limit](super::Config::memory_limit).
    pub fn delete(&self, key: impl Into<String>) -> PendingWrite {
        self.write(Write::delete(key))
    }

    /// Applies a prepared `Write`, which is a put or a delete.
    pub fn write(&self, write: Write) -> PendingWrite {
        PendingWrite::new(&self.cluster, Ok(write))
    }

    /// A view whose values are of this type, as JSON.
    #[must_use]
    pub fn typed<T>(&self) -> TypedMap<T> {
        TypedMap::new(self.clone())
    }

    /// Waits for the first synchronization. Afterwards, the replica contains everything that was in
    /// the map when this node joined. [`join`](super::ClusterBuilder::join) waits for that, too, but only
    /// while a copy can come.
    ///
    /// A node without seeds or other members waits for 60 probe intervals, or six on loopback. It may
    /// have just restarted, and the wait gives its former cluster time to find it. An [expected
    /// size](super::Config::expected_size) of 1 avoids this wait.
    ///
    /// With a greater expected size, the call waits for a majority of that size, without a timeout. So
    /// start all nodes before you await this call on any of them.
    ///
    /// # Errors
    /// If the node has left, or is a client.
    pub async fn synchronized(&self) -> Result<(), WriteError> {
        let attempt = self.cluster.shared.wait(|state, _| match &state.endpoint {
            node if node.is_map_synchronized() => Some(Ok(())),
            node if node.config().client => Some(Err(WriteError::Client)),
            node => (node.readiness() == Err(NotReady::Closed)).then_some(Err(WriteError::Closed)),
        });
        attempt.await
    }

    /// Checks whether the map is fresh, as far as the node can tell: its [member
    /// list](Cluster::freshness) is fresh, and it knows of no missing write. To wait for a change, use a
    /// [watch](Watch::with_freshness).
    ///
    /// | why the replica is stale | how that ends |
    /// |---|---|
    /// | The node has started. | It copies a fresh replica. In a new cluster, it copies all other replicas. |
    /// | The node has noticed a partition or a pause. | It fetches the writes of the other side. |
    /// | The node has known of a missing write for 2 to 3 s. | The write arrives, or is lost everywhere. |
    /// | An entry did not fit. | The replica has all entries again. |
    ///
    /// A member that a writer has skipped is told so, and is stale within about 1.5 s of the write.
    /// A replica at which each write arrives within 2 s does not count as lagging. A lagging node
    /// stays ready and can make plain writes. A new node does not become synchronized by copying a
    /// lagging replica, unless all live replicas lag and are a majority.
    ///
    /// # Errors
    /// The reason why keys may be missing or outdated.
    pub fn freshness(&self) -> Result<(), Stale> {
        self.cluster.shared.lock_current().endpoint.map_freshness()
    }

    /// The state of the local replica.
    #[must_use]
    pub fn status(&self) -> MapStatus {
        self.cluster.shared.lock().endpoint.map_status()
    }
}
