//! Handles reads whose answer may be out of date, for example during a partition. Such an answer
//! carries a staleness *mark*, or is refused if the client has set `refuse_stale`.
//!
//! A replica that has never been synchronized would invent its answers. It refuses reads, unless the client
//! has set `allow_stale`.

use std::time::Duration;

use rumormill_tokio::cluster::{NotReady, Stale, Uncertainty};
use tokio::time::timeout;

use super::Service;
use crate::protocol::freshness::{MapMark, Staleness};

/// How long a read waits for the map's first synchronization, in which a newly started node copies
/// the map from a peer.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// Why a read is refused.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StaleRead {
    #[error("{0}; try again later or on another node")]
    Refused(Staleness),
    #[error(
        "the node has never had the whole map ({}); try again later or on another node, or add --allow-stale",
        .0.reason
    )]
    NoCopy(Staleness),
}

impl Service {
    /// The mark for an answer that is derived from the member list. `None` if the list is up to
    /// date.
    pub(crate) fn staleness(&self) -> Option<Staleness> {
        Staleness::of(self.cluster.freshness())
    }

    /// Returns the [mark](Self::staleness), or refuses a stale read if the client has asked for that.
    pub(crate) fn check_members(&self, refuse_stale: bool) -> Result<Option<Staleness>, StaleRead> {
        admit(self.staleness(), refuse_stale)
    }

    /// The mark for a read of the map, after a brief wait for the first synchronization.
    pub(super) async fn map_mark(&self) -> MapMark {
        let is_complete = self.synchronize().await;
        let stale = self.map_staleness();
        let is_lagging = stale == Some(Stale::MapLagging);
        MapMark {
            synchronized: is_complete && !is_lagging && !stale.is_some_and(is_cut_off),
            stale: stale.map(Into::into),
        }
    }

    /// Returns the [mark](Self::map_mark), or refuses the read.
    pub(crate) async fn check_map(
        &self,
        refuse_stale: bool,
        allow_stale: bool,
    ) -> Result<MapMark, StaleRead> {
        let mark = self.map_mark().await;
        let stale = admit(mark.stale, refuse_stale)?;
        if !allow_stale && !self.cluster.map().status().has_copy && !self.is_lone_founder() {
            return Err(StaleRead::NoCopy(stale.unwrap_or(Stale::MapUnsynchronized.into())));
        }
        Ok(MapMark { stale, ..mark })
    }

    /// Whether the node is a founder that has met nobody, and has stopped waiting for a copy of the map.
    fn is_lone_founder(&self) -> bool {
        let cluster = &self.cluster;
        let is_new = cluster.address().ip().is_loopback()
            || cluster.freshness() == Err(Stale::Uncertain(Uncertainty::JustStarted));
        is_new && cluster.readiness().is_ok() && cluster.diagnostics().links().is_empty()
    }

    /// Returns the mark to send at the end of a key listing. `start` is the mark from when the
    /// listing began. A listing reads its keys while it is being sent, so the map may have become
    /// stale in the meantime.
    pub(crate) fn closing_mark(&self, start: MapMark) -> MapMark {
        MapMark {
            stale: start.stale.or_else(|| Staleness::of(self.cluster.map().freshness())),
            ..start
        }
    }

    /// Returns why the node has lost contact with its cluster, and may be missing writes. Returns
    /// `None` while it has contact, and before the first synchronization.
    pub(super) fn cut_off(&self) -> Option<Stale> {
        let cause = self.map_staleness().filter(|cause| is_cut_off(*cause));
        cause.filter(|_| self.cluster.map().status().synchronized)
    }

    /// Why the map may be stale. After a partition, the node joins again while its replica is outdated.
    fn map_staleness(&self) -> Option<Stale> {
        let map = self.cluster.map();
        let cause = map.freshness().err()?;
        let is_joining = matches!(
            cause,
            Stale::NotReady(NotReady::Joining | NotReady::NoSeedAddress)
                | Stale::MembersUnsynchronized
        );
        let is_returning = is_joining && map.status().outdated;
        Some(if is_returning { Stale::MapOutdated } else { cause })
    }

    /// Waits briefly for the first synchronization, and returns whether the local copy of the map
    /// is complete. A copy that has reached its capacity counts as incomplete. A lone founder
    /// does not wait.
    async fn synchronize(&self) -> bool {
        let map = self.cluster.map();
        let status = map.status();
        if status.synchronized || status.full {
            return !status.full;
        }
        !self.is_lone_founder() && timeout(READ_TIMEOUT, map.synchronized()).await == Ok(Ok(()))
    }
}

pub(super) fn admit(
    stale: Option<Staleness>,
    refuse_stale: bool,
) -> Result<Option<Staleness>, StaleRead> {
    match stale {
        Some(stale) if refuse_stale => Err(StaleRead::Refused(stale)),
        stale => Ok(stale),
    }
}

/// Whether `cause` means that the node is known to have lost contact with its cluster. If so, a
/// read of the map is marked as not synchronized.
fn is_cut_off(cause: Stale) -> bool {
    match cause {
        // A node may be joining without having lost contact. For example, in overlay mode it starts
        // to join again after all other members have left normally.
        Stale::NotReady(
            NotReady::Joining
            | NotReady::NoSeedAddress
            | NotReady::SeedNotJoined
            | NotReady::SeedLeadsBack(_)
            | NotReady::SeedElsewhere(_)
            | NotReady::Founding,
        ) => false,
        Stale::NotReady(_) | Stale::Uncertain(_) | Stale::MapOutdated => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use rumormill_tokio::cluster::testing::Link;
    use rumormill_tokio::cluster::{Cluster, Config, MemoryNetwork};
    use tokio::time::sleep;

    use super::*;
    use crate::service::Result;

    async fn until(condition: impl Fn() -> bool) -> Result<()> {
        let polling = async {
            while !condition() {
                sleep(Duration::from_millis(10)).await;
            }
        };
        Ok(timeout(Duration::from_secs(300), polling).await?)
    }

    async fn five(network: &MemoryNetwork, expected_size: Option<u32>) -> Result<Vec<Cluster>> {
        let mut config = Config::default();
        config.expected_size = expected_size;
        let builder = Cluster::builder().config(config).network(network);
        let mut nodes = vec![builder.clone().join().await?];
        for _ in 1..5 {
            nodes.push(builder.clone().seed(nodes[0].address()).join().await?);
        }
        until(|| nodes.iter().all(|it| it.map().status().synchronized && live(it) == 5)).await?;
        Ok(nodes)
    }

    fn live(node: &Cluster) -> usize {
        node.members().iter().filter(|member| member.is_live()).count()
    }

    fn cause(node: &Cluster) -> Option<Stale> {
        Service::new(node).cut_off()
    }

    #[tokio::test(start_paused = true)]
    async fn the_smaller_side_of_a_partition_is_cut_off_until_it_heals() -> Result<()> {
        for (size, expected) in [
            (1, Stale::NotReady(NotReady::Isolated)),
            (2, Stale::Uncertain(Uncertainty::NoMajority { live: 2, known: 5 })),
        ] {
            let network = MemoryNetwork::new(1);
            let nodes = five(&network, None).await?;
            let (few, most) = nodes.split_at(size);
            network.partition(few.iter().map(Cluster::address), most.iter().map(Cluster::address));
            until(|| live(&few[0]) == few.len() && live(&most[0]) == most.len()).await?;
            assert_eq!((cause(&few[0]), cause(&most[0])), (Some(expected), None));
            most[0].map().put("k", "v").await?;
            sleep(Duration::from_secs(30)).await;
            network.heal();
            until(|| cause(&few[0]).is_none()).await?;
            assert!(few[0].map().get("k").is_some());
        }
        Ok(())
    }

    #[tokio::test(start_paused = true)]
    async fn a_lagging_replica_is_not_fit_for_an_export_but_is_not_cut_off() -> Result<()> {
        let network = MemoryNetwork::new(1);
        let nodes = five(&network, None).await?;
        network.set_link(nodes[4].address(), Link::default().rate(1_000_000));
        for key in 0..100 {
            nodes[0].map().put(key.to_string(), vec![0; 10_000]).await?;
        }
        sleep(Duration::from_secs(3)).await;
        let mark = Service::new(&nodes[4]).map_mark().await;
        assert!(!mark.synchronized && mark.stale.is_some_and(|it| it.cause == "lagging"));
        assert_eq!(cause(&nodes[4]), None);
        until(|| nodes[4].map().freshness().is_ok()).await?;
        assert_eq!(nodes[4].map().status().keys, 100);
        Ok(())
    }

    #[tokio::test(start_paused = true)]
    async fn members_that_leave_cut_no_node_off() -> Result<()> {
        for (expected_size, last) in [(None, 0), (None, 4), (Some(5), 0), (Some(5), 4)] {
            let mut nodes = five(&MemoryNetwork::new(1), expected_size).await?;
            let last = nodes.remove(last);
            while let Some(node) = nodes.pop() {
                node.leave().await?;
                until(|| live(&last) == nodes.len() + 1).await?;
                assert_eq!(cause(&last), None, "{expected_size:?}");
            }
            sleep(Duration::from_secs(30)).await;
            assert_eq!(cause(&last), None, "silence is no sign of a partition now");
        }
        Ok(())
    }
}
