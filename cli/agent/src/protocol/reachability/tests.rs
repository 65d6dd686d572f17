//! The results of tests on an in-memory network, as the command, HTTP and the page get them.

use std::net::SocketAddr;
use std::time::Duration;

use rumormill_tokio::cluster::{Cluster, ClusterBuilder, Config, MemoryNetwork};
use tokio::time::sleep;

use super::Reachability;
use crate::service::{Result, Service};

const MINUTE: Duration = Duration::from_secs(60);

fn address(host: u16) -> SocketAddr {
    ([127, 0, 0, 1], 7100 + host).into()
}

/// The node `nHOST`. All nodes but the first have the first as their seed.
fn node(network: &MemoryNetwork, host: u16) -> ClusterBuilder {
    let node = Cluster::builder().network(network).name(format!("n{host}")).bind(address(host));
    node.seeds((host != 1).then_some(address(1)))
}

fn expecting(size: u32) -> Config {
    let mut config = Config::default();
    config.expected_size = Some(size);
    config
}

/// Starts the nodes, and gives them a minute to join.
async fn start(nodes: impl IntoIterator<Item = ClusterBuilder>) -> Result<Vec<Cluster>> {
    let mut started = Vec::new();
    for node in nodes {
        started.push(node.start().await?);
    }
    sleep(MINUTE).await;
    Ok(started)
}

async fn test(node: &Cluster) -> Result<Reachability> {
    Ok(Service::new(node).reachability().await?)
}

/// Checks that a test fails, for the reason in the node's status, and that this names a firewall.
async fn assert_incomplete(node: &Cluster, beginning: &str) -> Result<Reachability> {
    let result = test(node).await?;
    let reason = &result.conclusion[0];
    assert!(reason.starts_with(beginning) && reason.contains("firewall"), "{result:?}");
    assert!(!result.healthy);
    assert_eq!(result.incomplete.as_ref(), Some(reason));
    assert_eq!(Service::new(node).status().incomplete, result.incomplete);
    Ok(result)
}

#[tokio::test(start_paused = true)]
async fn a_node_with_a_closed_port_fails_the_test_until_the_port_is_opened() -> Result<()> {
    let network = MemoryNetwork::new(7);
    network.block(address(1), address(2));
    let nodes = start([node(&network, 1), node(&network, 2)]).await?;
    assert_incomplete(&nodes[1], "no seed in --join answers").await?;

    network.heal();
    sleep(MINUTE).await;
    assert_eq!(test(&nodes[1]).await?.conclusion, ["all 2 members reach each other"]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_expected_member_is_missed_unless_it_has_left() -> Result<()> {
    let network = MemoryNetwork::new(7);
    let member = |host| node(&network, host).config(expecting(3));
    let nodes = start([member(1), member(2)]).await?;
    assert_incomplete(&nodes[0], "the node knows only 2 of 3 expected members").await?;

    let third = start([member(3)]).await?;
    assert!(test(&nodes[0]).await?.healthy);
    third[0].leave().await?;
    sleep(MINUTE).await;
    assert!(test(&nodes[0]).await?.healthy);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn remembered_members_are_listed_as_absent_until_they_are_forgotten() -> Result<()> {
    let network = MemoryNetwork::new(7);
    network.simulate_disks();
    let first = node(&network, 1).data_dir("n1");
    for node in start([first.clone(), node(&network, 2)]).await? {
        node.abort().await;
    }
    let restarted = start([first]).await?;
    let result = assert_incomplete(&restarted[0], "").await?;
    assert_eq!(result.absent[0].name, "n2");
    assert!(result.conclusion[1].starts_with("remembered, but absent: n2;"), "{result:?}");

    restarted[0].forget("n2")?;
    sleep(MINUTE).await;
    assert!(test(&restarted[0]).await?.healthy);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_lone_founder_is_healthy_and_a_silent_seed_is_only_named() -> Result<()> {
    let network = MemoryNetwork::new(7);
    let founder = node(&network, 1).start().await?;
    let alone = test(&founder).await?;
    assert!(alone.healthy && alone.conclusion[1].contains("firewalls"), "{alone:?}");

    let joined = start([node(&network, 2).seed(address(9))]).await?;
    let result = test(&joined[0]).await?;
    assert!(result.healthy && result.conclusion[1].contains("127.0.0.1:7109"), "{result:?}");
    assert_eq!(result.silent_seeds, [address(9)]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_member_behind_a_firewall_suspects_its_own_link() -> Result<()> {
    let network = MemoryNetwork::new(7);
    let nodes = start((1..=3).map(|host| node(&network, host))).await?;
    network.partition([address(1), address(2)], [address(3)]);
    sleep(MINUTE).await;

    let outside = test(&nodes[0]).await?.conclusion;
    let advice = "listed as failed, and silent: n3; check firewalls first;";
    assert!(outside[0].starts_with(advice), "{outside:?}");
    let inside = test(&nodes[2]).await?.conclusion;
    assert!(inside[0].contains("its own link may be at fault; check the firewall"), "{inside:?}");
    assert!(!inside.concat().contains("forget"), "{inside:?}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_zone_behind_a_firewall_suspects_its_own_side() -> Result<()> {
    let network = MemoryNetwork::new(7);
    let zone = |host| if host <= 3 { "a" } else { "b" };
    let nodes = start((1..=5).map(|host| node(&network, host).zone(zone(host)))).await?;
    network.partition([1, 2, 3].map(address), [4, 5].map(address));
    sleep(MINUTE).await;

    let outside = test(&nodes[0]).await?.conclusion;
    assert!(outside[0].contains("n4, n5; check firewalls first;"), "{outside:?}");
    let inside = test(&nodes[4]).await?.conclusion;
    assert!(inside[0].ends_with("check the firewalls around zone b"), "{inside:?}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn half_of_a_cluster_is_not_advised_to_forget_the_other() -> Result<()> {
    let network = MemoryNetwork::new(7);
    let zone = |host| if host <= 2 { "a" } else { "b" };
    let nodes = start((1..=4).map(|host| node(&network, host).zone(zone(host)))).await?;
    network.partition([1, 2].map(address), [3, 4].map(address));
    sleep(MINUTE).await;

    let conclusion = test(&nodes[0]).await?.conclusion;
    assert!(conclusion[0].ends_with("check the firewalls around zone a"), "{conclusion:?}");
    assert!(!conclusion.concat().contains("forget"), "{conclusion:?}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_test_that_meets_another_is_no_success() -> Result<()> {
    let network = MemoryNetwork::new(7);
    let nodes = start([node(&network, 1), node(&network, 2)]).await?;
    let later = async {
        sleep(Duration::from_secs(1)).await;
        test(&nodes[1]).await
    };
    let (first, second) = tokio::join!(test(&nodes[0]), later);
    let second = second?;
    assert!(first?.healthy && !second.healthy);
    assert!(second.conclusion[0].contains("another test is running"), "{second:?}");
    Ok(())
}
