//! A `Cluster` with its map.

use std::net::SocketAddr;

use anyhow::Result;
use rumormill::cluster::map::Change;
use rumormill::cluster::{Cluster, ClusterBuilder, Config};
use rumormill::node::Key;

use super::{Replica, Timing};

/// Builds a node with encryption. The key is fixed, so that separate processes have the same one.
pub fn encrypted() -> ClusterBuilder {
    Cluster::builder().keys(Key::from_bytes([7; 32]))
}

impl Replica for Cluster {
    const NAME: &str = "rumormill";

    async fn start(timing: Timing, seed: Option<SocketAddr>) -> Result<Self> {
        let mut config = Config::default();
        config.gossip_interval = timing.interval;
        config.linger = timing.linger;
        Ok(encrypted().config(config).seeds(seed).join().await?)
    }

    fn address(&self) -> SocketAddr {
        self.address()
    }

    async fn members(&self) -> usize {
        self.members().len()
    }

    async fn set(&self, key: String, value: String) -> Result<()> {
        Ok(self.map().put(key, value).local().await?)
    }

    async fn keys(&self) -> usize {
        self.map().status().keys as usize
    }

    async fn watch(&self, arrived: impl Fn(&str, &[u8]) + Send + Sync + 'static) {
        let mut changes = self.map().watch("");
        tokio::spawn(async move {
            while let Some(change) = changes.next().await {
                if let Change::Put(item) = change {
                    arrived(item.key(), &item.value());
                }
            }
        });
    }

    async fn count(&self, predicate: fn(&str, &[u8]) -> bool) -> usize {
        self.map().list("").filter(|item| predicate(item.key(), &item.value())).count()
    }
}
