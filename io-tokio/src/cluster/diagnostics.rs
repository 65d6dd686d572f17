//! What explains the state of a running node to its operator.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use rumormill_contract::SocketPeer;

use super::shared::Shared;
use super::{Cluster, Links, Member, RecentMessage, SeedProblem};
use crate::catalogue::QueryCounters;

/// Why a [`Cluster`] waits or refuses, and whom it knows beyond its member list.
#[derive(Clone, Copy)]
pub struct Diagnostics<'a> {
    shared: &'a Shared,
}

impl Cluster {
    /// The details that a status page shows.
    #[must_use]
    pub fn diagnostics(&self) -> Diagnostics<'_> {
        Diagnostics { shared: &self.shared }
    }
}

impl Diagnostics<'_> {
    /// The members that are not on the member list, but still count as recipients of confirmed
    /// messages. Either another member has taken their address, or this node remembers them from
    /// before its restart; see [`ClusterBuilder::data_dir`](super::ClusterBuilder::data_dir).
    #[must_use]
    pub fn absent_members(&self) -> Vec<Member> {
        self.shared.lock().endpoint.diagnostics().absent_members()
    }

    /// The members that have left the cluster and are no longer on the member list, but are still
    /// remembered. Unlike [absent](Self::absent_members) members, they are not recipients of
    /// confirmed messages. Only a key rotation waits for them.
    #[must_use]
    pub fn departed_members(&self) -> Vec<Member> {
        self.shared.lock().endpoint.diagnostics().departed_members()
    }

    /// The [complete seeds](super::Scheduler::CompleteSeeds) that do not answer a node without a majority. Another side
    /// of a partition may run there, so the node forgets no member. Empty while the node has a majority.
    #[must_use]
    pub fn silent_seeds(&self) -> Vec<SocketAddr> {
        self.shared.lock().endpoint.diagnostics().silent_seeds()
    }

    /// The live members that the [complete seeds](super::Scheduler::CompleteSeeds) have omitted for more than 45 s. The node
    /// forgets no member by such seeds.
    #[must_use]
    pub fn members_missing_from_seeds(&self) -> Vec<Member> {
        self.shared.lock().endpoint.diagnostics().members_missing_from_seeds()
    }

    /// The live members with which this node has an encrypted session without [forward secrecy](super::Config::forward_secrecy).
    #[must_use]
    pub fn members_without_forward_secrecy(&self) -> Vec<Member> {
        if self.shared.security.is_encrypted() {
            return Vec::new();
        }
        self.shared.lock().endpoint.diagnostics().members_without_forward_secrecy()
    }

    /// The lagging subscribers and replicas that [`leave`](Cluster::leave) keeps waiting for beyond its timeout.
    #[must_use]
    pub fn catching_up(&self) -> Vec<Member> {
        self.shared.lock().endpoint.diagnostics().catching_up()
    }

    /// The neighbours, and their roles in the broadcast trees.
    #[must_use]
    pub fn links(&self) -> BTreeMap<SocketPeer, Links> {
        self.shared.lock().endpoint.diagnostics().links()
    }

    /// The last 20 messages that this node has sent or received, the latest first.
    #[must_use]
    pub fn recent_messages(&self) -> Vec<RecentMessage> {
        self.shared.lock().endpoint.recent_messages()
    }

    /// The seeds that are host names, with the usable addresses to which each last resolved.
    #[must_use]
    pub fn resolved_seeds(&self) -> BTreeMap<String, Vec<SocketAddr>> {
        self.shared.lock().seeds.resolved.clone()
    }

    /// The seeds whose latest lookup has failed, wholly or in part. While there is one, the node forgets no member by
    /// its [complete seeds](super::Scheduler::CompleteSeeds).
    #[must_use]
    pub fn seed_problems(&self) -> Vec<SeedProblem> {
        self.shared.lock().seeds.problems.clone()
    }

    /// The counters of the queries that this node has received.
    #[must_use]
    pub fn catalogue_metrics(&self) -> QueryCounters {
        self.shared.lock().catalogue_metrics
    }
}
