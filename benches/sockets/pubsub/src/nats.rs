//! A `nats-server` in a process of its own, and a connection of async-nats for each node.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use anyhow::{Context, Result, bail};
use async_nats::{Client, Message, Subject};
use bytes::Bytes;
use futures_util::StreamExt;

use crate::{Caller, Contestant, Counter, Group, Laps, Publisher, free_address};

pub static NATS: Contestant = Contestant::new::<Nats>("nats");

struct Server(Child);

impl Server {
    fn start(address: SocketAddr) -> Result<Self> {
        let process = Command::new("nats-server")
            .args(["--addr", &address.ip().to_string(), "--port", &address.port().to_string()])
            .stderr(Stdio::piped())
            .spawn();
        let mut server = Self(process.context("cannot run nats-server; is it on the PATH?")?);
        let mut log = BufReader::new(server.0.stderr.as_mut().expect("it is piped"));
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
        _ = self.0.kill().and_then(|()| self.0.wait());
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

    fn server(&self) -> Option<u32> {
        Some(self.server.0.id())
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
