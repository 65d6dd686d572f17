//! `Cluster` nodes with the default settings, without a key or with one.

use std::sync::Arc;

use anyhow::Result;
use bytes::Bytes;
use pubsub::{Caller, Contestant, Counter, Group, Laps, Publisher};
use rumormill::SocketPeer;
use rumormill::cluster::Cluster;
use rumormill::cluster::topics::Delivery;
use rumormill::node::Key;
use tokio::task::JoinSet;

pub static PLAIN: Contestant = Contestant::new::<Rumormill<false>>("ours");
pub static ENCRYPTED: Contestant = Contestant::new::<Rumormill<true>>("encrypted");

struct Rumormill<const HAS_KEY: bool>(Vec<Cluster>);

impl<const HAS_KEY: bool> Group for Rumormill<HAS_KEY> {
    type Publisher = Sender;
    type Caller = Asker;

    async fn start(count: usize) -> Result<Self> {
        let mut builder = Cluster::builder();
        if HAS_KEY {
            builder = builder.keys(Key::generate());
        }
        let first = builder.clone().join().await?;
        let joining = (1..count).map(|_| builder.clone().seed(first.address()).join());
        let others = JoinSet::from_iter(joining).join_all().await;
        Ok(Self([Ok(first)].into_iter().chain(others).collect::<Result<_, _>>()?))
    }

    async fn publisher(&self, node: usize, topic: &str) -> Result<Sender> {
        Ok(Sender { node: self.0[node].clone(), topic: topic.into() })
    }

    async fn count(&self, node: usize, topic: &str, counter: Arc<Counter>) -> Result<()> {
        let mut subscription = self.0[node].subscribe(topic).await?;
        tokio::spawn(async move {
            while let Some(delivery) = subscription.next().await {
                if let Delivery::Message { payload, .. } = delivery {
                    counter.count(payload.first(), payload.len());
                }
            }
        });
        Ok(())
    }

    async fn echo(&self, node: usize, from: &str, to: &str, laps: Arc<Laps>) -> Result<()> {
        let mut subscription = self.0[node].subscribe(from).await?;
        let publisher = self.publisher(node, to).await?;
        tokio::spawn(async move {
            while let Some(Delivery::Message { payload, .. }) = subscription.next().await
                && laps.record()
            {
                publisher.publish(payload).await.expect("the node is running");
            }
        });
        Ok(())
    }

    async fn respond(&self) -> Result<()> {
        Ok(self.0[0].respond("echo", |query| async { Ok(query.payload) })?)
    }

    async fn caller(&self) -> Result<Asker> {
        Ok(Asker { node: self.0[1].clone(), to: self.0[0].id() })
    }
}

struct Asker {
    node: Cluster,
    to: SocketPeer,
}

impl Caller for Asker {
    async fn call(&self, payload: Bytes) -> Result<usize> {
        Ok(self.node.call(self.to, "echo", payload).await?.len())
    }
}

struct Sender {
    node: Cluster,
    topic: String,
}

impl Publisher for Sender {
    type Payload = Bytes;

    async fn publish(&self, payload: Bytes) -> Result<()> {
        self.node.publish(&self.topic, payload).await?;
        Ok(())
    }

    async fn publish_below(&self, number: u64, payload: Bytes) -> Result<()> {
        self.node.publish(format!("{}.{number}", self.topic), payload).await?;
        Ok(())
    }
}
