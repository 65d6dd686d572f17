//! All nodes write new keys in turn, at a given rate.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Context, Result};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use crate::entry;
use crate::replica::{self, NODES, Replica, until};

/// For how many seconds the nodes write.
const SECONDS: usize = 20;

/// The writes per second while latency is measured. A prime rate spreads them over all phases of
/// the gossip interval.
const LOW_RATE: usize = 23;

#[derive(Default)]
struct Write {
    begun: OnceLock<Instant>,
    /// A bit for each node that has the write.
    holders: AtomicU32,
    /// When the last node got the write.
    completed: OnceLock<Instant>,
}

impl Write {
    fn arrive(&self, place: usize) {
        let holders = self.holders.fetch_or(1 << place, Relaxed) | 1 << place;
        if holders.count_ones() as usize == NODES {
            self.completed.get_or_init(Instant::now);
        }
    }

    fn latency(&self) -> Option<Duration> {
        Some(*self.completed.get()? - *self.begun.get()?)
    }
}

/// The median and the 99th percentile of the time until the watchers of all nodes have a write.
pub async fn latency<R: Replica>(interval: Duration) -> Result<[Duration; 2]> {
    let nodes = replica::cluster::<R>(NODES, interval.into()).await?;
    let writes: Arc<[Write]> = (0..LOW_RATE * SECONDS).map(|_| Write::default()).collect();
    for (place, node) in nodes.iter().enumerate() {
        let writes = Arc::clone(&writes);
        node.watch(move |key, _| writes[entry::number(key).expect("it was written")].arrive(place))
            .await;
    }
    let log = Arc::clone(&writes);
    let begin = move |number: usize| _ = log[number].begun.set(Instant::now());
    let written = offer(&nodes, LOW_RATE, begin).await?;

    let latencies = || writes.iter().filter_map(Write::latency);
    until(async || latencies().count() == written).await.context("a write is not watched")?;
    replica::verify(&nodes, written).await?;
    let mut latencies = Vec::from_iter(latencies());
    latencies.sort_unstable();
    Ok([50, 99].map(|percent| latencies[(written * percent).div_ceil(100) - 1]))
}

/// Offers `rate` writes per second, and returns the rate achieved, timed until all nodes have all
/// writes.
pub async fn throughput<R: Replica>(interval: Duration, rate: usize) -> Result<f64> {
    let nodes = replica::cluster::<R>(NODES, interval.into()).await?;
    let start = Instant::now();
    let written = offer(&nodes, rate, drop).await?;
    replica::converge(&nodes, written).await?;
    let time = start.elapsed();
    replica::verify(&nodes, written).await?;
    Ok(written as f64 / time.as_secs_f64())
}

/// Writes `rate` entries in a second, or fewer under backpressure, and calls `begin` before each. Returns their number.
async fn offer(
    nodes: &[impl Replica],
    rate: usize,
    begin: impl Fn(usize) + Clone + Send + 'static,
) -> Result<usize> {
    let start = Instant::now();
    let due = move |number| start + Duration::from_secs(number as u64) / rate as u32;
    let (count, mut writers) = (rate * SECONDS, JoinSet::new());
    for (place, node) in nodes.iter().cloned().enumerate() {
        let begin = begin.clone();
        writers.spawn(async move {
            let mut written = 0;
            for number in (place..count).step_by(NODES).take_while(|_| Instant::now() < due(count))
            {
                sleep_until(due(number)).await;
                begin(number);
                node.put(number).await?;
                written += 1;
            }
            Ok(written)
        });
    }
    writers.join_all().await.into_iter().sum()
}
