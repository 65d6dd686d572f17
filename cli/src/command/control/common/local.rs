//! The client of the control socket: talks to a running node of this user.

use std::io::{self, ErrorKind};
use std::mem;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail};
use clap::Args;
use rumormill_agent::protocol::Answer;
use rumormill_agent::protocol::confirmation::Confirmation;
use rumormill_agent::protocol::request::{Read, Request};
use rumormill_agent::{connect_control_socket, local_nodes};
use rumormill_contract::SocketPeer;
use rumormill_tokio::cluster::Seed;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::time::timeout;

use crate::command::support::output::{log_info, quoted};
use crate::command::support::parse::resolve;

/// The timeout for the first response. A node responds at once, unless it is suspended.
const FIRST_RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// How long to wait for a response beyond the time that the request itself takes.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum idle time after which a connection is still reused. This is well below the ten
/// seconds after which the node closes it.
const REUSE: Duration = Duration::from_secs(2);

/// Selects the local node.
#[derive(Args)]
pub(crate) struct Target {
    /// The advertised address of the local node; needed if this user runs several nodes on this host
    #[arg(long, value_name = "HOST:PORT", global = true, value_parser = parse_node)]
    node: Option<Seed>,
}

/// Parses `--node`. A bare word gets a hint, because the user may have given a member's name.
fn parse_node(text: &str) -> Result<Seed, String> {
    let is_word = text.starts_with(char::is_alphabetic) && !text.contains(':');
    let hint = if is_word { "; a node is selected by its address, not by its --name" } else { "" };
    text.parse::<Seed>().map_err(|error| format!("{error}{hint}"))
}

/// A connection to a node's control socket.
pub(crate) struct Connection {
    /// The address of the node.
    pub(crate) node: SocketAddr,
    path: PathBuf,
    stream: BufReader<UnixStream>,
    /// When the latest request was written.
    used: Instant,
}

impl Target {
    /// Formats the `--node` flag, if it was given, for use in a suggested command line.
    pub(crate) fn flag(&self) -> String {
        let node = self.node.as_ref().map(|node| quoted(&node.to_string()));
        node.map(|node| format!(" --node {node}")).unwrap_or_default()
    }

    pub(crate) async fn connect(&self) -> Result<Connection> {
        let nodes = local_nodes()?;
        let addresses = || -> Vec<_> { nodes.iter().map(|(node, _)| node.to_string()).collect() };
        match (&self.node, &nodes[..]) {
            (_, []) => bail!(
                "no node of this user runs here; start one with `rumormill run`, or set RUMORMILL_SOCKETS to the directory of a node's control socket"
            ),
            (None, [(node, path)]) => Connection::open(*node, path).await,
            (None, _) => {
                bail!("several nodes run here; choose one with --node: {}", addresses().join(", "))
            }
            (Some(wanted), _) => {
                // Drop any IPv6 scope id before comparing. The nodes' addresses come from the file
                // names of their sockets, which have none.
                let found = resolve(wanted)?.into_iter();
                let found: Vec<_> = found.map(|it| SocketPeer::contact(it).address()).collect();
                match nodes.iter().find(|(node, _)| found.contains(node)) {
                    Some((node, path)) => Connection::open(*node, path).await,
                    None => bail!(
                        "no node of this user runs at {wanted}; choose one of these with --node: {}",
                        addresses().join(", ")
                    ),
                }
            }
        }
    }
}

impl Connection {
    async fn open(node: SocketAddr, path: &Path) -> Result<Self> {
        let stream = match connect_control_socket(path).await {
            Err(error) if is_queue_full(node, &error) => return Err(silent(node)),
            stream => stream.with_context(|| format!("cannot reach the node at {node}"))?,
        };
        let stream = BufReader::new(stream);
        let used = Instant::now();
        let mut connection = Self { node, path: path.into(), stream, used };
        // A suspended node still accepts connections, so only a response shows that it runs.
        let request = Request::Members(Read::default());
        let first = timeout(FIRST_RESPONSE_TIMEOUT, connection.exchange::<Value>(&request)).await;
        first.map_err(|_| silent(node))??;
        Ok(connection)
    }

    /// Connects to the same node again.
    pub(crate) async fn reopen(&mut self) -> Result<()> {
        *self = Self::open(self.node, &self.path).await?;
        Ok(())
    }

    /// Connects again if the node may have closed the connection as idle.
    pub(crate) async fn refresh(&mut self) -> Result<()> {
        if self.used.elapsed() > REUSE { self.reopen().await } else { Ok(()) }
    }

    /// Sends a request to which the node responds at once.
    pub(crate) async fn ask<S: DeserializeOwned>(
        &mut self,
        request: &Request,
    ) -> Result<Answer<S>> {
        self.ask_for(request, Duration::ZERO).await
    }

    /// Sends a request that the node may take up to `time` to answer.
    pub(crate) async fn ask_for<S: DeserializeOwned>(
        &mut self,
        request: &Request,
        time: Duration,
    ) -> Result<Answer<S>> {
        let answer = timeout(time.saturating_add(RESPONSE_TIMEOUT), self.exchange(request)).await;
        answer.map_err(|_| silent(self.node))?
    }

    /// Sends a request that carries a message, and waits for the response.
    ///
    /// `wanted` is the message's delivery requirement, which includes a timeout. With `None`, there
    /// is no timeout: backpressure may delay the response indefinitely. The wait then fails only if
    /// the node stops answering altogether.
    pub(crate) async fn send(
        &mut self,
        request: &Request,
        wanted: Option<&Confirmation>,
    ) -> Result<Answer<Value>> {
        let node = self.node;
        let path = self.path.clone();
        let within = wanted.map(|requirement| requirement.wanted().within);
        // The node waits up to `within` for capacity, and as long again for acknowledgements.
        let time = within.unwrap_or_default().saturating_mul(2).saturating_add(RESPONSE_TIMEOUT);
        let mut answer = pin!(self.exchange(request));
        let mut is_said = false;
        loop {
            if let Ok(answer) = timeout(time, &mut answer).await {
                return answer;
            }
            // Open a second connection only to check that the node still responds.
            Self::open(node, &path).await.context("the message may still be sent")?;
            if within.is_some() {
                bail!(
                    "the cluster has no capacity for the message yet; the node keeps it, and sends it later"
                );
            }
            if !mem::replace(&mut is_said, true) {
                log_info(
                    "waiting: the cluster has no capacity for the message yet; Ctrl-C withdraws it",
                );
            }
        }
    }

    async fn exchange<S: DeserializeOwned>(&mut self, request: &Request) -> Result<Answer<S>> {
        // Ignore a write error. When a node refuses a client, it sends the reason and closes the
        // connection. Our write may then fail, but the read below still gets the reason.
        let _closed = self.write(request).await;
        let line = self.next_line().await?.context("the node has shut down")?;
        match serde_json::from_str(&line)? {
            Answer::Error(reason) => Err(self.refusal(&reason)),
            answer => Ok(answer),
        }
    }

    fn refusal(&self, reason: &str) -> anyhow::Error {
        match ["unknown variant", "unknown field"].iter().any(|it| reason.starts_with(it)) {
            true => unexpected(),
            false => anyhow!("the node at {} answers: {reason}", self.node),
        }
    }

    /// The next line of a stream; `None` at the end of the connection.
    pub(crate) async fn next_record<T: DeserializeOwned>(&mut self) -> Result<Option<T>> {
        let Some(line) = self.next_line().await? else { return Ok(None) };
        serde_json::from_str(&line).map(Some).map_err(|_| match serde_json::from_str(&line) {
            Ok(Answer::<Value>::Error(reason)) => self.refusal(&reason),
            _ => unexpected(),
        })
    }

    /// Like [`next_record`](Self::next_record), but fails if the line takes much longer than
    /// `time`.
    pub(crate) async fn next_record_within<T: DeserializeOwned>(
        &mut self,
        time: Duration,
    ) -> Result<Option<T>> {
        let record = timeout(time.saturating_add(RESPONSE_TIMEOUT), self.next_record()).await;
        record.map_err(|_| silent(self.node))?
    }

    /// Whether another whole line can be read without waiting.
    pub(crate) fn has_line(&self) -> bool {
        self.stream.buffer().contains(&b'\n')
    }

    pub(crate) async fn write(&mut self, request: &Request) -> Result<()> {
        let line = serde_json::to_string(request)? + "\n";
        self.used = Instant::now();
        Ok(self.stream.write_all(line.as_bytes()).await?)
    }

    /// The next whole line of the node; `None` at the end of the connection.
    pub(crate) async fn next_line(&mut self) -> Result<Option<String>> {
        let mut line = String::new();
        self.stream.read_line(&mut line).await?;
        Ok(line.ends_with('\n').then(|| line.trim_end().into()))
    }
}

fn silent(node: SocketAddr) -> anyhow::Error {
    anyhow!("the node at {node} does not answer; is it stopped?")
}

/// Whether a connection has failed because the node's accept queue is full. Linux reports that as
/// `WouldBlock`, and macOS as a refusal by a node that still exists.
fn is_queue_full(node: SocketAddr, error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::ConnectionRefused)
        && local_nodes().is_ok_and(|nodes| nodes.iter().any(|(it, _)| *it == node))
}

/// The error for a request that the node does not understand, or a response that does not match
/// the request.
pub(crate) fn unexpected() -> anyhow::Error {
    anyhow!("the node runs another release; use the `rumormill` command of that release")
}
