//! Members that have left do not count towards a majority, even after their records have expired.

use rumormill_tokio::cluster::MemberState;

use super::*;
use crate::support::{config, secs};

/// Adds a node to a cluster that expects `size` members.
async fn add(network: &MemoryNetwork, nodes: &mut Vec<Cluster>, size: u32) -> Result {
    let builder = node(network).config(config(|it| it.expected_size = Some(size)));
    nodes.push(builder.seeds(nodes.last().map(Cluster::address)).join().await?);
    sleep(secs(10)).await;
    Ok(())
}

async fn start(network: &MemoryNetwork, size: u32) -> Result<Vec<Cluster>> {
    let mut nodes = Vec::new();
    for _ in 0..size {
        add(network, &mut nodes, size).await?;
    }
    Ok(nodes)
}

/// Checks that the freshness does not change until `node` has dropped the records of all members that have left.
async fn check_expiry(node: &Cluster, is_fresh: bool) {
    sleep(MINUTE).await;
    for _ in 0..10_000 {
        assert_eq!(node.freshness().is_ok(), is_fresh, "{:?}", node.members());
        if node.members().iter().all(|it| it.state() != MemberState::Left) {
            return assert!(
                timeout(MINUTE, node.freshness_changed(node.freshness())).await.is_err()
            );
        }
        sleep(secs(1)).await;
    }
    panic!("the records have not expired");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow; `.ci/run slow` runs it"]
async fn a_cluster_that_has_scaled_down_stays_fresh() -> Result {
    let nodes = start(&MemoryNetwork::new(1), 6).await?;
    for node in &nodes[2..] {
        node.leave().await?;
    }
    check_expiry(&nodes[0], true).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
#[ignore = "slow; `.ci/run slow` runs it"]
async fn half_of_a_cluster_stays_stale_after_rolling_updates() -> Result {
    let network = MemoryNetwork::new(1);
    let mut nodes = start(&network, 4).await?;
    nodes.remove(1).leave().await?;
    add(&network, &mut nodes, 4).await?;
    add(&network, &mut nodes, 4).await?;
    nodes.remove(1).leave().await?;
    sleep(MINUTE).await;
    for node in &nodes[2..] {
        node.abort().await;
    }
    check_expiry(&nodes[0], false).await;
    Ok(())
}
