//! A `Cluster` with its map.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Result;
use rumormill::cluster::map::Change;
use rumormill::cluster::{Cluster, ClusterBuilder, Config};
use rumormill::node::Key;

use super::Replica;
use crate::entry;

/// Builds a node with encryption. The key is fixed, so that separate processes have the same one.
pub fn encrypted() -> ClusterBuilder {
    Cluster::builder().keys(Key::from_bytes([7; 32]))
}

impl Replica for Cluster {
    const NAME: &str = "rumormill";

    async fn start(interval: Duration, seed: Option<SocketAddr>) -> Result<Self> {
        let mut config = Config::default();
        config.gossip_interval = interval;
        Ok(encrypted().config(config).seeds(seed).join().await?)
    }

    fn address(&self) -> SocketAddr {
        self.address()
    }

    async fn members(&self) -> usize {
        self.members().len()
    }

    async fn put(&self, number: usize) -> Result<()> {
        Ok(self.map().put(entry::key(number), entry::value(number)).await?)
    }

    async fn keys(&self) -> usize {
        self.map().status().keys as usize
    }

    async fn watch(&self, arrived: impl Fn(&str) + Send + Sync + 'static) {
        let mut changes = self.map().watch("");
        tokio::spawn(async move {
            while let Some(change) = changes.next().await {
                if let Change::Put(item) = change {
                    arrived(item.key());
                }
            }
        });
    }

    async fn count(&self, predicate: fn(&str, &[u8]) -> bool) -> usize {
        self.map().list("").filter(|item| predicate(item.key(), &item.value())).count()
    }
}
