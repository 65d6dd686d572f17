//! A `nats-server` in a process of its own, and a connection of async-nats for each node.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use anyhow::{Context, Result, bail};
use async_nats::jetstream::stream::StorageType;
use async_nats::jetstream::{self, stream};
use async_nats::{Client, Message, Subject};
use bytes::Bytes;
use futures_util::StreamExt;
use tempfile::TempDir;

use crate::{Call, Caller, Contestant, Counter, Group, Laps, Operation, Publisher, free_address};

pub static NATS: Contestant = Contestant::new::<Nats>("nats");

struct Server {
    process: Child,
    /// JetStream needs a directory, even for streams in memory.
    _store: TempDir,
}

impl Server {
    fn start(address: SocketAddr) -> Result<Self> {
        let store = TempDir::new()?;
        let process = Command::new("nats-server")
            .args(["--addr", &address.ip().to_string(), "--port", &address.port().to_string()])
            .args(["--jetstream", "--store_dir"])
            .arg(store.path())
            .stderr(Stdio::piped())
            .spawn();
        let process = process.context("cannot run nats-server; is it on the PATH?")?;
        let mut server = Self { process, _store: store };
        let mut log = BufReader::new(server.process.stderr.as_mut().expect("it is piped"));
        let mut text = String::new();
        while !text.contains("Server is ready") {
            if log.read_line(&mut text)? == 0 {
                bail!("nats-server has exited:\n{text}");
            }
        }
        Ok(server)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        _ = self.process.kill().and_then(|()| self.process.wait());
    }
}

struct Nats {
    clients: Vec<Client>,
    server: Server,
}

impl Group for Nats {
    type Publisher = Sender;
    type Caller = Sender;

    async fn start(nodes: usize) -> Result<Self> {
        let address = free_address()?;
        let (server, mut clients) = (Server::start(address)?, Vec::new());
        for _ in 0..nodes {
            clients.push(async_nats::connect(address.to_string()).await?);
        }
        Ok(Self { clients, server })
    }

    async fn publisher(&self, node: usize, topic: &str) -> Result<Sender> {
        Ok(Sender { client: self.clients[node].clone(), subject: topic.into() })
    }

    async fn count(
        &self,
        _from: usize,
        node: usize,
        topic: &str,
        counter: Arc<Counter>,
    ) -> Result<()> {
        let mut subscriber = self.clients[node].subscribe(topic.to_owned()).await?;
        tokio::spawn(async move {
            while let Some(message) = subscriber.next().await {
                counter.count(message.payload.first(), message.payload.len());
            }
        });
        Ok(())
    }

    async fn echo(&self, node: usize, from: &str, to: &str, laps: Arc<Laps>) -> Result<()> {
        let mut subscriber = self.clients[node].subscribe(from.to_owned()).await?;
        let publisher = self.publisher(node, to).await?;
        tokio::spawn(async move {
            while let Some(message) = subscriber.next().await
                && laps.record()
            {
                publisher.publish(message.payload).await.expect("the connection is open");
            }
        });
        Ok(())
    }

    async fn respond(&self) -> Result<()> {
        let client = self.clients[0].clone();
        let mut requests = client.subscribe("echo").await?;
        tokio::spawn(async move {
            while let Some(Message { reply: Some(to), payload, .. }) = requests.next().await {
                client.publish(to, payload).await.expect("the connection is open");
            }
        });
        Ok(())
    }

    async fn caller(&self) -> Result<Sender> {
        self.publisher(1, "echo").await
    }

    /// JetStream has one replica, in memory. So only the server confirms a write or a publication.
    async fn serve(&self, call: Call) -> Result<Option<Operation>> {
        let jetstream = jetstream::new(self.clients[0].clone());
        let storage = StorageType::Memory;
        Ok(Some(match call {
            Call::ConfirmedSend | Call::Request => {
                self.respond().await?;
                Operation::new(Arc::new(self.caller().await?), async |caller, _, payload| {
                    caller.call(payload).await.map(drop)
                })
            }
            Call::Put | Call::ConfirmedPut => {
                // `create_key_value` cannot read the account of a server before 2.10, as in Debian 12.
                let config = stream::Config {
                    name: "KV_map".into(),
                    subjects: vec!["$KV.map.>".into()],
                    max_messages_per_subject: 1,
                    storage,
                    ..Default::default()
                };
                jetstream.create_stream(config).await?;
                let store = Arc::new(jetstream.get_key_value("map").await?);
                Operation::new(store, async |store, key, payload| {
                    Ok(store.put(key, payload).await.map(drop)?)
                })
            }
            Call::ConfirmedPublish => {
                let config = stream::Config { name: "topic".into(), storage, ..Default::default() };
                jetstream.create_stream(config).await?;
                Operation::new(Arc::new(jetstream), async |jetstream, _, payload| {
                    Ok(jetstream.publish("topic", payload).await?.await.map(drop)?)
                })
            }
            Call::Query | Call::Stats | Call::Shard => return Ok(None),
        }))
    }

    fn server(&self) -> Option<u32> {
        Some(self.server.process.id())
    }
}

struct Sender {
    client: Client,
    subject: Subject,
}

impl Publisher for Sender {
    type Payload = Bytes;

    async fn publish(&self, payload: Bytes) -> Result<()> {
        Ok(self.client.publish(self.subject.clone(), payload).await?)
    }

    async fn publish_below(&self, number: u64, payload: Bytes) -> Result<()> {
        Ok(self.client.publish(format!("{}.{number}", self.subject), payload).await?)
    }

    /// The server disconnects a subscriber that is 64 MiB behind, and the client drops what exceeds 65,536 messages.
    fn window(size: usize) -> u64 {
        ((4 << 20) / size as u64).min(32_768)
    }
}

impl Caller for Sender {
    async fn call(&self, payload: Bytes) -> Result<usize> {
        Ok(self.client.request(self.subject.clone(), payload).await?.payload.len())
    }
}
