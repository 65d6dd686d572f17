//! The memory of subscriptions that are not read, as the allocator sees it.

use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::topics::{Delivery, Overflow, SubscriptionId};

use super::*;
use crate::counting::HEAP;

const TOTAL: usize = 4 << 20;

/// Node 0 publishes, and node 1 subscribes. A window holds 32 KiB, and a subscription 2 MiB.
fn two_nodes() -> Network {
    let mut config = Config::default();
    (config.limits.shrink_services, config.subscription_capacity) = (4, (TOTAL as u64) << 4);
    joined(2, &config)
}

fn subscribe(nodes: &mut Network, topic: &str, overflow: Overflow) -> SubscriptionId {
    let id = nodes.endpoints[1].subscribe_with(nodes.now, topic, overflow).expect("it is valid");
    nodes.until(|it| it.endpoints[1].is_established(id));
    id
}

/// Publishes `count` messages of `length` bytes to each topic. Returns how much the heap grew.
fn feed(nodes: &mut Network, topics: &[String], count: usize, length: usize) -> usize {
    let (before, mut left) = (HEAP.get().0, vec![count; topics.len()]);
    nodes.until(|it| {
        for (topic, left) in topics.iter().zip(&mut left) {
            while *left > 0 && it.endpoints[0].publish(it.now, topic, vec![0; length]).is_ok() {
                *left -= 1;
            }
        }
        left.iter().all(|left| *left == 0)
    });
    nodes.wait(1000 * MS);
    (HEAP.get().0 - before).max(0) as usize
}

/// Reads up to `most` deliveries. Returns the numbers of delivered and of missed messages.
fn take(nodes: &mut Network, id: SubscriptionId, most: usize) -> (usize, usize) {
    let deliveries = (0..most).map_while(|_| nodes.endpoints[1].poll_subscription(nodes.now, id));
    deliveries.fold((0, 0), |(delivered, missed), delivery| match delivery {
        Delivery::Missed { count, .. } => (delivered, missed + count as usize),
        _ => (delivered + 1, missed),
    })
}

fn topics(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("feed.{number}")).collect()
}

#[test]
fn stalled_subscriptions_share_their_payloads() {
    let mut nodes = two_nodes();
    // Both reading and unsubscribing must free the memory, or a later round would miss messages.
    for length in [1000, 20_000, 200_000] {
        let ids = [(); 10].map(|()| subscribe(&mut nodes, "feed.*", Overflow::Wait));
        let count = 1_800_000 / length;
        let growth = feed(&mut nodes, &topics(1), count, length);
        assert!((1_500_000..2_600_000).contains(&growth), "{length}: {growth}");
        ids[..5].iter().for_each(|id| assert_eq!(take(&mut nodes, *id, usize::MAX), (count, 0)));
        ids.into_iter().for_each(|id| nodes.endpoints[1].unsubscribe(nodes.now, id));
    }
    assert_eq!(nodes.warnings(1), []);
}

#[test]
fn stalled_subscriptions_stay_within_the_total_and_only_they_miss_messages() {
    for (stalled, count, length) in [(10, 1000, 1000), (10, 50, 20_000), (100, 100, 1000)] {
        let (mut nodes, topics) = (two_nodes(), topics(stalled));
        let ids = Vec::from_iter(topics.iter().map(|it| subscribe(&mut nodes, it, Overflow::Wait)));
        let growth = feed(&mut nodes, &topics, count, length);
        // Each subscription can have one window in flight when it asks for a pause.
        assert!((TOTAL / 2..TOTAL + stalled * (32 << 10)).contains(&growth), "{growth}");
        let warning = nodes.warnings(1)[0].to_string();
        assert!(warning.contains("\"feed.") && warning.ends_with("raise subscription_capacity"));

        let slow = subscribe(&mut nodes, "slow", Overflow::Wait);
        let (mut sent, mut read) = (0, 0);
        nodes.until(|it| {
            while it.endpoints[0].publish(it.now, "slow", vec![0; 1000]).is_ok() {
                sent += 1;
            }
            let (delivered, missed) = take(it, slow, 1);
            read += delivered;
            assert!(missed == 0 && sent < read + 100, "{missed} missed, {sent} sent, {read} read");
            read == 700
        });
        for id in ids {
            let (delivered, missed) = take(&mut nodes, id, usize::MAX);
            assert_eq!(delivered + missed, count);
        }
    }
}

#[test]
fn stalled_subscriptions_that_keep_the_latest_shrink_to_the_total() {
    let (mut nodes, topics) = (two_nodes(), topics(100));
    topics.iter().for_each(|it| _ = subscribe(&mut nodes, it, Overflow::Drop));
    let before = HEAP.get().0;
    assert!(feed(&mut nodes, &topics, 4, 20_000) > TOTAL);
    for _ in 0..2 {
        nodes.wait(5000 * MS);
        feed(&mut nodes, &topics, 1, 20_000);
    }
    let growth = (HEAP.get().0 - before) as usize;
    assert!(growth < TOTAL, "{growth}");
}
