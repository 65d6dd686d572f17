//! `Cluster` nodes with the default settings.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use bytes::Bytes;
use rumormill::cluster::{Cluster, Event, Events};
use tokio::time::{sleep, timeout};

use crate::group::{Group, NODES};
use crate::meter::{Meter, Received};

pub struct Rumormill {
    nodes: Vec<Cluster>,
}

impl Group for Rumormill {
    const NAME: &str = "rumormill";

    async fn start(meter: &Arc<Meter>) -> Result<Self> {
        let mut nodes = vec![Cluster::builder().join().await?];
        for _ in 1..NODES {
            let node = Cluster::builder().seed(nodes[0].address()).join().await?;
            tokio::spawn(receive(node.events(), Received::new(meter)));
            nodes.push(node);
        }
        let connected = timeout(Duration::from_secs(30), connect(&nodes));
        connected.await.context("rumormill: the nodes do not find each other")?;
        Ok(Self { nodes })
    }

    async fn send(&self, line: Bytes) -> Result<()> {
        self.nodes[0].broadcast(line).await?;
        Ok(())
    }

    async fn stop(self) -> Result<()> {
        for node in self.nodes {
            node.abort().await;
        }
        Ok(())
    }
}

/// Waits until all member lists are complete.
async fn connect(nodes: &[Cluster]) {
    while nodes.iter().any(|node| node.members().len() < NODES) {
        sleep(Duration::from_millis(10)).await;
    }
}

async fn receive(mut events: Events, mut received: Received) {
    while let Some(event) = events.next().await {
        if let Event::Message { payload, .. } = event {
            received.take(&payload);
        }
    }
}
