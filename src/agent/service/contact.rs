//! Whether the writes of the cluster still reach this node, as far as it knows.

use super::Service;
use crate::cluster::{MemberState, NotReady, Recipients, SendError, Uncertainty};

/// Why other members may have made writes that this node lacks.
#[derive(PartialEq, Debug, thiserror::Error)]
pub(in crate::agent) enum CutOff {
    #[error(transparent)]
    NotReady(NotReady),
    #[error(transparent)]
    Uncertain(Uncertainty),
    #[error("it has only just reached the other members again, and is catching up")]
    Outdated,
}

impl Service {
    /// A node that has yet to synchronise its map has no contact to lose.
    pub(super) fn check_contact(&self) -> Result<(), CutOff> {
        if !self.cluster.map().status().synchronized {
            return Ok(());
        }
        match self.cluster.readiness() {
            Ok(()) | Err(NotReady::StoreFailed) => {}
            // A node of an overlay returns to its seeds when all others have left.
            Err(NotReady::Joining | NotReady::SeedNotJoined | NotReady::Founding) => {}
            Err(cause) => return Err(CutOff::NotReady(cause)),
        }
        match self.cluster.check_members(&Recipients::live().into()) {
            Err(SendError::Uncertain(Uncertainty::NoMajority { live, known }))
                if self.is_majority_of_the_rest(live as usize, known as usize) =>
            {
                Ok(())
            }
            Err(SendError::Uncertain(cause)) => Err(CutOff::Uncertain(cause)),
            _ if self.cluster.map().status().outdated => Err(CutOff::Outdated),
            _ => Ok(()),
        }
    }

    /// The expected size still counts members that have left, but those make no writes.
    fn is_majority_of_the_rest(&self, live: usize, expected: usize) -> bool {
        let members = self.cluster.members();
        let count = |state| members.iter().filter(|member| member.state() == state).count();
        let missing = count(MemberState::Failed) + self.cluster.absent_members().len();
        // The last node stays isolated after failures, so it needs no list to know that the others have left.
        live > missing && (live == 1 || 2 * live + count(MemberState::Left) > expected)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::{sleep, timeout};

    use super::*;
    use crate::agent::service::Result;
    use crate::cluster::{Cluster, Config, MemoryNetwork};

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

    fn cause(node: &Cluster) -> Option<CutOff> {
        Service::new(node).check_contact().err()
    }

    #[tokio::test(start_paused = true)]
    async fn the_smaller_side_of_a_partition_is_cut_off_until_it_heals() -> Result<()> {
        for (size, expected) in [
            (1, CutOff::NotReady(NotReady::Isolated)),
            (2, CutOff::Uncertain(Uncertainty::NoMajority { live: 2, known: 5 })),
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
