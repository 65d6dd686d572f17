//! Sockets, DNS, the clock and entropy, from the operating system or from an in-memory network.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};
use std::{io, thread};

use rumormill_contract::Epoch;
use rumormill_core::cluster::Warning;
use rumormill_protocols::driver::{SendFailure, Transmit};
use tokio::sync::oneshot;

use super::batch::Batch;
use super::custom::Custom;
use super::found::Found;
use super::memory::{MemoryNetwork, MemorySocket, Process};
#[cfg(feature = "srv")]
use super::srv;
use crate::log::warn_of_missing_key;
use crate::net::tcp::{Monitor, Security, Tcp};
use crate::net::udp::Udp;
use crate::system::{Entropy, epoch_now, random};

#[derive(Clone, Default)]
pub(crate) enum Network {
    #[default]
    System,
    Memory(MemoryNetwork),
}

/// An address of the host.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Interface {
    pub(crate) name: String,
    pub(crate) ip: IpAddr,
}

pub(crate) enum Socket {
    Udp(Box<Udp>),
    Tcp(Box<Tcp>),
    Memory(MemorySocket),
    Custom(Box<Custom>),
}

impl Network {
    pub(crate) async fn bind(&self, address: SocketAddr) -> io::Result<Socket> {
        match self {
            Self::System => Udp::bind(address).await.map(Box::new).map(Socket::Udp),
            Self::Memory(network) => MemorySocket::bind(network, address).map(Socket::Memory),
        }
    }

    /// The address from which this host sends to `seed`, with port 0.
    pub(crate) fn route_to(&self, seed: SocketAddr) -> io::Result<SocketAddr> {
        let mut from = seed;
        if let Self::System = self {
            // Connecting a UDP socket selects a route without sending anything.
            let socket = match seed {
                SocketAddr::V4(_) => UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?,
                SocketAddr::V6(_) => UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0))?,
            };
            socket.connect(seed)?;
            from = socket.local_addr()?;
        }
        // Change only the port, so that a link-local address keeps its scope id.
        from.set_port(0);
        Ok(from)
    }

    /// The host's addresses. An in-memory network has none.
    pub(crate) fn interfaces(&self) -> io::Result<Vec<Interface>> {
        let all = if let Self::System = self { if_addrs::get_if_addrs()? } else { Vec::new() };
        Ok(all.into_iter().map(|it| Interface { ip: it.ip(), name: it.name }).collect())
    }

    /// Whether the real host has this IP address, tested by binding it. An unrelated error, such as
    /// a lack of descriptors, counts as yes.
    pub(crate) fn has_address(&self, mut address: SocketAddr) -> bool {
        address.set_port(0);
        let is_foreign = |error: io::Error| error.kind() == io::ErrorKind::AddrNotAvailable;
        matches!(self, Self::System) && !UdpSocket::bind(address).is_err_and(is_foreign)
    }

    /// Looks up a seed that is a host name or SRV records.
    pub(crate) async fn find(&self, name: String) -> Found {
        #[cfg(feature = "srv")]
        if let (Self::System, Some(query)) = (self, name.strip_prefix(srv::PREFIX)) {
            return srv::lookup(query).await;
        }
        self.resolve(name).await.into()
    }

    /// Looks up a host name with a port. This uses a detached thread instead of `spawn_blocking`,
    /// because the lookup cannot be cancelled and would delay the runtime's shutdown.
    pub(crate) async fn resolve(&self, name: String) -> io::Result<Vec<SocketAddr>> {
        if let Self::Memory(network) = self {
            return network.resolve(&name);
        }
        let (reply, found) = oneshot::channel();
        thread::Builder::new().spawn(move || reply.send(name.to_socket_addrs()))?;
        Ok(found.await.map_err(io::Error::other)??.collect())
    }

    /// Runs blocking work on tokio's blocking pool. On an in-memory network the work runs inline,
    /// which keeps tests deterministic.
    pub(crate) async fn unblock<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        match self {
            Self::System => Ok(tokio::task::spawn_blocking(work).await?),
            Self::Memory(_) => Ok(work()),
        }
    }

    /// The epoch and the secret random seed for a starting node. An epoch is a start time in
    /// milliseconds, which distinguishes successive nodes at one address. Epochs increase even if a
    /// node restarts within a millisecond.
    pub(crate) fn new_epoch(&self, node: SocketAddr) -> (Epoch, Entropy) {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        if let Self::Memory(network) = self {
            let (epoch, entropy) = network.new_epoch(node);
            return (epoch, Box::new(entropy.into()));
        }
        NEXT.fetch_max(epoch_now().0, Ordering::Relaxed);
        (Epoch(NEXT.fetch_add(1, Ordering::Relaxed)), random())
    }

    /// The time since 1970, by the clock of the node with this local address.
    pub(crate) fn system_time(&self, node: SocketAddr) -> Duration {
        match self {
            Self::System => SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default(),
            Self::Memory(network) => network.system_time(node),
        }
    }
}

impl Socket {
    pub(crate) fn address(&self) -> SocketAddr {
        match self {
            Self::Udp(udp) => udp.address(),
            Self::Tcp(tcp) => tcp.address(),
            Self::Memory(socket) => socket.address(),
            Self::Custom(socket) => socket.address(),
        }
    }

    /// Sets the source address of a UDP socket to `advertised`. Logs warnings if the socket's
    /// buffers are small, or if other hosts can reach it without encryption.
    pub(crate) fn prepare(&mut self, advertised: SocketAddr, has_key: bool) {
        match self {
            Self::Udp(udp) => {
                udp.send_from(advertised.ip());
                udp.warn_of_limits();
            }
            Self::Tcp(tcp) if !tcp.security().is_encrypted() => {}
            Self::Custom(_) => {}
            _ => return,
        }
        if !has_key {
            warn_of_missing_key(self.address());
        }
    }

    pub(crate) fn security(&self) -> Security {
        if let Self::Tcp(tcp) = self { tcp.security().clone() } else { Security::Plain }
    }

    pub(crate) fn process(&self) -> Option<Process> {
        if let Self::Memory(socket) = self { Some(socket.process.clone()) } else { None }
    }

    pub(crate) fn monitor(&self) -> Option<Arc<Monitor>> {
        if let Self::Tcp(tcp) = self { Some(tcp.monitor()) } else { None }
    }

    pub(crate) async fn readable(&mut self) {
        match self {
            Self::Udp(udp) => udp.readable().await,
            Self::Tcp(tcp) => tcp.readable().await,
            Self::Memory(socket) => socket.readable().await,
            Self::Custom(socket) => socket.readable().await,
        }
    }

    /// Whether the next datagram needs no system call.
    pub(crate) fn has_buffered(&self) -> bool {
        match self {
            Self::Udp(udp) => udp.has_buffered(),
            Self::Tcp(tcp) => tcp.has_buffered(),
            Self::Memory(_) | Self::Custom(_) => false,
        }
    }

    pub(crate) fn try_receive(&mut self) -> io::Result<Batch<'_>> {
        match self {
            Self::Udp(udp) => udp.try_receive_batch(),
            Self::Tcp(tcp) => tcp.try_receive().map(Batch::single),
            Self::Memory(socket) => socket.try_receive().map(Batch::single),
            Self::Custom(socket) => socket.try_receive().map(Batch::single),
        }
    }

    pub(crate) fn max_datagrams(&self) -> usize {
        match self {
            Self::Udp(udp) => udp.max_datagrams(),
            Self::Tcp(_) | Self::Memory(_) | Self::Custom(_) => 1,
        }
    }

    pub(crate) fn try_send(&mut self, transmit: &Transmit<'_>) -> Result<(), SendFailure> {
        match self {
            Self::Udp(udp) => return udp.try_send(transmit),
            Self::Tcp(tcp) => return tcp.try_send(transmit),
            Self::Custom(socket) => return socket.try_send(transmit),
            Self::Memory(socket) => socket.send(transmit.destination, transmit.contents),
        }
        Ok(())
    }

    pub(crate) fn poll_warning(&mut self) -> Option<Warning> {
        if let Self::Custom(socket) = self { socket.poll_warning() } else { None }
    }

    /// Sends what is still queued.
    pub(crate) async fn close(&mut self) {
        if let Self::Tcp(tcp) = self {
            tcp.close().await;
        }
    }
}
