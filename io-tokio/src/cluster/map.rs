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
    pub fn put(&self, key: impl Into<String>, value: impl Into<Bytes>) -> PendingWrite {
        self.write(Write::put(key, value))
    }

    /// Deletes a key, whether this node has it or not.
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

    /// Waits for the first synchronisation. Afterwards, the replica contains everything that was in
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

    /// Checks whether the map is up to date, as far as the node can tell: its [member
    /// list](Cluster::freshness) is fresh, and its replica is complete. To wait for a change, use a
    /// [watch](Watch::with_freshness).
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
