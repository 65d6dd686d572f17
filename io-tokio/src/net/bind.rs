//! What prevents binding a socket, and starting a node on it.

use std::io;
use std::net::SocketAddr;

use rumormill_contract::{Epoch, SocketPeer};
use rumormill_protocols::driver::session::OVERHEAD;
use rumormill_protocols::driver::{MAX_DATAGRAM, MIN_DATAGRAM};

/// Why a node was not started.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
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
    /// Any other error of the operating system.
    #[error("cannot bind a socket to {address}")]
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
    /// Other hosts can reach the node, and it has neither keys nor [`insecure`](crate::driver::Config::insecure).
    #[error(
        "other hosts can reach {address}, and the node has no key; create one with `rumormill keygen`, and give it to \
         all nodes with `Bound::with_keys`. To let any host read and forge messages instead, set `Config::insecure`"
    )]
    NoKey {
        /// The bind address.
        address: SocketAddr,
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

pub(crate) fn bind_error(address: SocketAddr, source: io::Error) -> SpawnError {
    match source.kind() {
        io::ErrorKind::AddrInUse => SpawnError::InUse { address },
        io::ErrorKind::AddrNotAvailable => SpawnError::NotHere { address },
        io::ErrorKind::PermissionDenied => SpawnError::NotPermitted { address },
        _ => SpawnError::Socket { address, source },
    }
}

/// Whether other hosts can reach the address.
#[must_use]
pub fn is_on_network(address: SocketAddr) -> bool {
    !address.ip().to_canonical().is_loopback()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_of_the_loopback_are_not_on_a_network() {
        let is_on_network = |text: &str| is_on_network(text.parse().expect("an address"));
        assert!(
            ["127.0.0.1:7", "[::1]:7", "[::ffff:127.0.0.2]:7"].iter().all(|at| !is_on_network(at))
        );
        assert!(
            ["0.0.0.0:7", "[::]:7", "192.0.2.1:7", "[fe80::1]:7"]
                .iter()
                .all(|at| is_on_network(at))
        );
    }
}
