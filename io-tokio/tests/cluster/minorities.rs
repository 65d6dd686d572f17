//! A part of the cluster never speaks for the whole, and a healthy majority is not held up.

use std::net::SocketAddr;

use rumormill_tokio::cluster::testing::Link;
use rumormill_tokio::cluster::{All, Cluster, ClusterBuilder, MemoryNetwork, Outcome, Scheduler};
use tokio::time::{Instant, sleep};

use crate::support::*;

const SEEDS: &str = "pods:7101";

fn address(pod: u8) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, pod + 1], 7101))
}

fn pod(network: &MemoryNetwork, number: u8) -> ClusterBuilder {
    node(network).name(format!("pod-{number}")).bind(address(number))
}

async fn pods(
    network: &MemoryNetwork,
    count: u8,
    configure: impl Fn(ClusterBuilder) -> ClusterBuilder,
) -> Result<Vec<Cluster>> {
    network.set_name(SEEDS, (0..count).map(address));
    let mut pods = Vec::new();
    for number in 0..count {
        pods.push(configure(pod(network, number)).seed(SEEDS).start().await?);
    }
    sleep(secs(40)).await;
    Ok(pods)
}

async fn confirms(node: &Cluster) -> bool {
    matches!(node.map().put("key", "").confirmed_by(All).await, Ok(Outcome::Met(_)))
}

#[tokio::test(start_paused = true)]
async fn a_minority_forgets_nobody_until_all_complete_seeds_answer() -> Result {
    let network = MemoryNetwork::new(1);
    let pods = pods(&network, 5, |it| it.scheduler(Scheduler::CompleteSeeds)).await?;
    network.partition((0..2).map(address), (2..5).map(address));
    for pod in &pods[3..] {
        pod.abort().await;
    }
    network.set_name(SEEDS, (0..3).map(address));
    sleep(secs(200)).await;
    assert!(!confirms(&pods[0]).await);
    assert_eq!(pods[0].diagnostics().silent_seeds(), [address(2)]);

    pods[2].abort().await;
    network.set_name(SEEDS, (0..2).map(address));
    sleep(secs(30)).await;
    assert!(confirms(&pods[0]).await);
    assert_eq!(pods[0].diagnostics().silent_seeds(), []);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn partial_seeds_lower_the_floor_only_for_members_that_have_left() -> Result {
    for have_left in [false, true] {
        let network = MemoryNetwork::new(1);
        let pods =
            pods(&network, 7, |it| it.scheduler(Scheduler::PartialSeeds).expected_size(7)).await?;
        for pod in pods[2..].iter().filter(|_| have_left) {
            pod.leave().await?;
        }
        network.partition((0..2).map(address), (2..7).map(address));
        sleep(secs(200)).await;
        assert_eq!(pods[0].map().freshness().is_ok(), have_left);
        pods[1].leave().await?;
        sleep(secs(5)).await;
        assert_eq!(pods[0].freshness().is_ok(), have_left);
    }
    Ok(())
}

/// The retention is 7,200 probe intervals.
fn hurried(builder: ClusterBuilder) -> ClusterBuilder {
    builder.config(config(|it| it.probe_interval = Some(millis(100))))
}

#[tokio::test(start_paused = true)]
async fn only_the_larger_side_of_a_partition_drops_the_other() -> Result {
    let network = MemoryNetwork::new(1);
    let pods = pods(&network, 5, hurried).await?;
    network.partition((0..2).map(address), (2..5).map(address));
    sleep(secs(800)).await;
    assert_eq!([confirms(&pods[0]).await, confirms(&pods[2]).await], [false, true]);
    assert!(pods[0].freshness().is_err());
    network.heal();
    until(|| pods.iter().all(|it| it.freshness().is_ok() && it.members().len() == 5)).await;
    assert!(confirms(&pods[0]).await);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn jobs_that_have_crashed_in_turn_expire_although_they_are_the_majority() -> Result {
    let network = MemoryNetwork::new(1);
    let pods = pods(&network, 3, hurried).await?;
    for number in 3..7 {
        hurried(pod(&network, number)).seed(SEEDS).join().await?.abort().await;
        sleep(secs(5)).await;
    }
    assert!(pods[0].freshness().is_err());
    sleep(secs(800)).await;
    assert!(confirms(&pods[0]).await);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_founder_that_has_moved_is_found_before_it_is_fresh() -> Result {
    for cached in [secs(0), secs(30)] {
        let network = MemoryNetwork::new(1);
        network.set_name(SEEDS, [address(0)]);
        let first = pod(&network, 0).join().await?;
        let _others = [
            pod(&network, 1).seed(SEEDS).join().await?,
            pod(&network, 2).seed(SEEDS).join().await?,
        ];
        assert!(confirms(&first).await);
        sleep(secs(130)).await;
        first.abort().await;
        let moved = pod(&network, 0).bind(address(9)).start().await?;
        sleep(cached).await;
        assert!(moved.map().freshness().is_err());
        network.set_name(SEEDS, [address(9)]);
        let begun = Instant::now();
        until(|| moved.map().freshness().is_ok()).await;
        assert!(moved.map().get("key").is_some());
        assert!(begun.elapsed() < secs(15), "{:?}", begun.elapsed());
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_lone_founder_waits_only_if_it_may_have_members() -> Result {
    let network = MemoryNetwork::new(1);
    for (builder, wait) in
        [(pod(&network, 0), 60), (pod(&network, 1).expected_size(1), 0), (node(&network), 6)]
    {
        let begun = Instant::now();
        let founder = builder.start().await?;
        until(|| founder.map().freshness().is_ok()).await;
        assert_eq!(begun.elapsed().as_secs(), wait);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_member_on_a_bad_link_leaves_the_others_fresh() -> Result {
    for seed in 0..4 {
        let network = MemoryNetwork::new(seed);
        let [healthy @ .., lossy] = cluster::<8>(&network).await?;
        sleep(secs(20)).await;
        network.set_link(lossy.address(), Link::default().loss(0.85));
        for _ in 0..480 {
            sleep(millis(250)).await;
            assert_eq!(healthy.iter().find_map(|it| it.freshness().err()), None, "seed {seed}");
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_broadcast_arrives_after_it_is_no_longer_offered() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b, c] = cluster(&network).await?;
    let mut events = b.events();
    network.partition([b.address()], [a.address(), c.address()]);
    a.broadcast("invalidate").await?;
    sleep(secs(1200)).await;
    network.heal();
    assert_eq!(message(&mut events).await, ("n0".into(), "invalidate".into()));
    Ok(())
}
