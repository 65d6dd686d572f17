//! A publisher that does not know of a subscription causes a gap, if the subscription is older than the
//! contact of the two nodes.

use std::time::Duration;

use rumormill_tokio::cluster::topics::Subscription;
use rumormill_tokio::cluster::{Cluster, MemoryNetwork};
use tokio::time::{sleep, timeout};

use super::next;
use crate::support::*;

const GAP: &str = "new ?: 0 missed";

/// All that the subscription yields until it is idle.
async fn drain(subscription: &mut Subscription) -> Vec<String> {
    let mut deliveries = Vec::new();
    while let Ok(delivery) = timeout(secs(60), next(subscription)).await {
        deliveries.push(delivery);
    }
    deliveries
}

/// Starts a node, which publishes this many numbers, one in each second.
async fn publisher(network: &MemoryNetwork, seed: &Cluster, messages: u64) -> Result<Cluster> {
    let publisher = node(network).name("new").seed(seed.address()).join().await?;
    for number in 0..messages {
        publisher.publish("a", number.to_string()).await?;
        sleep(secs(1)).await;
    }
    Ok(publisher)
}

/// What an old subscription yields if its node is paused while a publisher starts. The pause begins
/// `before` the publisher starts, and ends `after` that.
async fn with_pause(before: Duration, after: Duration, messages: u64) -> Result<Vec<String>> {
    let network = MemoryNetwork::new(1);
    let [seed, _other, subscriber] = cluster(&network).await?;
    let mut subscription = subscriber.subscribe("a").await?;
    sleep(secs(20)).await;
    network.pause(subscriber.address())?;
    sleep(before).await;
    let resume = async {
        sleep(after).await;
        network.resume(subscriber.address())
    };
    let (resumed, publisher) = tokio::join!(resume, publisher(&network, &seed, messages));
    resumed?;
    let _publisher = publisher?;
    let deliveries = drain(&mut subscription).await;
    let gaps = deliveries.iter().filter(|it| *it == GAP).count();
    assert_eq!(subscriber.metrics().topic_messages_missed, gaps as u64);
    Ok(deliveries)
}

#[tokio::test(start_paused = true)]
async fn a_paused_subscriber_learns_that_it_has_missed_a_new_publisher() -> Result {
    for (before, after) in [(0, 8), (0, 20), (30, 3), (30, 20)] {
        let deliveries = with_pause(secs(before), secs(after), 40).await?;
        let gaps = deliveries.iter().take_while(|it| *it == GAP).count();
        let first = 40 - (deliveries.len() - gaps);
        let rest = (first..40).map(|number| format!("new a: {number}"));
        assert!(gaps > 0 && 0 < first && first < 40, "{before} {after}: {deliveries:?}");
        assert_eq!(deliveries[gaps..], Vec::from_iter(rest));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_gap_is_reported_even_if_no_message_follows() -> Result {
    for before in [0, 30] {
        let mut deliveries = with_pause(secs(before), secs(30), 1).await?;
        deliveries.dedup();
        assert_eq!(deliveries, [GAP]);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_pause_within_the_stall_timeout_causes_no_gap() -> Result {
    assert_eq!(with_pause(secs(0), secs(2), 2).await?, ["new a: 0", "new a: 1"]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_lone_founder_learns_what_it_has_missed_of_the_cluster_that_it_joins() -> Result {
    let network = MemoryNetwork::new(1);
    let [seed] = cluster(&network).await?;
    let publisher = publisher(&network, &seed, 1).await?;
    let founder = node(&network).name("founder").join().await?;
    let mut subscription = founder.subscribe("a").await?;
    publisher.publish("a", "unseen").await?;
    founder.set_seeds([seed.address()])?;
    assert_eq!(next(&mut subscription).await, GAP);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_that_joins_a_busy_publisher_reports_no_gap() -> Result {
    for seed in 0..10 {
        let network = MemoryNetwork::new(seed);
        let [first] = cluster(&network).await?;
        let publisher = publisher(&network, &first, 2).await?;
        network.set_loss(0.1);
        let joiner = node(&network).name("joiner").seed(first.address()).start().await?;
        let during_join = joiner.subscribe("a").await?;
        let after_join = joiner.subscribe("a").await?;
        publisher.publish("a", "last").await?;
        for mut subscription in [during_join, after_join] {
            assert_eq!(drain(&mut subscription).await, ["new a: last"], "seed {seed}");
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_short_lived_publisher_tells_a_silent_subscriber_of_the_gap_or_reports_it() -> Result {
    for (patience, is_told) in [(secs(10), true), (millis(100), false)] {
        let network = MemoryNetwork::new(1);
        let [seed, _other, subscriber] = cluster(&network).await?;
        let mut subscription = subscriber.subscribe("a").await?;
        let publisher = node(&network).name("new").seed(seed.address()).start().await?;
        network.block(publisher.address(), subscriber.address());
        network.block(subscriber.address(), publisher.address());
        until(|| publisher.readiness().is_ok()).await;
        publisher.publish("a", "0").await?;
        let heal = async {
            sleep(secs(3)).await;
            network.heal();
        };
        let (left, ()) = tokio::join!(publisher.leave_within(patience), heal);
        assert_eq!(left.is_ok(), is_told);
        assert_eq!(drain(&mut subscription).await.contains(&GAP.into()), is_told);
    }
    Ok(())
}
