//! Waits until a started node has joined its cluster.

use std::net::SocketAddr;
use std::time::Duration;

use rumormill_core::cluster::NotReady;
use rumormill_protocols::driver::Mismatch;
use rumormill_protocols::protocols::lifecycle;
use tokio::time::{Instant, sleep, timeout};

use super::ClusterBuilder;
use crate::cluster::{Cluster, JoinError};
use crate::runtime::Runtime;

/// How long `join` waits while this node is founding a new cluster, in probe intervals. This is the
/// longest time that founding can take, plus ten intervals for the node to announce itself.
const FOUNDING_INTERVALS: u32 = lifecycle::FOUNDING_INTERVALS as u32 + 10;

/// How long a client waits before it also tries seeds of the other address family (IPv4 or IPv6).
/// This allows several attempts with the first family.
const FAMILY_DELAY: Duration = Duration::from_secs(1);

impl ClusterBuilder {
    /// Joins. A client whose `max_datagram` differs from the cluster's adopts the cluster's, and
    /// tries once more.
    pub(super) async fn join_on(mut self, runtime: Runtime) -> Result<Cluster, JoinError> {
        self.may_switch_family = self.config.client && self.bind.is_none();
        match self.join_once(&runtime).await {
            Err(JoinError::NotJoined {
                reason: NotReady::Mismatch(_, Mismatch::MaxDatagram { theirs: Some(limit), .. }),
                ..
            }) if self.config.client => {
                self.max_datagram = Some(limit);
                self.join_once(&runtime).await
            }
            result => result,
        }
    }

    async fn join_once(&self, runtime: &Runtime) -> Result<Cluster, JoinError> {
        let begun = Instant::now();
        let cluster = self.launch(runtime, true).await?;
        // Loading a large map takes a while, which must not count against the join timeout.
        let spent = if self.data_dir.is_some() { Duration::ZERO } else { begun.elapsed() };
        let answered = timeout(self.effective_timeout().saturating_sub(spent), async {
            tokio::select! {
                biased;
                _ = cluster.ready_without_map() => None,
                Some(other) = self.join_in_other_family(&cluster) => Some(other),
            }
        });
        let cluster = answered.await.ok().flatten().unwrap_or(cluster);
        if cluster.readiness() == Err(NotReady::Founding) {
            let longest = cluster.config().probe_interval() * FOUNDING_INTERVALS;
            let _checked_below = timeout(longest, cluster.ready()).await;
        }
        if cluster.readiness() == Err(NotReady::CopyingMap) {
            self.copy_map(&cluster).await;
        }
        let Err(reason) = cluster.readiness() else {
            cluster.protocols_started().await;
            return Ok(cluster);
        };
        let connection_error = match &self.socket {
            Some(socket) => socket.latest_failure(),
            None => cluster.shared.monitor.as_ref().and_then(|it| it.latest_failure()),
        };
        let _nothing_was_sent = cluster.leave_within(Duration::ZERO).await;
        Err(JoinError::NotJoined { seeds: self.seeds.clone(), reason, connection_error })
    }

    /// Waits until the node is ready, or its copy of the map has stalled.
    async fn copy_map(&self, cluster: &Cluster) {
        // In a new cluster, the node waits for the stall timeout before it gives up on a silent member.
        let config = cluster.config();
        let limit =
            self.effective_timeout().max(config.stall_timeout + 2 * config.probe_interval());
        let mut before = cluster.map().status();
        while timeout(limit, cluster.ready()).await.is_err() {
            let now = cluster.map().status();
            let is_fetching =
                now.repairing_from.is_some() && now.incomplete_repairs == before.incomplete_repairs;
            if now.changes == before.changes && !is_fetching {
                return;
            }
            before = now;
        }
    }

    /// If no seed answers the client `first`, starts a second client for the seeds of the other
    /// address family.
    async fn join_in_other_family(&self, first: &Cluster) -> Option<Cluster> {
        sleep(FAMILY_DELAY).await;
        let is_seeking =
            matches!(first.readiness(), Err(NotReady::Joining | NotReady::PartialMismatch(..)));
        if !self.may_switch_family || !is_seeking {
            return None;
        }
        let mut resolver = self.resolver().ok()?;
        resolver.find_any(None, self.effective_timeout()).await.ok()?;
        let mut seeds = resolver.addresses(None);
        seeds.retain(|seed| seed.is_ipv4() != first.local_address().is_ipv4());
        if seeds.is_empty() {
            return None;
        }
        let seeds = seeds.iter().map(SocketAddr::to_string).collect();
        let second =
            Self { seeds, ..self.clone() }.launch(&first.shared.runtime, true).await.ok()?;
        let _the_caller_asks_again = second.ready().await;
        Some(second)
    }
}
