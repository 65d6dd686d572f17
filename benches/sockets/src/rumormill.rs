//! `Cluster` nodes with the default settings and a key.

use std::sync::Arc;

use anyhow::Result;
use bytes::Bytes;
use rumormill::SocketPeer;
use rumormill::cluster::topics::{Delivery, Subscription};
use rumormill::cluster::{Cluster, Event, Events};
use rumormill::node::Key;

use crate::group::{Cell, Group};
use crate::meter::{Meter, Received};

pub struct Rumormill {
    nodes: Vec<Cluster>,
    has_topics: bool,
}

impl Group for Rumormill {
    const NAME: &str = "rumormill";

    async fn start(cell: Cell, meter: &Arc<Meter>) -> Result<Self> {
        let (builder, mut nodes) = (Cluster::builder().keys(Key::generate()), Vec::new());
        for number in 0..cell.nodes {
            let node = builder.clone().seeds(nodes.first().map(Cluster::address)).join().await?;
            tokio::spawn(receive(node.events(), Received::new(meter)));
            for topic in cell.topics_of(number).filter(|_| cell.topics > 1) {
                let subscription = node.subscribe(&format!("bench.{topic}")).await?;
                tokio::spawn(read(subscription, node.id(), Received::new(meter)));
            }
            nodes.push(node);
        }
        Ok(Self { nodes, has_topics: cell.topics > 1 })
    }

    async fn send(&self, node: usize, topic: usize, message: Bytes) -> Result<()> {
        if self.has_topics {
            self.nodes[node].publish(format!("bench.{topic}"), message).await?;
        } else {
            self.nodes[node].broadcast(message).await?;
        }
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

/// A node's own messages do not count, since gossipsub does not deliver them.
async fn read(mut subscription: Subscription, me: SocketPeer, mut received: Received) {
    while let Some(delivery) = subscription.next().await {
        if let Delivery::Message { from, payload, .. } = delivery
            && from.id() != me
        {
            received.take(&payload);
        }
    }
}
