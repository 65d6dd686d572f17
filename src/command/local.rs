//! Asks a running node of this user.

use std::net::SocketAddr;
use std::path::Path;
use std::slice;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use clap::Args;
use rumormill::SocketPeer;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::time::timeout;

use super::monitor::protocol::Answer;
use super::monitor::request::{Nothing, Request};
use super::monitor::socket;
use super::output::quoted;
use super::run::seeds::{Seed, look_up_once, seed};

/// How long to wait for the first answer. A node answers at once, unless it is stopped.
const FIRST: Duration = Duration::from_secs(5);

/// How long to wait for an answer beyond the time that the node needs for it.
const PATIENCE: Duration = Duration::from_secs(10);

/// The running node to ask.
#[derive(Args)]
pub(super) struct Target {
    /// The node, by its address (that of --advertise, if it has one); needed if several nodes of this user run here
    #[arg(long, value_name = "HOST:PORT", value_parser = seed)]
    node: Option<Seed>,
}

/// A connection with a node.
pub(super) struct Connection {
    /// The address of the node.
    pub(super) node: SocketAddr,
    stream: BufReader<UnixStream>,
}

impl Target {
    /// The flag as it was given, for a command that a user can copy.
    pub(super) fn flag(&self) -> String {
        let node = self.node.as_ref().map(|node| quoted(&node.to_string()));
        node.map(|node| format!(" --node {node}")).unwrap_or_default()
    }

    pub(super) async fn connect(&self) -> Result<Connection> {
        let nodes = socket::nodes()?;
        let addresses = || -> Vec<_> { nodes.iter().map(|(node, _)| node.to_string()).collect() };
        match (&self.node, &nodes[..]) {
            (_, []) => bail!("no node of this user runs here; start one with `rumormill run`"),
            (None, [(node, path)]) => Connection::open(*node, path).await,
            (None, _) => {
                bail!("several nodes run here; choose one with --node: {}", addresses().join(", "))
            }
            (Some(wanted), _) => {
                // Nodes name their addresses without the interface.
                let found = look_up_once(slice::from_ref(wanted)).await?.into_iter();
                let found: Vec<_> = found.map(|it| SocketPeer::contact(it).address()).collect();
                match nodes.iter().find(|(node, _)| found.contains(node)) {
                    Some((node, path)) => Connection::open(*node, path).await,
                    None => bail!(
                        "no node of this user runs at {wanted}, but at {}",
                        addresses().join(", ")
                    ),
                }
            }
        }
    }
}

impl Connection {
    async fn open(node: SocketAddr, path: &Path) -> Result<Self> {
        let stream = UnixStream::connect(path).await;
        let stream = stream.with_context(|| format!("cannot reach the node at {node}"))?;
        let mut connection = Self { node, stream: BufReader::new(stream) };
        // A stopped node accepts connections, too.
        let request = Request::Members(Nothing {});
        let first = timeout(FIRST, connection.exchange::<Value>(&request)).await;
        first.map_err(|_| anyhow!("the node at {node} does not answer; is it stopped?"))??;
        Ok(connection)
    }

    /// The answer to a request that the node answers at once.
    pub(super) async fn ask<S: DeserializeOwned>(
        &mut self,
        request: &Request,
    ) -> Result<Answer<S>> {
        self.ask_for(request, Duration::ZERO).await
    }

    /// The answer to a request for which the node needs up to this time.
    pub(super) async fn ask_for<S: DeserializeOwned>(
        &mut self,
        request: &Request,
        time: Duration,
    ) -> Result<Answer<S>> {
        let later = match request {
            Request::Send(_) => " It sends the message when it goes on.",
            _ => "",
        };
        let answer = timeout(time.saturating_add(PATIENCE), self.exchange(request)).await;
        answer.map_err(|_| {
            anyhow!("the node at {} does not answer; is it stopped?{later}", self.node)
        })?
    }

    async fn exchange<S: DeserializeOwned>(&mut self, request: &Request) -> Result<Answer<S>> {
        self.write(request).await?;
        let line = self.next_line().await?.context("the node has ended")?;
        match serde_json::from_str(&line)? {
            Answer::Error(reason) => bail!("the node at {} refuses: {reason}", self.node),
            answer => Ok(answer),
        }
    }

    pub(super) async fn write(&mut self, request: &Request) -> Result<()> {
        let line = serde_json::to_string(request)? + "\n";
        Ok(self.stream.write_all(line.as_bytes()).await?)
    }

    /// The next line of the node; `None` at its end.
    pub(super) async fn next_line(&mut self) -> Result<Option<String>> {
        let mut line = String::new();
        let length = self.stream.read_line(&mut line).await?;
        Ok((length > 0).then(|| line.trim_end().into()))
    }
}

/// The node sent another answer than the one to the request.
pub(super) fn unexpected() -> anyhow::Error {
    anyhow!("the node runs another release; use the same one")
}
