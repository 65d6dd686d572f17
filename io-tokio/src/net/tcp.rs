//! Carries the datagrams of a node over TCP. As with UDP, datagrams may be lost or reordered, and
//! their source may be forged.
//!
//! A member states its own address when it connects, since a proxy would hide it. Anyone can state
//! any address, so datagrams to a member travel only on a connection that this node has
//! [dialled](dialler). The node's handshake then validates the address, as over UDP.
//!
//! A *client* uses the cluster without being a member, and does not listen for connections. It
//! states a random address that no member can have, and is answered on its own connection.
//!
//! Each connection has a task and [queues](outbox) of its own, so a stalled one delays no other.

mod admitted;
mod buffers;
mod connection;
mod dialler;
mod format;
mod listener;
mod monitor;
mod one_way;
mod outbox;
mod reader;
pub(crate) mod security;
mod sockets;
mod writer;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::cluster::Config;
use rumormill_protocols::driver::{SendFailure, Transmit};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use self::admitted::Admitted;
use self::buffers::{Buffer, Pool};
use self::dialler::Dialler;
pub use self::monitor::Connections;
pub(crate) use self::monitor::Monitor;
pub(crate) use self::security::Security;

/// The maximum number of connections with members, in each direction. This allows 500 members, with
/// headroom for those that are joining or leaving.
const MEMBERS: usize = 640;

/// The maximum number of connections from clients.
const CLIENTS: usize = 256;

/// The maximum number of file descriptors that a node's connections use.
pub(crate) const DESCRIPTORS: usize = MEMBERS + listener::SLOTS;

/// How many received batches can wait for the node's task. While the inbox is full, no connection
/// is read.
const INBOX: usize = 32;

/// The listener and the connections of a node.
pub(crate) struct Tcp {
    context: Arc<Context>,
    dialler: Dialler,
    /// The listener, and the task that frees idle buffers.
    tasks: JoinSet<()>,
    inbox: mpsc::Receiver<Batch>,
    /// The batch that the node is reading.
    batch: Option<Batch>,
    /// The offset of the next datagram in `batch`.
    consumed: usize,
}

/// What all connections of a node share.
struct Context {
    bound: SocketAddr,
    advertised: SocketAddr,
    security: Security,
    /// How long a peer has to answer.
    timeout: Duration,
    inbox: mpsc::Sender<Batch>,
    pool: Arc<Pool>,
    /// The connections from members.
    members: Admitted,
    /// The connections from clients.
    clients: Admitted,
    monitor: Arc<Monitor>,
}

/// Complete length-prefixed datagrams from one connection.
struct Batch {
    source: SocketAddr,
    bytes: Buffer,
}

impl Context {
    /// How long a peer has to identify itself. This is generous, since a repeated handshake would
    /// only add to the load of an overloaded peer.
    fn handshake_timeout(&self) -> Duration {
        5 * self.timeout
    }
}

impl Tcp {
    /// Listens on `address`. `advertise` gets the port, and returns the address at which other nodes reach this one.
    pub(crate) fn bind(
        address: SocketAddr,
        advertise: impl FnOnce(u16) -> SocketAddr,
        config: &Config,
        security: Security,
    ) -> io::Result<Self> {
        let socket = sockets::bind(address)?;
        let bound = socket.local_addr()?;
        let (sender, inbox) = mpsc::channel(INBOX);
        let advertised = match config.client {
            true => format::client_address(getrandom::u64().map_err(io::Error::other)?),
            false => advertise(bound.port()),
        };
        let context = Arc::new(Context {
            bound,
            advertised,
            security,
            timeout: connection::timeout_for(config.probe_interval()),
            inbox: sender,
            pool: Arc::default(),
            members: Admitted::new(MEMBERS),
            clients: Admitted::new(CLIENTS),
            monitor: Arc::default(),
        });
        let mut tasks = JoinSet::new();
        tasks.spawn(Arc::clone(&context.pool).free_idle_buffers());
        if !config.client {
            tasks
                .spawn(listener::run(Arc::clone(&context), socket.listen(listener::SLOTS as u32)?));
        }
        Ok(Self { context, dialler: Dialler::default(), tasks, inbox, batch: None, consumed: 0 })
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.context.bound
    }

    pub(crate) fn advertised(&self) -> SocketAddr {
        self.context.advertised
    }

    pub(crate) fn security(&self) -> &Security {
        &self.context.security
    }

    pub(crate) fn monitor(&self) -> Arc<Monitor> {
        Arc::clone(&self.context.monitor)
    }

    /// Whether the last batch has more datagrams.
    pub(crate) fn has_buffered(&self) -> bool {
        self.batch.as_ref().is_some_and(|it| self.consumed < it.bytes.len())
    }

    /// Waits until a datagram may have arrived.
    pub(crate) async fn readable(&mut self) {
        if !self.has_buffered() {
            self.batch = self.inbox.recv().await;
            self.consumed = 0;
        }
    }

    /// Returns the next datagram and its source, or fails with [`io::ErrorKind::WouldBlock`].
    pub(crate) fn try_receive(&mut self) -> io::Result<(SocketAddr, &mut [u8])> {
        let next =
            |batch: &Batch, from| format::datagrams(&batch.bytes, from).find(|it| !it.is_empty());
        let mut datagram = self.batch.as_ref().and_then(|it| next(it, self.consumed));
        if datagram.is_none() {
            self.batch = self.inbox.try_recv().ok();
            datagram = self.batch.as_ref().and_then(|it| next(it, 0));
        }
        let (batch, datagram) =
            self.batch.as_mut().zip(datagram).ok_or(io::ErrorKind::WouldBlock)?;
        self.consumed = datagram.end;
        Ok((batch.source, &mut batch.bytes[datagram]))
    }

    /// Queues a single datagram.
    pub(crate) fn try_send(&mut self, transmit: &Transmit<'_>) -> Result<(), SendFailure> {
        if transmit.prefers_new_port {
            self.dialler.rebalance(transmit.destination);
        }
        self.send(transmit.destination, transmit.contents, transmit.is_paced)
    }

    fn send(&mut self, to: SocketAddr, datagram: &[u8], is_paced: bool) -> Result<(), SendFailure> {
        let outbox = match format::is_client(to) {
            true => &self.context.clients.get(to).ok_or(SendFailure::UNREACHABLE)?.outbox,
            false => self.dialler.outbox(&self.context, to),
        };
        let is_queued = match is_paced {
            true => outbox.push_bulk(datagram, &self.context.pool),
            false => outbox.push_urgent(datagram),
        };
        if is_queued { Ok(()) } else { Err(SendFailure::BUFFER_FULL) }
    }

    /// Sends what is queued, such as the node's departure, and releases the port.
    pub(crate) async fn close(&mut self) {
        self.inbox.close();
        self.dialler.close().await;
        self.tasks.shutdown().await;
    }
}

#[cfg(test)]
mod tests;
