//! A cluster whose members serve every call. The benchmarks use it, too.

use std::sync::Arc;
use std::time::Duration;

use rumormill_contract::bytes::Bytes;
use rumormill_tokio::cluster::placement::{Call, Options, ShardState};
use rumormill_tokio::cluster::queries::HandlerError;
use rumormill_tokio::cluster::topics::Delivery;
use rumormill_tokio::cluster::{Cluster, ClusterBuilder, Event};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use super::ping::Ping;

pub(crate) type Result<T = ()> = std::result::Result<T, HandlerError>;

/// The name of the handler, the topic, the gauge, the placement and the hosted protocol.
pub(crate) const NAME: &str = "echo";

pub(crate) const PAYLOAD: Bytes = Bytes::from_static(&[0; 64]);

/// A payload whose [arrivals](Group::arrived) are counted.
pub(crate) const COUNTED: Bytes = Bytes::from_static(&[1; 64]);

/// The first node makes the calls. The others subscribe to the topic, and serve the shards. Every
/// second node has the tag `half=true`.
pub(crate) struct Group {
    pub(crate) nodes: Vec<Cluster>,
    /// Gets a permit whenever [`COUNTED`] arrives at one of the other nodes.
    arrivals: Arc<Semaphore>,
}

impl Group {
    pub(crate) async fn start(
        builder: ClusterBuilder,
        members: usize,
        shards: u32,
    ) -> Result<Arc<Self>> {
        let mut group = Self { nodes: Vec::new(), arrivals: Arc::new(Semaphore::new(0)) };
        for number in 0..members {
            let builder = builder.clone().name(format!("n{number}")).protocol(NAME, 1, Ping);
            let builder = builder.tag("half", (number % 2 == 1).to_string());
            let node = builder.seeds(group.nodes.first().map(Cluster::address)).join().await?;
            node.respond(NAME, async |query| Ok(query.payload))?;
            node.gauge(NAME).set(1.0)?;
            group.nodes.push(node);
        }
        for node in &group.nodes[1..] {
            node.placement(NAME).serve(Options::default().shards(shards), async |_, _| Ok(Echo))?;
            group.read_broadcasts(node);
            group.read_topic(node).await?;
        }
        let settling = async {
            while group.held_shards() != Some(shards) {
                sleep(Duration::from_millis(100)).await;
            }
        };
        timeout(Duration::from_secs(120), settling).await.or(Err("the shards have not started"))?;
        Ok(Arc::new(group))
    }

    pub(crate) fn caller(&self) -> &Cluster {
        &self.nodes[0]
    }

    pub(crate) fn callee(&self) -> &Cluster {
        &self.nodes[self.nodes.len() - 1]
    }

    /// Waits until [`COUNTED`] has arrived once more at each of the other nodes.
    pub(crate) async fn arrived(&self) -> Result {
        self.arrivals.acquire_many(self.nodes.len() as u32 - 1).await?.forget();
        Ok(())
    }

    /// The number of shards that have reached their owners. `None` until all nodes know all servers.
    fn held_shards(&self) -> Option<u32> {
        let held = |node: &Cluster| {
            let status = node.placements().pop()?;
            let own = status.shares.iter().find(|share| share.member.id() == node.id());
            let owned = own.map_or(0, |share| share.shards);
            let held = status.serving.map_or(0, |serving| serving.held);
            (status.shares.len() == self.nodes.len() - 1 && held == owned).then_some(held)
        };
        self.nodes.iter().map(held).sum()
    }

    fn read_broadcasts(&self, node: &Cluster) {
        let mut events = node.events();
        let node = node.weak_clone();
        let arrivals = Arc::clone(&self.arrivals);
        tokio::spawn(async move {
            while let Some(event) = events.next().await {
                if let Event::Message { from, sequence, payload, .. } = event {
                    node.acknowledge(from.id(), sequence);
                    arrivals.add_permits((payload == COUNTED).into());
                }
            }
        });
    }

    async fn read_topic(&self, node: &Cluster) -> Result {
        let mut subscription = node.subscribe(NAME).await?;
        let arrivals = Arc::clone(&self.arrivals);
        tokio::spawn(async move {
            while let Some(Delivery::Message { payload, .. }) = subscription.next().await {
                arrivals.add_permits((payload == COUNTED).into());
            }
        });
        Ok(())
    }
}

struct Echo;

impl ShardState for Echo {
    async fn call(&mut self, call: Call) -> Result<Bytes> {
        Ok(call.payload)
    }

    async fn stop(&mut self) -> Result<Bytes> {
        Ok(Bytes::new())
    }

    async fn merge(&mut self, _: Bytes) -> Result {
        Ok(())
    }
}
