//! What explains the state of a node to its operator.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::net::SocketAddr;

use rumormill_contract::SocketPeer;

use super::Endpoint;
use crate::cluster::services::Service;
use crate::cluster::{Links, Member, MemberState};

/// Why an [`Endpoint`] waits or refuses, and whom it knows beyond its member list.
#[derive(Clone, Copy, Debug)]
pub struct EndpointDiagnostics<'a> {
    endpoint: &'a Endpoint,
}

/// # Diagnostics
impl Endpoint {
    /// The details that a status page shows.
    #[must_use]
    pub fn diagnostics(&self) -> EndpointDiagnostics<'_> {
        EndpointDiagnostics { endpoint: self }
    }
}

impl EndpointDiagnostics<'_> {
    /// The members that still count for confirmations although they are not on the member list:
    ///
    /// - members whose addresses other members have taken;
    /// - members that this node [stored](crate::cluster::EndpointBuilder::storage) before its
    ///   restart.
    ///
    /// An absent member counts until it returns or is [forgotten](Endpoint::forget). If an [expected
    /// size](crate::cluster::Config::expected_size) is set, confirmations use that size instead of
    /// the stored members.
    #[must_use]
    pub fn absent_members(&self) -> Vec<Member> {
        self.endpoint.lifecycle_view().absent(&self.endpoint.view.members())
    }

    /// Like [`absent_members`](Self::absent_members), but returns the unlisted members that have
    /// left. They do not count for confirmations, but a key rotation waits for them.
    #[must_use]
    pub fn departed_members(&self) -> Vec<Member> {
        let mut members = self.endpoint.lifecycle_view().unlisted(&self.endpoint.view.members());
        members.retain(|it| it.state == MemberState::Left);
        members
    }

    /// The [complete seeds](crate::cluster::Scheduler::CompleteSeeds) that do not answer a node without a majority. Another side
    /// of a partition may run there, so the node forgets no member. Empty while the node has a majority.
    #[must_use]
    pub fn silent_seeds(&self) -> Vec<SocketAddr> {
        let pruning = self.endpoint.services.turnover.pruning.as_ref();
        pruning.map(|it| it.silent_seeds(self.endpoint.lifecycle_view())).unwrap_or_default()
    }

    /// The live members that the [complete seeds](crate::cluster::Scheduler::CompleteSeeds) have omitted for more than
    /// 45 s. The node forgets no member by such seeds.
    #[must_use]
    pub fn members_missing_from_seeds(&self) -> Vec<Member> {
        let pruning = self.endpoint.services.turnover.pruning.as_ref();
        pruning.map(|it| it.omitted(&self.endpoint.view)).unwrap_or_default()
    }

    /// The live members that lack [forward secrecy](crate::cluster::Config::forward_secrecy). These are the members
    /// whose encrypted session with this node is not forward secret. Members that this node has
    /// recently refused for lacking it are included.
    #[must_use]
    pub fn members_without_forward_secrecy(&self) -> Vec<Member> {
        let mut members = self.endpoint.view.members();
        members.retain(|it| {
            it.is_live() && self.endpoint.transport.datagrams.lacks_forward_secrecy(it.id)
        });
        members
    }

    /// During [`leave`](Endpoint::leave), returns the lagging subscribers and replicas, for which the
    /// node waits even past the timeout.
    #[must_use]
    pub fn catching_up(&self) -> Vec<Member> {
        let topics = &self.endpoint.services.topics;
        let all = topics
            .is_draining(self.endpoint.lifecycle_view())
            .then(|| topics.machine().catching_up());
        let mut ids = self.endpoint.services.map.catching_up(&self.endpoint.view);
        ids.extend(all.into_iter().flatten().map(|(id, _)| id));
        ids.sort_unstable();
        ids.dedup();
        ids.into_iter().map(|id| self.endpoint.view.describe(id)).collect()
    }

    /// The neighbours, and their roles in the broadcast trees.
    #[must_use]
    pub fn links(&self) -> BTreeMap<SocketPeer, Links> {
        self.endpoint.view.links()
    }
}
