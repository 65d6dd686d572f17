//! Looks up the owners of a key on behalf of clients.

use rumormill_tokio::cluster::placement::PlacementError;

use super::Service;
use super::freshness::StaleRead;
use crate::protocol::freshness::Staleness;
use crate::protocol::placement::{Locate, Owners};
use crate::protocol::status::Member;

/// Why a key has no owner.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NoOwner {
    #[error("no live member takes shards; give some a name and the tag placement.{0}=1{1}")]
    NoMember(String, String),
    #[error("the cluster has several placements; choose one of {}", .0.join(", "))]
    Ambiguous(Vec<String>),
    #[error(transparent)]
    Refused(#[from] PlacementError),
    #[error(transparent)]
    Stale(#[from] StaleRead),
}

impl Service {
    pub(crate) fn owners(&self, request: Locate) -> Result<Owners, NoOwner> {
        let stale = self.check_members(request.refuse_stale)?;
        let placement = request.placement.map_or_else(|| self.only_placement(), Ok)?;
        let count = request.count.map_or(1, |it| it.get().into());
        let table = self.cluster.placement(&placement).table(count)?;
        let shard = table.shard_of(request.key.as_bytes());
        let owners = table.owners_of(shard).take(count);
        let owners = Vec::from_iter(owners.map(|it| Member::new(it, None)));
        if owners.is_empty() {
            let others = self.cluster.placements().into_iter().filter(|it| it.name != placement);
            let advice: String = others.map(|it| format!(", or choose `{}`", it.name)).collect();
            return Err(NoOwner::NoMember(placement, advice + &Staleness::caveat(stale.as_ref())));
        }
        Ok(Owners { placement, shard, owners, stale })
    }

    fn only_placement(&self) -> Result<String, NoOwner> {
        let mut names = Vec::from_iter(self.cluster.placements().into_iter().map(|it| it.name));
        if names.len() > 1 {
            return Err(NoOwner::Ambiguous(names));
        }
        // If the cluster has no placement, continue with a dummy name. The lookup then fails with
        // the actual cause, for example that the node has not joined yet.
        Ok(names.pop().unwrap_or("NAME".into()))
    }
}
