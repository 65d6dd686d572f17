//! Compares successive tables of shard owners, so that an application learns which shards a member
//! has gained or lost.

use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;

use rumormill_contract::SocketPeer;

use super::{Shard, Table};

/// Tracks the shards that one member owns.
#[derive(Clone, Debug)]
pub struct Ownership {
    member: SocketPeer,
    table: Option<Arc<Table>>,
    owned: BTreeSet<Shard>,
}

/// A change in the set of shards that a member owns.
///
/// If the number of shards has changed, all previously owned shards are in `lost`, and some may
/// also be in `gained`. Apply `lost` first.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Rebalance {
    /// The shards that the member newly owns, in ascending order.
    pub gained: Vec<Shard>,
    /// The shards that the member no longer owns, in ascending order.
    pub lost: Vec<Shard>,
    /// The owners after the change.
    pub table: Arc<Table>,
}

impl Ownership {
    /// Begins without shards.
    #[must_use]
    pub fn new(member: SocketPeer) -> Self {
        Self { member, table: None, owned: BTreeSet::new() }
    }

    /// Returns the changes since the previous table. An unchanged table costs one pointer
    /// comparison, so this can be called after each input of an
    /// [`Endpoint`](crate::cluster::Endpoint::placement_table).
    pub fn update(&mut self, table: Arc<Table>) -> Option<Rebalance> {
        let former = self.table.replace(Arc::clone(&table));
        if former.as_ref().is_some_and(|it| Arc::ptr_eq(it, &table)) {
            return None;
        }
        let is_resharded = former.is_some_and(|it| it.shards() != table.shards());
        let owns = |shard| table.owners_of(shard).any(|it| it.id() == self.member);
        let lost = Vec::from_iter(self.owned.extract_if(.., |it| is_resharded || !owns(*it)));
        let gained =
            Vec::from_iter((0..table.shards()).filter(|it| owns(*it) && self.owned.insert(*it)));
        (gained.len() + lost.len() > 0).then_some(Rebalance { gained, lost, table })
    }
}
