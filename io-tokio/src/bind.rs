//! Binds a socket and spawns a node, for the low-level API.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::endpoint::{Driver, DriverError};
use rumormill_core::wire::Wire;
use rumormill_core::{Epoch, Node, Protocol, SocketPeer, Ticks};
use tokio::runtime;
use tokio::sync::{Semaphore, mpsc, watch};

use crate::driver::{Channels, Task};
use crate::keys::random;
use crate::notice_queue::NoticeQueue;
use crate::rotation::{self, Dispatcher};
use crate::sealing::OVERHEAD;
use crate::sent::{Confirmations, ViewStatus};
use crate::udp::Udp;
use crate::{Config, Counters, Handle, KeyFileError, KeyRing, MAX_DATAGRAM, MIN_DATAGRAM, Notices};

/// Why a node was not started.
#[derive(Debug, thiserror::Error)]
pub enum SpawnError {
    /// The maximum datagram size is out of range.
    #[error(
        "the datagram limit {given} is out of range; choose {MIN_DATAGRAM} to {MAX_DATAGRAM} bytes, or {OVERHEAD} less \
         with a key"
    )]
    MaxDatagram {
        /// The limit in bytes.
        given: usize,
    },
    /// The epoch is [`Epoch::UNKNOWN`] or later than [`Epoch::LAST`].
    #[error("the epoch must lie between 1 and {}; use the current time", Epoch::LAST.0)]
    Epoch,
    /// The length of a tick is zero.
    #[error("a tick must be longer than zero; choose a millisecond, for example")]
    Tick,
    /// Another socket listens on the address.
    #[error("{address} is in use; stop the program that uses it, or choose another port (0: any)")]
    InUse {
        /// The bind address.
        address: SocketAddr,
    },
    /// The host does not have the address.
    #[error("{address} is not an address of this host; choose one of its own")]
    NotHere {
        /// The bind address.
        address: SocketAddr,
    },
    /// The process may not listen on the address.
    #[error("this process may not listen on {address}; choose a port from 1024 on")]
    NotPermitted {
        /// The bind address.
        address: SocketAddr,
    },
    /// Any other error of the operating system, or a [`KeyFileError`] within `source`.
    #[error("cannot {} {address}", failed_step(source))]
    Socket {
        /// The bind address.
        address: SocketAddr,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The node listens on all addresses of the host, and none of them is advertised.
    #[error(
        "a node that listens on {address} must advertise the address by which other nodes reach it"
    )]
    NothingToAdvertise {
        /// The bind address.
        address: SocketAddr,
    },
    /// The advertised address is unspecified, multicast or broadcast, or has port 0.
    #[error("no node can be at {advertised}; choose an address of one host, and a port")]
    Nowhere {
        /// The address by which other nodes would reach it.
        advertised: SocketAddr,
    },
    /// The state machine was built for another identity.
    #[error("the machine was built for {machine}, but the socket is {bound}; build it for {bound}")]
    Identity {
        /// The identity for which the state machine was built.
        machine: SocketPeer,
        /// The identity of the socket.
        bound: SocketPeer,
    },
}

/// Binds a socket, builds the node for its identity with `machine`, and starts it.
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
    key_file: Option<PathBuf>,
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
        let mut udp = bound.map_err(|source| refusal(address, source))?;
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
        Ok(Self { config, keys: None, key_file: None, udp, peer, runtime })
    }

    /// Encrypts all datagrams of the future node, and refuses others ([`sealing`](crate::sealing)). All nodes of a
    /// cluster need the same keys, or none.
    ///
    /// # Errors
    /// When the largest encrypted datagram would be longer than [`MAX_DATAGRAM`].
    pub fn with_keys(self, keys: impl Into<Option<KeyRing>>) -> Result<Self, SpawnError> {
        let keys = keys.into();
        check(&self.config, keys.clone())?;
        Ok(Self { keys, ..self })
    }

    /// Sets the key file. [`spawn`](Self::spawn) [reads](KeyRing::read) it, unless [`with_keys`](Self::with_keys) has
    /// given the keys. When a [`Coordinator`](crate::rotation::Coordinator) rotates the cluster's key, the node updates
    /// this file, so that it can rejoin after a restart.
    #[must_use]
    pub fn with_key_file(self, file: impl Into<Option<PathBuf>>) -> Self {
        Self { key_file: file.into(), ..self }
    }

    /// The identity of the future node.
    #[must_use]
    pub fn peer(&self) -> SocketPeer {
        self.peer
    }

    /// Starts the node.
    ///
    /// # Errors
    /// When the state machine was built for another identity than [`peer`](Self::peer), or the key file cannot be read.
    pub fn spawn<X: Protocol<SocketPeer>>(
        self,
        node: Node<SocketPeer, X>,
    ) -> Result<Handle<X>, SpawnError>
    where
        X::Message: Wire,
    {
        let Self { config, keys, key_file, udp, peer, runtime } = self;
        if node.me() != peer {
            return Err(SpawnError::Identity { machine: node.me(), bound: peer });
        }
        let keys = match (keys, &key_file) {
            (None, Some(file)) => Some(read_keys(&config, file)?),
            (keys, _) => keys,
        };
        let (requests, requested) = mpsc::channel(queue(config.requests));
        let (commands, asked) = mpsc::channel(queue(config.requests));
        let (notify, notices) = NoticeQueue::new(queue(config.notices));
        let subscribed = Arc::clone(&notify.subscribed);
        let (report_view, view) = watch::channel(ViewStatus::of(&node, Ticks(0)));
        let (count, counters) = watch::channel(Counters::default());
        let channels = Channels {
            requests: requested,
            commands: asked,
            notices: notify,
            view: report_view,
            tick: config.tick,
            confirmations: Arc::new(Confirmations::new()),
            counters: count,
        };
        let (confirmations, tick) = (Arc::downgrade(&channels.confirmations), config.tick);
        let weak_commands = commands.downgrade();
        let local_address = udp.address();
        let config = config.driver(keys);
        // The state machine starts within the task, so that `Handle::shutdown` reports its panic.
        let task = runtime.spawn(async move {
            let driver = Driver::new(&config, node, &random(), Duration::ZERO);
            let mut driver = driver.expect("the settings were checked");
            let keys = Dispatcher::new(&mut driver, key_file, weak_commands);
            Task::new(driver, udp, channels, keys).run().await
        });
        let notices = Some(Notices { notices, counters: counters.clone() });
        Ok(Handle {
            peer,
            local_address,
            requests,
            commands,
            notices,
            counters,
            subscribed,
            view,
            confirmations,
            key_operations: rotation::slots(),
            tick,
            task,
        })
    }
}

fn read_keys(config: &Config, file: &Path) -> Result<KeyRing, SpawnError> {
    let failed =
        |error| SpawnError::Socket { address: config.bind, source: io::Error::other(error) };
    let keys = KeyRing::read(file).map_err(failed)?;
    check(config, Some(keys.clone()))?;
    Ok(keys)
}

/// The step that has failed with [`SpawnError::Socket`].
fn failed_step(source: &io::Error) -> &'static str {
    match source.get_ref() {
        Some(cause) if cause.is::<KeyFileError>() => "read the key file of the node on",
        _ => "bind a socket to",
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

pub(crate) fn refusal(address: SocketAddr, source: io::Error) -> SpawnError {
    match source.kind() {
        io::ErrorKind::AddrInUse => SpawnError::InUse { address },
        io::ErrorKind::AddrNotAvailable => SpawnError::NotHere { address },
        io::ErrorKind::PermissionDenied => SpawnError::NotPermitted { address },
        _ => SpawnError::Socket { address, source },
    }
}
