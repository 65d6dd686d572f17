//! An application's own tests: random faults, a shard's last holder, and a sampled check.

use std::time::Duration;

use rumormill::Cluster;
use rumormill::bytes::Bytes;
use rumormill::cluster::MemoryNetwork;
use rumormill::cluster::placement::{Call, Options, ShardState};
use rumormill::cluster::testing::{Error, FaultTest, spawn};
use rumormill::models::ClusterCheck;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::sleep;

use super::Result;
use crate::v0_1_3::application::Total;

const SECOND: Duration = Duration::from_secs(1);

/// The report of a test that fails after its faults. Its nodes do not wait to join, so the times of
/// the faults depend on the seed alone.
async fn report(seed: u64) -> String {
    let test = FaultTest::new(seed, |builder, index| async move {
        let node = builder.data_dir(format!("data-{index}")).start().await?;
        spawn(&node, std::future::pending());
        Ok(node)
    });
    let running = test.run(async |cluster| -> Result<(), Error> {
        cluster.inject_faults(40 * SECOND).await?;
        Err("on purpose".into())
    });
    format!("{}\n", running.await.expect_err("it fails on purpose"))
}

#[tokio::test(start_paused = true)]
async fn seeds_keep_their_faults() {
    let mut reports = String::new();
    for seed in 0..6 {
        reports += &report(seed).await;
    }
    assert_eq!(reports, include_str!("data/faults.txt"));
}

/// Counts its ticks, and stores their number if no member takes it.
struct Ticks {
    count: u8,
    store: UnboundedSender<u8>,
}

impl ShardState for Ticks {
    async fn call(&mut self, _: Call) -> Result<Bytes, Error> {
        Ok(Bytes::new())
    }

    async fn stop(&mut self) -> Result<Bytes, Error> {
        Ok(Bytes::new())
    }

    async fn merge(&mut self, _: Bytes) -> Result<(), Error> {
        Ok(())
    }

    async fn stop_as_last_holder(&mut self) -> Result<Bytes, Error> {
        self.store.send(self.count)?;
        self.stop().await
    }

    fn tick_interval(&self) -> Option<Duration> {
        Some(10 * SECOND)
    }

    async fn on_tick(&mut self) {
        self.count += 1;
    }
}

#[tokio::test(start_paused = true)]
async fn a_shard_ticks_and_is_stored_by_its_last_holder() -> Result {
    let node = Cluster::builder().network(&MemoryNetwork::new(1)).name("a").join().await?;
    let (store, mut stored) = unbounded_channel();
    let placement = node.placement("ticks");
    placement.serve(Options::default().shards(1).min_members(1), move |_, _| {
        std::future::ready(Ok(Ticks { count: 0, store: store.clone() }))
    })?;
    placement.call("a", "").await?;
    sleep(25 * SECOND).await;
    node.leave().await?;
    assert_eq!(stored.try_recv(), Ok(2));
    assert_eq!(node.unflushed().ok_or("a report")?.shards["ticks"], [0]);
    Ok(())
}

#[test]
fn a_check_can_be_bounded_and_sampled() -> Result {
    let check = ClusterCheck::from_fn(|_| Total::<1>(0))
        .nodes(2)
        .durable()
        .calls([(0, 1), (0, 2)])
        .bound("small totals", |it| it.0 <= 3)
        .always("no call counts twice", |cluster| cluster.states().all(|it| it.0 <= 3));
    assert!(check.explore()?.covers_unbounded_network());
    check.sample(0..5)?;
    Ok(())
}
