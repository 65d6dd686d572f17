//! A node of either contestant, and a cluster of them.

mod chitchat;
mod rumormill;

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tokio::time::{sleep, timeout};

pub use self::chitchat::Chitchat;
pub use self::rumormill::encrypted;
use crate::entry;

pub const NODES: usize = 20;

/// How long a cluster may take to form, or to converge.
const PATIENCE: Duration = Duration::from_secs(600);

const POLL: Duration = Duration::from_millis(2);

/// The timing of a node. Only rumormill can linger.
#[derive(Clone, Copy)]
pub struct Timing {
    pub interval: Duration,
    pub linger: Duration,
}

impl From<Duration> for Timing {
    fn from(interval: Duration) -> Self {
        Self { interval, linger: Duration::ZERO }
    }
}

/// A handle of a node. The node runs until its runtime ends.
pub trait Replica: Clone + Send + Sync + 'static {
    const NAME: &str;

    async fn start(timing: Timing, seed: Option<SocketAddr>) -> Result<Self>;

    fn address(&self) -> SocketAddr;

    /// The number of live members, including this node.
    async fn members(&self) -> usize;

    fn set(&self, key: String, value: String) -> impl Future<Output = Result<()>> + Send;

    /// Writes the [entry] with this number.
    fn put(&self, number: usize) -> impl Future<Output = Result<()>> + Send {
        self.set(entry::key(number), entry::value(number))
    }

    /// The number of keys, without a scan.
    async fn keys(&self) -> usize;

    /// Calls `arrived` with each key and value that the node gets or writes from now on.
    async fn watch(&self, arrived: impl Fn(&str, &[u8]) + Send + Sync + 'static);

    /// Counts the keys and values that satisfy `predicate`.
    async fn count(&self, predicate: fn(&str, &[u8]) -> bool) -> usize;
}

/// Starts the nodes, out of phase as on separate hosts, and waits until each lists all.
pub async fn cluster<R: Replica>(size: usize, timing: Timing) -> Result<Vec<R>> {
    let mut nodes = Vec::new();
    for _ in 0..size {
        nodes.push(R::start(timing, nodes.first().map(R::address)).await?);
        sleep(timing.interval / size as u32).await;
    }
    for node in &nodes {
        until(async || node.members().await == size).await.context("no cluster forms")?;
    }
    Ok(nodes)
}

/// Waits until all nodes have this number of keys.
pub async fn converge(nodes: &[impl Replica], keys: usize) -> Result<()> {
    for node in nodes {
        until(async || node.keys().await == keys).await.context("a node does not get all keys")?;
    }
    Ok(())
}

/// Checks that all nodes have this number of entries, with the values that were written.
pub async fn verify(nodes: &[impl Replica], keys: usize) -> Result<()> {
    for node in nodes {
        let intact = node.count(entry::is_intact).await;
        ensure!(intact == keys, "a node has {intact} intact entries instead of {keys}");
    }
    Ok(())
}

/// Polls a condition until it holds.
pub async fn until(holds: impl AsyncFn() -> bool) -> Result<()> {
    let polling = async {
        while !holds().await {
            sleep(POLL).await;
        }
    };
    Ok(timeout(PATIENCE, polling).await?)
}
