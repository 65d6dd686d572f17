//! The messages a second that one node publishes to four subscribers on loopback, without and with
//! path MTU discovery. The two settings alternate, and each figure is a median.

use std::error::Error;
use std::time::{Duration, Instant};

use rumormill_contract::bytes::Bytes;
use rumormill_core::cluster::Config;
use rumormill_core::cluster::topics::Delivery;
use rumormill_protocols::keys::Key;
use rumormill_tokio::cluster::Cluster;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

const SUBSCRIBERS: usize = 4;
const PAIRS: usize = 7;
const RUN: Duration = Duration::from_secs(1);

async fn rate(length: usize, is_encrypted: bool, discovers: bool) -> Result<f64> {
    let mut config = Config::default();
    config.mtu_discovery = Some(discovers);
    let mut builder = Cluster::builder().config(config);
    if is_encrypted {
        builder = builder.keys(Key::generate());
    }
    let (publisher, mut readers) = (builder.clone().join().await?, JoinSet::new());
    for _ in 0..SUBSCRIBERS {
        let node = builder.clone().seed(publisher.address()).join().await?;
        let mut subscription = node.subscribe("a").await?;
        readers.spawn(async move {
            let mut received = 0;
            // An empty message ends the run.
            while let Some(Delivery::Message { payload, .. }) = subscription.next().await
                && !payload.is_empty()
            {
                received += 1;
            }
            (node, received)
        });
    }
    let (payload, start, mut sent) = (Bytes::from(vec![7; length]), Instant::now(), 0_u32);
    while !sent.is_multiple_of(64) || start.elapsed() < RUN {
        publisher.publish("a", payload.clone()).await?;
        sent += 1;
    }
    publisher.publish("a", Bytes::new()).await?;
    let results = readers.join_all().await;
    assert!(results.iter().all(|(_, received)| *received == sent), "messages were lost");
    Ok(f64::from(sent) / start.elapsed().as_secs_f64())
}

fn main() -> Result<()> {
    println!("| message | without discovery | with discovery | ratio |\n|---|---|---|---|");
    for (name, length, is_encrypted) in [
        ("64 B", 64, false),
        ("1 kB", 1000, false),
        ("1 kB, encrypted", 1000, true),
        ("100 kB", 100_000, false),
    ] {
        let measure = |discovers| -> Result<f64> {
            let runtime = Runtime::new()?;
            runtime.block_on(runtime.spawn(rate(length, is_encrypted, discovers)))?
        };
        let mut pairs = Vec::new();
        for _ in 0..PAIRS {
            let (without, with) = (measure(false)?, measure(true)?);
            pairs.push([without, with, with / without]);
        }
        let [without, with, ratio] = [0, 1, 2].map(|column| {
            pairs.sort_by(|a, b| a[column].total_cmp(&b[column]));
            pairs[PAIRS / 2][column]
        });
        println!("| {name} | {without:.0} | {with:.0} | {ratio:.2} |");
    }
    Ok(())
}
