//! The in-memory network itself.

mod disks;
mod effects;
mod links;
mod processes;
mod random;
mod resuming;

use std::time::Duration;

use rumormill_tokio::cluster::{Event, MemoryNetwork, Outcome};
use rumormill_tokio::{Key, KeyRing};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::support::*;

/// The traces and the events of an encrypted cluster under faults.
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn run(seed: u64) -> Result<Vec<(Vec<u8>, Vec<Event>)>> {
    let network = MemoryNetwork::new(seed);
    network.set_latency(Duration::from_millis(5), Duration::from_millis(30));
    network.set_loss(0.1);
    let builder = node(&network).keys(KeyRing::new(Key::generate())).record("a test");
    let mut nodes = vec![builder.clone().start().await?];
    for _ in 0..5 {
        nodes.push(builder.clone().seed(nodes[0].address()).start().await?);
    }
    for node in &nodes {
        let _any = node.send(vec![1; 5000]).await?;
    }
    nodes[1].abort().await;
    sleep(secs(20)).await;
    assert!(network.dropped() > network.sent() / 20);
    let record = |node: &rumormill_tokio::Cluster| {
        let mut events = node.events();
        (node.take_trace().expect("it records"), std::iter::from_fn(|| events.try_next()).collect())
    };
    Ok(nodes.iter().map(record).collect())
}

#[test]
fn the_same_seed_gives_the_same_run() -> Result {
    let first = run(1)?;
    assert!(first == run(1)? && first == run(1)?);
    assert!(first != run(2)?);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn latency_applies_to_each_direction_and_a_block_to_one() -> Result {
    let network = MemoryNetwork::new(1);
    network.set_latency(Duration::from_millis(100), Duration::ZERO);
    let [a, b] = cluster(&network).await?;
    let start = Instant::now();
    assert!(matches!(a.send("x").await?, Outcome::Met(_)));
    assert_eq!(start.elapsed(), Duration::from_millis(200), "simulated time");
    network.block(b.address(), a.address());
    assert!(matches!(a.send("y").timeout(secs(1)).await?, Outcome::Open(_)));
    assert_eq!(b.metrics().delivered, 2);
    Ok(())
}

/// The order in which 20 publishers finish that have to wait for the same topic.
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn order_of_publishers() -> Result<Vec<u8>> {
    let [a, b] = cluster(&MemoryNetwork::new(1)).await?;
    let _unread = b.subscribe("topic").await?;
    a.publish("topic", "first").await?;
    let start = Instant::now();
    let publishers = JoinSet::from_iter((0..20).map(|number| {
        let publish = a.publish("topic", vec![number; 500_000]);
        async move { publish.await.map(|_| number).expect("the node runs") }
    }));
    let order = publishers.join_all().await;
    assert!(!start.elapsed().is_zero(), "no publisher was blocked");
    Ok(order)
}

#[test]
fn blocked_publishers_continue_in_the_same_order_in_each_run() -> Result {
    assert_eq!(order_of_publishers()?, order_of_publishers()?);
    Ok(())
}
