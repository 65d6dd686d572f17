//! Binds a socket and spawns a node.

use std::io;
use std::time::Duration;

use rumormill_contract::wire::Wire;
use rumormill_contract::{Node, Protocol, SocketPeer};
use rumormill_protocols::driver::{Counters, Driver, DriverError};
use rumormill_protocols::keys::KeyRing;
use tokio::runtime;
use tokio::sync::{Semaphore, mpsc, watch};

use super::notice_queue::NoticeQueue;
use super::task::{Channels, Task};
use super::{Config, Handle, Notices};
use crate::net::bind::{SpawnError, bind_error, is_on_network};
use crate::net::udp::Udp;
use crate::system::random;

/// Runs a protocol alone on a socket. To run it in a cluster, [host](crate::cluster::hosting) it instead.
///
/// This binds the socket, which determines the node's identity. It passes that identity to
/// `machine`, which builds the state machine. One task then runs the socket and the state machine.
///
/// If the request queue is full, callers wait. If the notice queue is full, further notices
/// are dropped and counted, even if they deliver a message that the protocol has acknowledged.
///
/// A node on a wildcard address sends from its advertised address, if the host has that address. A received payload
/// keeps its receive buffer alive, which has at least 1,200 bytes.
///
/// A node that other hosts can reach needs [`Bound::with_keys`], or [`Config::insecure`]. `docs/embed/README.md` has
/// an example with keys.
///
/// Await it within a tokio runtime that has its I/O and time drivers enabled.
///
/// # Errors
/// When the configuration is invalid, or the socket cannot be bound.
pub async fn spawn<X: Protocol<SocketPeer>>(
    config: Config,
    machine: impl FnOnce(SocketPeer) -> Node<SocketPeer, X>,
) -> Result<Handle<X>, SpawnError>
where
    X::Message: Wire,
{
    let bound = Bound::bind(config).await?;
    let node = machine(bound.peer());
    bound.spawn(node)
}

/// A bound socket without a state machine. Use it for clusters in which each node knows the addresses of the others
/// before it starts. Datagrams that arrive before the start wait in the socket's buffer.
#[derive(Debug)]
pub struct Bound {
    config: Config,
    keys: Option<KeyRing>,
    udp: Udp,
    peer: SocketPeer,
    runtime: runtime::Handle,
}

impl Bound {
    /// Listens on the configured address.
    ///
    /// Await it within a tokio runtime that has its I/O and time drivers enabled. The node will run on
    /// this runtime.
    ///
    /// # Errors
    /// When the configuration is invalid, or the socket cannot be bound.
    pub async fn bind(config: Config) -> Result<Self, SpawnError> {
        check(&config, None)?;
        let address = config.bind;
        let bound = Udp::bind(address).await;
        let mut udp = bound.map_err(|source| bind_error(address, source))?;
        let advertised = config.advertise.unwrap_or(udp.address());
        if advertised.ip().is_unspecified() {
            return Err(SpawnError::NothingToAdvertise { address });
        }
        let peer = SocketPeer::new(advertised, config.epoch);
        if peer.is_nowhere() {
            return Err(SpawnError::Nowhere { advertised });
        }
        udp.send_from(advertised.ip());
        let runtime = runtime::Handle::current();
        Ok(Self { config, keys: None, udp, peer, runtime })
    }

    /// Encrypts all datagrams of the future node, and refuses others ([sessions](rumormill_protocols::driver::session)). All nodes of a
    /// cluster need the same keys, or none.
    ///
    /// # Errors
    /// When the largest encrypted datagram would be longer than [`MAX_DATAGRAM`](rumormill_protocols::driver::MAX_DATAGRAM).
    pub fn with_keys(self, keys: impl Into<Option<KeyRing>>) -> Result<Self, SpawnError> {
        let keys = keys.into();
        check(&self.config, keys.clone())?;
        Ok(Self { keys, ..self })
    }

    /// The identity of the future node.
    #[must_use]
    pub fn peer(&self) -> SocketPeer {
        self.peer
    }

    /// Starts the node.
    ///
    /// # Errors
    /// When the state machine was built for another identity than [`peer`](Self::peer), or when other hosts can reach
    /// a node that has neither [keys](Self::with_keys) nor [`Config::insecure`].
    pub fn spawn<X: Protocol<SocketPeer>>(
        self,
        node: Node<SocketPeer, X>,
    ) -> Result<Handle<X>, SpawnError>
    where
        X::Message: Wire,
    {
        let Self { config, keys, udp, peer, runtime } = self;
        if node.me() != peer {
            return Err(SpawnError::Identity { machine: node.me(), bound: peer });
        }
        if is_on_network(config.bind) && keys.is_none() && !config.insecure {
            return Err(SpawnError::NoKey { address: config.bind });
        }
        let (requests, request_queue) = mpsc::channel(queue(config.requests));
        let (commands, command_queue) = mpsc::channel(queue(config.requests));
        let (notify, notices) = NoticeQueue::new(queue(config.notices));
        let (count, counters) = watch::channel(Counters::default());
        let channels = Channels {
            requests: request_queue,
            commands: command_queue,
            notices: notify,
            counters: count,
        };
        let local_address = udp.address();
        let config = config.driver(keys);
        // The state machine starts within the task, so that `Handle::shutdown` reports its panic.
        let task = runtime.spawn(async move {
            let driver = Driver::new(&config, node, &random(), Duration::ZERO);
            let driver = driver.expect("the settings were checked");
            Task::new(driver, udp, channels).run().await
        });
        let notices = Some(Notices { notices, counters: counters.clone() });
        Ok(Handle { peer, local_address, requests, commands, notices, counters, task })
    }
}

fn check(config: &Config, keys: Option<KeyRing>) -> Result<(), SpawnError> {
    config.driver(keys).validate(config.epoch).map_err(|error| match error {
        DriverError::MaxDatagram { given } => SpawnError::MaxDatagram { given },
        DriverError::Epoch => SpawnError::Epoch,
        DriverError::Tick => SpawnError::Tick,
        other => SpawnError::Socket { address: config.bind, source: io::Error::other(other) },
    })
}

/// Clamps a queue length to what tokio allows.
fn queue(length: usize) -> usize {
    length.clamp(1, Semaphore::MAX_PERMITS)
}
