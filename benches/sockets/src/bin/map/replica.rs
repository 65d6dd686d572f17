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

/// A handle of a node. The node runs until its runtime ends.
pub trait Replica: Clone + Send + Sync + 'static {
    const NAME: &str;

    async fn start(interval: Duration, seed: Option<SocketAddr>) -> Result<Self>;

    fn address(&self) -> SocketAddr;

    /// The number of live members, including this node.
    async fn members(&self) -> usize;

    /// Writes the [entry] with this number.
    fn put(&self, number: usize) -> impl Future<Output = Result<()>> + Send;

    /// The number of keys, without a scan.
    async fn keys(&self) -> usize;

    /// Calls `arrived` with each key that the node gets or writes from now on.
    async fn watch(&self, arrived: impl Fn(&str) + Send + Sync + 'static);

    /// Counts the keys and values that satisfy `predicate`.
    async fn count(&self, predicate: fn(&str, &[u8]) -> bool) -> usize;
}

/// Starts the nodes, out of phase as on separate hosts, and waits until each lists all.
pub async fn cluster<R: Replica>(interval: Duration) -> Result<Vec<R>> {
    let mut nodes = Vec::new();
    for _ in 0..NODES {
        nodes.push(R::start(interval, nodes.first().map(R::address)).await?);
        sleep(interval / NODES as u32).await;
    }
    for node in &nodes {
        until(async || node.members().await == NODES).await.context("no cluster forms")?;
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
