//! The two processes of the copy benchmark: the source of the map, and the new node that copies it.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};
use std::{io, thread};

use anyhow::{Context, Result};
use rumormill::cluster::{Cluster, ClusterBuilder, Event};
use serde::{Deserialize, Serialize};
use serde_json::json;
use sockets::counters::peak_memory;
use tokio::time::{MissedTickBehavior, interval};

use crate::replica::{self, Replica, until};

/// How often the source writes during the copy.
const WRITE_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Serialize, Deserialize)]
pub struct Source {
    pub memory: u64,
    pub suspected: usize,
    pub writes: usize,
    /// The longest time from when a write was due until the node accepted it.
    pub longest_delay: Duration,
}

#[derive(Serialize, Deserialize)]
pub struct New {
    pub memory: u64,
    pub suspected: usize,
    /// The time from the new node's first key until it has all keys.
    pub time: Duration,
}

/// Writes the keys, prints its address, and overwrites keys until its input ends.
#[tokio::main]
pub async fn source(keys: usize, data_dir: Option<&str>) -> Result<()> {
    let node = builder(data_dir).join().await?;
    let suspected = count_suspicions(&node);
    for number in 0..keys {
        node.put(number).await?;
    }
    until(async || has_stored(&node, keys)).await.context("the source does not store")?;
    println!("{}", json!(node.address()));

    let input = thread::spawn(|| io::copy(&mut io::stdin(), &mut io::sink()));
    let mut ticks = interval(WRITE_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut writes, mut longest_delay) = (0, Duration::ZERO);
    while !input.is_finished() {
        let due = ticks.tick().await;
        node.put(writes % keys).await?;
        longest_delay = due.elapsed().max(longest_delay);
        writes += 1;
    }
    let (memory, suspected) = (peak_memory()?, suspected.load(Relaxed));
    println!("{}", json!(Source { memory, suspected, writes, longest_delay }));
    Ok(())
}

/// Joins the source, prints its figures, and verifies the copy.
#[tokio::main]
pub async fn new(keys: usize, seed: &str, data_dir: Option<&str>) -> Result<()> {
    let node = builder(data_dir).seed(seed).start().await?;
    let suspected = count_suspicions(&node);
    // The join takes up to a probe interval, which would hide the time for few keys.
    until(async || node.map().status().keys > 0).await.context("the copy does not begin")?;
    let start = Instant::now();
    until(async || has_stored(&node, keys)).await.context("the new node does not fill")?;
    let (time, memory, suspected) = (start.elapsed(), peak_memory()?, suspected.load(Relaxed));
    println!("{}", json!(New { memory, suspected, time }));
    replica::verify(&[node], keys).await
}

fn builder(data_dir: Option<&str>) -> ClusterBuilder {
    data_dir.into_iter().fold(replica::encrypted(), ClusterBuilder::data_dir)
}

/// Whether the node has this number of keys, and all on disk if it has a data directory.
fn has_stored(node: &Cluster, keys: usize) -> bool {
    let status = node.map().status();
    status.keys == keys as u64 && status.unstored == 0
}

fn count_suspicions(node: &Cluster) -> Arc<AtomicUsize> {
    let (count, mut events) = (Arc::new(AtomicUsize::new(0)), node.observe_members());
    let counter = Arc::clone(&count);
    tokio::spawn(async move {
        while let Some(event) = events.next().await {
            if let Event::Suspected(_) = event {
                counter.fetch_add(1, Relaxed);
            }
        }
    });
    count
}
