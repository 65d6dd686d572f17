//! `Cluster` nodes with the default settings that broadcast over UDP without a key. A node's
//! broadcasts stand for a single topic to which all other nodes subscribe.

use std::sync::{Arc, OnceLock};

use anyhow::{Result, anyhow, bail};
use bytes::Bytes;
use pubsub::{Contestant, Counter, Group, Laps, Publisher};
use rumormill::SocketPeer;
use rumormill::cluster::{Cluster, Event, Events};

use crate::rumormill::{Asker, join};

pub static BROADCAST: Contestant = Contestant::new::<Broadcast>("broadcast");

const ONE_TOPIC: &str = "broadcast needs --topics 1 and --patterns same";
const NO_REQUESTS: &str = "broadcast has no requests; use --measure throughput,round-trip";

/// A node's counter for each sender.
type Counters = Arc<[(SocketPeer, OnceLock<Arc<Counter>>)]>;

struct Broadcast {
    nodes: Vec<Cluster>,
    counters: Vec<OnceLock<Counters>>,
}

impl Group for Broadcast {
    type Publisher = Sender;
    type Caller = Asker;

    async fn start(count: usize) -> Result<Self> {
        let nodes = join(Cluster::builder(), count).await?;
        Ok(Self { nodes, counters: vec![OnceLock::new(); count] })
    }

    async fn publisher(&self, node: usize, _topic: &str) -> Result<Sender> {
        Ok(Sender(self.nodes[node].clone()))
    }

    async fn count(
        &self,
        from: usize,
        node: usize,
        topic: &str,
        counter: Arc<Counter>,
    ) -> Result<()> {
        if !topic.ends_with("s0.0") {
            bail!(ONE_TOPIC);
        }
        let counters = self.counters[node].get_or_init(|| {
            let counters =
                Counters::from_iter(self.nodes.iter().map(|it| (it.id(), OnceLock::new())));
            tokio::spawn(read(self.nodes[node].events(), Arc::clone(&counters)));
            counters
        });
        counters[from].1.set(counter).map_err(|_| anyhow!(ONE_TOPIC))
    }

    async fn echo(&self, node: usize, _from: &str, _to: &str, laps: Arc<Laps>) -> Result<()> {
        let node = self.nodes[node].clone();
        let mut events = node.events();
        tokio::spawn(async move {
            while let Some(event) = events.next().await {
                if let Event::Message { payload, .. } = event
                    && laps.record()
                {
                    node.broadcast(payload).await.expect("the node is running");
                }
            }
        });
        Ok(())
    }

    async fn respond(&self) -> Result<()> {
        bail!(NO_REQUESTS)
    }

    async fn caller(&self) -> Result<Asker> {
        bail!(NO_REQUESTS)
    }
}

async fn read(mut events: Events, counters: Counters) {
    while let Some(event) = events.next().await {
        if let Event::Message { from, payload, .. } = event
            && let Some((_, counter)) = counters.iter().find(|(sender, _)| *sender == from.id())
            && let Some(counter) = counter.get()
        {
            counter.count(payload.first(), payload.len());
        }
    }
}

struct Sender(Cluster);

impl Publisher for Sender {
    type Payload = Bytes;

    async fn publish(&self, payload: Bytes) -> Result<()> {
        self.0.broadcast(payload).await?;
        Ok(())
    }

    async fn publish_below(&self, _number: u64, _payload: Bytes) -> Result<()> {
        bail!(ONE_TOPIC)
    }
}
