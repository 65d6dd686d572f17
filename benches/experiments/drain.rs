//! One node hands 100 MB to another on loopback: as messages of a topic, and as the states of shards.
//! Prints the median of five rounds.

use std::time::{Duration, Instant};

use rumormill_contract::bytes::Bytes;
use rumormill_tokio::cluster::Cluster;
use rumormill_tokio::cluster::placement::{Call, Options, ShardState};
use rumormill_tokio::cluster::queries::HandlerError;
use rumormill_tokio::cluster::topics::Delivery;

type Result<T> = std::result::Result<T, HandlerError>;

const BYTES: usize = 100_000_000;
const MESSAGE: usize = 100_000;
const TIMEOUT: Duration = Duration::from_secs(60);

struct Blob(Bytes);

impl ShardState for Blob {
    async fn call(&mut self, _: Call) -> Result<Bytes> {
        Ok(Bytes::new())
    }

    async fn stop(&mut self) -> Result<Bytes> {
        Ok(self.0.clone())
    }

    async fn merge(&mut self, _: Bytes) -> Result<()> {
        Err("no node has failed".into())
    }
}

async fn publish([from, to]: &[Cluster; 2]) -> Result<Duration> {
    let (mut subscription, payload) = (to.subscribe("blobs").await?, Bytes::from(vec![1; MESSAGE]));
    let start = Instant::now();
    let reader = tokio::spawn(async move {
        for _ in 0..BYTES / MESSAGE {
            assert!(matches!(subscription.next().await, Some(Delivery::Message { .. })));
        }
    });
    for _ in 0..BYTES / MESSAGE {
        from.publish("blobs", payload.clone()).await?;
    }
    reader.await?;
    Ok(start.elapsed())
}

async fn drain(nodes: &[Cluster; 2], shards: u32) -> Result<Duration> {
    let [from, to] = nodes.each_ref().map(|it| it.placement("blobs"));
    let length = BYTES.div_ceil(shards as usize);
    for (placement, weight) in [(&from, 1), (&to, 0)] {
        placement.serve(Options::default().shards(shards).weight(weight), move |_, state| async move {
            Ok(Blob(state.unwrap_or_else(|| vec![1; length].into())))
        })?;
    }
    // These calls wait until the states are filled.
    for key in 0..1000_u32 {
        from.call(key.to_le_bytes(), "").await?;
    }
    let start = Instant::now();
    to.set_weight(1)?;
    from.drain(TIMEOUT).await?;
    let elapsed = start.elapsed();
    let received = nodes[1].placements().remove(0).serving.ok_or("it serves")?.bytes_received;
    assert_eq!(received, length as u64 * u64::from(shards));
    Ok(elapsed)
}

/// The median throughput of five rounds, in MB/s.
async fn rate(round: impl AsyncFn(&[Cluster; 2]) -> Result<Duration>) -> Result<f64> {
    let mut times = [Duration::ZERO; 5];
    for time in &mut times {
        let from = Cluster::builder().name("from").join().await?;
        let to = Cluster::builder().name("to").seed(from.address()).join().await?;
        let nodes = [from, to];
        *time = round(&nodes).await?;
        for node in nodes {
            node.abort().await;
        }
    }
    times.sort_unstable();
    Ok(BYTES as f64 / 1e6 / times[2].as_secs_f64())
}

fn main() -> Result<()> {
    tokio::runtime::Runtime::new()?.block_on(async {
        let topic = rate(publish).await?;
        println!("a topic, messages of 100 kB: {topic:.0} MB/s");
        for shards in [2, 256, 4096] {
            let drain = rate(async |nodes| drain(nodes, shards).await).await?;
            println!(
                "a drain of {shards} shards: {drain:.0} MB/s, {:.2} of the topic",
                drain / topic
            );
        }
        Ok(())
    })
}
