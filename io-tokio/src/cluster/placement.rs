//! Placement: which member owns a key, and state that moves with it.
//!
//! Each key belongs to a fixed *shard*. The shard's *owner* is computed from the member list, among
//! the members with the tag `placement.NAME=WEIGHT`.
//!
//! If a placement is [served](Placement::serve), each shard also has state. The member that has the
//! state is the *holder*. It handles the shard's [calls](Placement::call), and transfers the state
//! when another member becomes the owner.
//!
//! Placement provides neither locking nor replication. After a crash a shard restarts empty, and
//! after any failure it can have two holders for a while.
//!
//! ```
//! # use rumormill_tokio as rumormill;
//! use rumormill::cluster::{Cluster, MemoryNetwork};
//!
//! # #[tokio::main(flavor = "current_thread", start_paused = true)]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let network = MemoryNetwork::new(7);
//! let cache = Cluster::builder().network(&network).name("a").tag("placement.cache", "1").join().await?;
//! let web = Cluster::builder().network(&network).seed(cache.address()).join().await?;
//! let owner = web.placement("cache").owner("alice")?;
//! assert_eq!(owner.map(|it| it.id()), Some(cache.id()));
//! # Ok(())
//! # }
//! ```
//!
//! # The tag
//!
//! A participant needs a name. Its weight ranges from 0 to 255. The tag
//! `placement.NAME=WEIGHT/SHARDS` chooses another number of shards than 4,096. A member with
//! another number than the others gets no shards, and the placement's status lists it as refused.
//! Each placement's tag counts towards the 200 bytes for a node's name and tags.
//!
//! Equal member lists give equal owners, on every platform and in every later release.
//! `tools/placement/vectors.py` defines the function, and `core/tests/all/placement.jsonl` has its
//! test vectors.

mod calling;
pub(super) mod serving;

use std::sync::Arc;
use std::task::{Poll, Waker};

pub use rumormill_core::cluster::placement::*;

pub use self::calling::PendingShardCall;
pub use self::serving::ShardState;
use super::shared::Shared;
use super::stream::impl_stream;
use super::{Cluster, Member};

/// A handle to one placement; see [`Cluster::placement`]. It keeps the node running, as a clone of its `Cluster` would.
#[derive(Clone, Debug)]
pub struct Placement {
    cluster: Cluster,
    name: Arc<str>,
}

/// The shards that this node gains and loses, as a [`Stream`](futures_core::Stream); see [`Placement::watch`]. It does
/// not keep the node running, and ends with it.
#[must_use = "a stream does nothing unless it is polled"]
pub struct Rebalances {
    shared: Arc<Shared>,
    name: Arc<str>,
    owners: usize,
    ownership: Ownership,
    /// The key of this stream among the node's waiters.
    number: u64,
}

impl Cluster {
    /// A handle to the placement of this name. Any member can look up its owners and call its shards.
    #[must_use]
    pub fn placement(&self, name: &str) -> Placement {
        Placement { cluster: self.clone(), name: name.into() }
    }

    /// The placements in which a live member takes part, ordered by name.
    #[must_use]
    pub fn placements(&self) -> Vec<PlacementStatus> {
        self.shared.lock().endpoint.placements()
    }
}

impl Placement {
    /// Returns a snapshot of the placement, in which keys can be looked up without the node's lock.
    /// For each shard, it lists up to `owners` members: the owner, followed by the next members in
    /// line.
    ///
    /// # Errors
    /// If the name or the number is invalid, or the node has not joined or has no member list.
    pub fn table(&self, owners: usize) -> Result<Arc<Table>, PlacementError> {
        self.cluster.shared.lock().endpoint.placement_table(&self.name, owners)
    }

    /// The owner of a key, by this node's list. `None` if no member has a weight.
    ///
    /// A node that is disconnected from its cluster may consider itself the owner of every key. Use
    /// [`Cluster::freshness`] to detect that situation.
    ///
    /// # Errors
    /// As [`table`](Self::table).
    pub fn owner(&self, key: impl AsRef<[u8]>) -> Result<Option<Member>, PlacementError> {
        Ok(self.table(1)?.owner(key).cloned())
    }

    /// The owner of a key and the next members in line, up to `n` in all. Every zone gets one owner
    /// before any zone gets a second.
    ///
    /// # Errors
    /// As [`table`](Self::table).
    pub fn owners<K: AsRef<[u8]>>(
        &self,
        key: K,
        n: usize,
    ) -> Result<impl ExactSizeIterator<Item = Member> + use<K>, PlacementError> {
        let table = self.table(n)?;
        let shard = table.shard_of(key);
        let ranks = 0..table.owners_of(shard).len();
        Ok(ranks.map(move |rank| table.owners_of(shard).nth(rank).expect("it was counted").clone()))
    }

    /// Watches which shards this node owns. Each shard ranks the members, and the first `owners` of
    /// them count as its owners.
    ///
    /// The first item arrives once the node has joined and owns at least one shard. It lists all
    /// owned shards. A slow reader gets several changes merged into one.
    ///
    /// # Errors
    /// If the name or the number is invalid, or the node has no member list.
    pub fn watch(&self, owners: usize) -> Result<Rebalances, PlacementError> {
        match self.table(owners) {
            Err(PlacementError::Service(why)) if why.is_transient() => {}
            other => drop(other?),
        }
        let shared = Arc::clone(&self.cluster.shared);
        let name = Arc::clone(&self.name);
        let ownership = Ownership::new(shared.id);
        let number = shared.lock().waiters.number_stream();
        Ok(Rebalances { shared, name, owners, ownership, number })
    }
}

impl Rebalances {
    fn pop(&mut self, waker: &Waker) -> Poll<Option<Rebalance>> {
        let mut state = self.shared.lock();
        if state.is_closed() {
            return Poll::Ready(None);
        }
        let table = state.endpoint.placement_table(&self.name, self.owners);
        match table.ok().and_then(|table| self.ownership.update(table)) {
            Some(change) => Poll::Ready(Some(change)),
            None => state.waiters.rebalances.wait(self.number, waker),
        }
    }
}

impl_stream!(Rebalances, Rebalance, "change", try_next);

impl Drop for Rebalances {
    fn drop(&mut self) {
        self.shared.lock().waiters.rebalances.remove(self.number);
    }
}
