//! `Cluster` nodes with the default settings and a key.

use std::sync::Arc;

use anyhow::Result;
use bytes::Bytes;
use rumormill::cluster::{Cluster, Event, Events};
use rumormill::node::Key;

use crate::group::Group;
use crate::meter::{Meter, Received};

pub struct Rumormill {
    nodes: Vec<Cluster>,
}

impl Group for Rumormill {
    const NAME: &str = "rumormill";

    async fn start(count: usize, meter: &Arc<Meter>) -> Result<Self> {
        let (builder, mut nodes) = (Cluster::builder().keys(Key::generate()), Vec::new());
        for _ in 0..count {
            let node = builder.clone().seeds(nodes.first().map(Cluster::address)).join().await?;
            tokio::spawn(receive(node.events(), Received::new(meter)));
            nodes.push(node);
        }
        Ok(Self { nodes })
    }

    async fn send(&self, node: usize, message: Bytes) -> Result<()> {
        self.nodes[node].broadcast(message).await?;
        Ok(())
    }
}

async fn receive(mut events: Events, mut received: Received) {
    while let Some(event) = events.next().await {
        if let Event::Message { payload, .. } = event {
            received.take(&payload);
        }
    }
}
