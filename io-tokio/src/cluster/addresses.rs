//! Which addresses a socket can use.

use std::net::{IpAddr, SocketAddr, SocketAddrV6, UdpSocket};

use rumormill_core::SocketPeer;

/// A seed or an advertised address that does not suit the socket.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("cannot {action} {address} from {bind}: {advice}")]
pub struct AddressError {
    action: &'static str,
    address: SocketAddr,
    bind: SocketAddr,
    advice: &'static str,
}

/// Checks that a node on `bind` can join through the node at `address`.
pub(super) fn check_seed(address: SocketAddr, bind: SocketAddr) -> Result<(), AddressError> {
    let (from, to) = (bind.ip().to_canonical(), address.ip().to_canonical());
    let advice = if let Some(advice) = unusable(address, bind) {
        advice
    } else if matches!(address, SocketAddr::V6(address) if !is_on_link(bind, address)) {
        "bind the link-local address of this host on the same interface, such as [fe80::1%2]:0"
    } else if from.is_loopback() && !to.is_loopback() && UdpSocket::bind((to, 0)).is_err() {
        "that reaches only this host; bind an address of this host on the network"
    } else {
        return Ok(());
    };
    Err(AddressError { action: "join through", address, bind, advice })
}

/// Checks that other nodes can reach a node on `bind` at `address`.
pub(super) fn check_advertised(address: SocketAddr, bind: SocketAddr) -> Result<(), AddressError> {
    let error = |advice| Err(AddressError { action: "advertise", address, bind, advice });
    unusable(address, bind).map_or(Ok(()), error)
}

/// What to do if no node can be at the address, or it is of another family. A socket on `[::]` can use both.
fn unusable(address: SocketAddr, bind: SocketAddr) -> Option<&'static str> {
    if SocketPeer::contact(address).is_nowhere() {
        return Some(
            "no node can be there; give the address of one node, and the port on which it listens",
        );
    }
    match (bind.ip().to_canonical(), address.ip().to_canonical()) {
        (IpAddr::V4(_), IpAddr::V6(_)) => Some("bind an IPv6 address, such as [::1]:0"),
        (IpAddr::V6(from), IpAddr::V4(_)) if !from.is_unspecified() => {
            Some("bind an IPv4 address, such as 127.0.0.1:0")
        }
        _ => None,
    }
}

/// Whether a socket on `bind` uses the interface of a link-local address. Identities of nodes have no interface, so
/// the socket must determine it.
fn is_on_link(bind: SocketAddr, address: SocketAddrV6) -> bool {
    let own = match bind {
        SocketAddr::V6(own) if own.ip().is_unicast_link_local() => own.scope_id(),
        _ => 0,
    };
    !address.ip().is_unicast_link_local()
        || own != 0 && (address.scope_id() == 0 || address.scope_id() == own)
}
