//! One slow link or reader delays no other subscriber, and loses nothing by its allowance.

use std::time::Duration;

use rumormill_tokio::cluster::testing::Link;
use rumormill_tokio::cluster::topics::Overflow;
use tokio::task::JoinHandle;
use tokio::time::sleep_until;

use super::*;

/// A publisher's loop, which sends one message to each of its topics in every round.
#[derive(Clone, Copy)]
struct Feed {
    begun: Instant,
    rounds: u32,
    interval: Duration,
    length: usize,
}

impl Feed {
    fn new(bytes_per_second: usize, length: usize, seconds: usize) -> Self {
        let rounds = (bytes_per_second * seconds / length) as u32;
        Self { begun: Instant::now(), rounds, interval: secs(seconds as u64) / rounds, length }
    }

    async fn publish(self, node: &Cluster, topics: &[&str]) -> Result {
        for round in 0..self.rounds {
            sleep_until(self.begun + self.interval * round).await;
            for topic in topics {
                node.publish(*topic, round.to_le_bytes().repeat(self.length / 4)).await?;
            }
        }
        Ok(())
    }

    /// Reads every message in order, and returns the longest delay since a message was due.
    fn read(self, mut subscription: Subscription) -> JoinHandle<Duration> {
        tokio::spawn(async move {
            let mut delay = Duration::ZERO;
            for round in 0..self.rounds {
                assert!(payload(&mut subscription).await.starts_with(&round.to_le_bytes()));
                delay = delay.max((self.begun + self.interval * round).elapsed());
            }
            delay
        })
    }
}

async fn payload(subscription: &mut Subscription) -> Bytes {
    match timeout(secs(300), subscription.next()).await {
        Ok(Some(Delivery::Message { payload, .. })) => payload,
        other => panic!("{other:?}"),
    }
}

/// Nodes whose limits are a sixteenth of the defaults: 32 KiB for a window, 512 KiB for an
/// allowance, and 2 MiB for a subscription.
async fn small_cluster<const N: usize>() -> Result<[Cluster; N]> {
    let builder = node(&MemoryNetwork::new(1)).config(config(|it| it.limits.shrink_services = 4));
    let mut nodes = Vec::<Cluster>::new();
    for _ in 0..N {
        nodes.push(builder.clone().seeds(nodes.first().map(Cluster::address)).join().await?);
    }
    until(|| nodes.iter().all(|node| node.members().len() == N)).await;
    Ok(nodes.try_into().expect("there are N"))
}

/// Publishes messages of 10 kB until one has waited for a second, and returns how many were sent.
/// The reader of `busy` reports progress meanwhile.
async fn fill(node: &Cluster, topic: &str, busy: &[Subscription]) -> usize {
    for sent in 0..1000 {
        busy.iter().for_each(Subscription::report_progress);
        if timeout(secs(1), node.publish(topic, vec![0; 10_000])).await.is_err() {
            return sent;
        }
    }
    panic!("there is no backpressure");
}

#[tokio::test(start_paused = true)]
async fn a_degraded_subscriber_delays_no_other_topic() -> Result {
    let link = Link::default();
    for (link, length) in
        [(link.rate(256_000), 1000), (link.delay(millis(750)), 1000), (link.rate(256_000), 500_000)]
    {
        let network = MemoryNetwork::new(1);
        let [a, b, c] = cluster(&network).await?;
        let subscriptions = [b.subscribe("b").await?, c.subscribe("c").await?];
        a.publish("nobody", "").await?;
        network.set_link(c.address(), link);
        let feed = Feed::new(220_000, length, 10);
        let [healthy, degraded] = subscriptions.map(|it| feed.read(it));
        feed.publish(&a, &["b", "c"]).await?;
        let (healthy, degraded) = (healthy.await?, degraded.await?);
        println!("{link:?}: {healthy:?}, {degraded:?}");
        assert!(healthy < secs(1) && degraded > secs(10));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_suspended_reader_delays_no_other_subscription() -> Result {
    for (node, topics, length) in [
        (2, &["a"][..], 10_000),
        (2, &["a", "b"], MAX_MESSAGE),
        (1, &["a"], MAX_MESSAGE),
        (1, &["a", "b"], 10_000),
        (0, &["a"], 10_000),
    ] {
        let nodes = cluster::<3>(&MemoryNetwork::new(2)).await?;
        let healthy = nodes[1].subscribe("a").await?;
        let suspended = nodes[node].subscribe(topics[topics.len() - 1]).await?;
        let feed = Feed::new(1_000_000, length, 11);
        let healthy = feed.read(healthy);
        feed.publish(&nodes[0], topics).await?;
        let delay = healthy.await?;
        println!("on node {node}, {topics:?}, {length} bytes: {delay:?}");
        assert!(delay < secs(1));
        feed.read(suspended).await?;
    }
    Ok(())
}

/// Together, the allowances exceed the capacity of the subscription.
#[tokio::test(start_paused = true)]
async fn a_slow_reader_gets_the_allowances_of_many_publishers() -> Result {
    let [slow, healthy, publishers @ ..] = small_cluster::<8>().await?;
    let mut busy = [slow.subscribe("a").await?];
    let _healthy = healthy.subscribe_with("a", Overflow::Drop).await?;
    let mut sent = 0;
    for publisher in publishers {
        sent += fill(&publisher, "a", &busy).await;
        tokio::spawn(async move { publisher.leave().await });
    }
    assert!((300..400).contains(&sent), "{sent}");
    for _ in 0..sent {
        sleep(millis(100)).await;
        payload(&mut busy[0]).await;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_publisher_with_a_deadline_hands_a_slow_reader_its_backlog() -> Result {
    for deadline in [secs(1), secs(3)] {
        let [a, slow, healthy] = small_cluster().await?;
        let mut busy = [slow.subscribe("a").await?];
        let _healthy = healthy.subscribe_with("a", Overflow::Drop).await?;
        let sent = fill(&a, "a", &busy).await;
        a.leave_within(deadline).await?;
        assert!(sent > 50 && a.unflushed().is_none());
        for _ in 0..sent {
            payload(&mut busy[0]).await;
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn full_backlogs_cost_other_topics_no_message() -> Result {
    let [a, healthy, slow @ ..] = small_cluster::<7>().await?;
    let _recent = healthy.subscribe("recent").await?;
    a.publish("recent", "").await?;
    let (mut busy, mut has_allowance) = (Vec::new(), Vec::new());
    for (node, topic) in slow.iter().zip(["0", "1", "2", "3", "4"]) {
        busy.push(node.subscribe(topic).await?);
        has_allowance.push(fill(&a, topic, &busy).await > 40);
    }
    assert_eq!(has_allowance, [true, true, true, true, false]);

    for overflow in [Overflow::Wait, Overflow::Drop] {
        let burst = Feed { interval: Duration::ZERO, ..Feed::new(300_000, 10_000, 1) };
        let readers = [healthy.subscribe("a").await?, slow[0].subscribe("a").await?];
        let readers = readers.map(|it| burst.read(it));
        for round in 0..burst.rounds {
            a.publish("a", round.to_le_bytes().repeat(2500)).overflow(overflow).await?;
        }
        for reader in readers {
            assert!(reader.await? < secs(1));
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn unanswered_confirmations_block_no_other_topic() -> Result {
    let network = MemoryNetwork::new(3);
    let [a, b, c] = cluster(&network).await?;
    let _subscriptions = (b.subscribe("b").await?, c.subscribe("c.*").await?);
    a.publish("nobody", "").await?;
    network.pause(c.address())?;
    for number in 0..2100 {
        tokio::spawn(a.publish(format!("c.{number}"), "").confirmed_by(All).into_future());
    }
    sleep(millis(10)).await;
    assert_eq!(a.metrics().published, 1 + 1000);
    let outcome = a.publish("b", "").confirmed_by(All).timeout(millis(100)).await?;
    assert!(matches!(outcome, Outcome::Met(_)));
    Ok(())
}
