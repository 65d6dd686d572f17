//! Zenoh's peers over TCP or TLS, with declared publishers and subscribers in callbacks.

use std::sync::Arc;

use anyhow::{Error, Result};
use bytes::Bytes;
use zenoh::bytes::ZBytes;
use zenoh::qos::CongestionControl;
use zenoh::query::{ConsolidationMode, Querier};
use zenoh::sample::Sample;
use zenoh::{Config, Session, Wait, pubsub};

use crate::{Caller, Certificates, Contestant, Counter, Group, Laps, Publisher, free_address};

pub static ZENOH: Contestant = Contestant::new::<Zenoh<false>>("zenoh");
pub static ZENOH_TLS: Contestant = Contestant::new::<Zenoh<true>>("zenoh-tls");

struct Zenoh<const HAS_TLS: bool>(Vec<Session>);

impl<const HAS_TLS: bool> Zenoh<HAS_TLS> {
    /// An express publisher does not wait for a batch to fill.
    fn declare(
        &self,
        node: usize,
        topic: &str,
        express: bool,
    ) -> Result<pubsub::Publisher<'static>> {
        let publisher = self.0[node].declare_publisher(topic.replace('.', "/")).express(express);
        publisher.congestion_control(CongestionControl::Block).wait().map_err(Error::from_boxed)
    }

    fn subscribe(
        &self,
        node: usize,
        topic: &str,
        callback: impl Fn(Sample) + Send + Sync + 'static,
    ) -> Result<()> {
        let subscriber =
            self.0[node].declare_subscriber(topic.replace('.', "/")).callback(callback);
        subscriber.background().wait().map_err(Error::from_boxed)
    }
}

impl<const HAS_TLS: bool> Group for Zenoh<HAS_TLS> {
    type Publisher = Sender;
    type Caller = Querier<'static>;

    /// Each node connects to the earlier ones.
    async fn start(nodes: usize) -> Result<Self> {
        let (certificates, mut connect) = (Certificates::create()?, String::new());
        let [ca, certificate, key] = certificates.paths();
        let open = |_| {
            let listen = format!("'{}/{}',", if HAS_TLS { "tls" } else { "tcp" }, free_address()?);
            let config = format!(
                "{{
                    mode: 'peer',
                    listen: {{ endpoints: [{listen}] }},
                    connect: {{ endpoints: [{connect}] }},
                    scouting: {{ multicast: {{ enabled: false }}, gossip: {{ enabled: false }} }},
                    transport: {{ link: {{ tls: {{
                        root_ca_certificate: {ca:?}, listen_certificate: {certificate:?}, listen_private_key: {key:?},
                    }} }} }},
                }}"
            );
            connect += &listen;
            zenoh::open(Config::from_json5(&config)?).wait()
        };
        (0..nodes).map(open).collect::<zenoh::Result<_>>().map(Self).map_err(Error::from_boxed)
    }

    async fn publisher(&self, node: usize, topic: &str) -> Result<Self::Publisher> {
        Ok(Sender { session: self.0[node].clone(), declared: self.declare(node, topic, false)? })
    }

    async fn count(
        &self,
        _from: usize,
        node: usize,
        topic: &str,
        counter: Arc<Counter>,
    ) -> Result<()> {
        self.subscribe(node, topic, move |sample| {
            let payload = sample.payload();
            counter.count(payload.slices().find_map(<[u8]>::first), payload.len());
        })
    }

    async fn echo(&self, node: usize, from: &str, to: &str, laps: Arc<Laps>) -> Result<()> {
        let publisher = self.declare(node, to, true)?;
        self.subscribe(node, from, move |sample| {
            if laps.record() {
                publisher.put(sample.payload().clone()).wait().expect("the session is open");
            }
        })
    }

    async fn respond(&self) -> Result<()> {
        let queryable = self.0[0].declare_queryable("echo").complete(true).callback(|query| {
            let payload = query.payload().cloned().unwrap_or_default();
            query.reply(query.key_expr(), payload).wait().expect("the session is open");
        });
        queryable.background().wait().map_err(Error::from_boxed)
    }

    async fn caller(&self) -> Result<Self::Caller> {
        let querier = self.0[1].declare_querier("echo").consolidation(ConsolidationMode::None);
        querier.wait().map_err(Error::from_boxed)
    }

    async fn close(self) -> Result<()> {
        self.0.iter().rev().try_for_each(|it| it.close().wait()).map_err(Error::from_boxed)
    }
}

struct Sender {
    session: Session,
    declared: pubsub::Publisher<'static>,
}

impl Publisher for Sender {
    type Payload = ZBytes;

    async fn publish(&self, payload: ZBytes) -> Result<()> {
        self.declared.put(payload).wait().map_err(Error::from_boxed)
    }

    async fn publish_below(&self, number: u64, payload: ZBytes) -> Result<()> {
        let put = self.session.put(format!("{}/{number}", self.declared.key_expr()), payload);
        put.congestion_control(CongestionControl::Block).wait().map_err(Error::from_boxed)
    }
}

impl Caller for Querier<'static> {
    async fn call(&self, payload: Bytes) -> Result<usize> {
        let replies = self.get().payload(payload).wait().map_err(Error::from_boxed)?;
        Ok(replies.recv_async().await.map_err(Error::from_boxed)?.into_result()?.payload().len())
    }
}
