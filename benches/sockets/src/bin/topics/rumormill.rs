//! `Cluster` nodes with the default settings, over UDP without a key or with one, over TCP and over TLS.

use std::sync::Arc;

use anyhow::Result;
use bytes::Bytes;
use pubsub::{Call, Caller, Certificates, Contestant, Counter, Group, Laps, Operation, Publisher};
use rumormill::SocketPeer;
use rumormill::cluster::tls::{Tls, TlsConfig};
use rumormill::cluster::topics::Delivery;
use rumormill::cluster::{Cluster, ClusterBuilder, Transport};
use rumormill::node::Key;
use tokio::task::JoinSet;

pub static PLAIN: Contestant = Contestant::new::<Rumormill<UDP>>("ours");
pub static ENCRYPTED: Contestant = Contestant::new::<Rumormill<KEY>>("encrypted");
pub static OVER_TCP: Contestant = Contestant::new::<Rumormill<TCP>>("tcp");
pub static OVER_TLS: Contestant = Contestant::new::<Rumormill<TLS>>("tls");

const UDP: u8 = 0;
const KEY: u8 = 1;
const TCP: u8 = 2;
const TLS: u8 = 3;

struct Rumormill<const MODE: u8>(Vec<Cluster>);

impl<const MODE: u8> Group for Rumormill<MODE> {
    type Publisher = Sender;
    type Caller = Asker;

    async fn start(count: usize) -> Result<Self> {
        let builder = match MODE {
            KEY => Cluster::builder().keys(Key::generate()),
            TCP => Cluster::builder().transport(Transport::Tcp),
            TLS => {
                let certificates = Certificates::create()?;
                let [ca, certificate, key] = certificates.paths();
                Cluster::builder().tls(Tls::load(TlsConfig::new(
                    certificate,
                    key,
                    ca,
                    "localhost",
                ))?)
            }
            _ => Cluster::builder(),
        };
        Ok(Self(join(builder, count).await?))
    }

    async fn publisher(&self, node: usize, topic: &str) -> Result<Sender> {
        Ok(Sender { node: self.0[node].clone(), topic: topic.into() })
    }

    async fn count(
        &self,
        _from: usize,
        node: usize,
        topic: &str,
        counter: Arc<Counter>,
    ) -> Result<()> {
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

    async fn serve(&self, call: Call) -> Result<Option<Operation>> {
        crate::calls::serve(&self.0, call).await.map(Some)
    }
}

/// Starts a cluster of `count` nodes.
pub async fn join(builder: ClusterBuilder, count: usize) -> Result<Vec<Cluster>> {
    let named = |number| builder.clone().name(format!("n{number}"));
    let first = named(0).join().await?;
    let joining = (1..count).map(|number| named(number).seed(first.address()).join());
    let others = JoinSet::from_iter(joining).join_all().await;
    Ok([Ok(first)].into_iter().chain(others).collect::<Result<_, _>>()?)
}

pub struct Asker {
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
