//! Checks that a node's bind address is compatible with its advertised address, and with its
//! *seeds*, the addresses through which it joins.

use std::net::{IpAddr, SocketAddr, SocketAddrV6, UdpSocket};

use rumormill_contract::SocketPeer;

/// A seed or an advertised address that is unusable with the bind address.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("cannot {action} {address} from {bind}: {advice}")]
pub struct AddressError {
    action: &'static str,
    address: SocketAddr,
    bind: SocketAddr,
    advice: &'static str,
}

/// Checks that a node on `bind` can join through the node at `address`.
pub(crate) fn check_seed(address: SocketAddr, bind: SocketAddr) -> Result<(), AddressError> {
    let (from, to) = (bind.ip().to_canonical(), address.ip().to_canonical());
    let advice = if address.port() == 0 {
        "give the port on which the other node listens"
    } else if let Some(advice) = unusable(address, bind) {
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
pub(crate) fn check_advertised(address: SocketAddr, bind: SocketAddr) -> Result<(), AddressError> {
    let error = |advice| Err(AddressError { action: "advertise", address, bind, advice });
    unusable(address, bind).map_or(Ok(()), error)
}

/// Like [`check_advertised`], for `ip` with the port of `bind`. That port may be 0.
pub(crate) fn check_advertised_ip(ip: IpAddr, bind: SocketAddr) -> Result<(), AddressError> {
    check_advertised((ip, bind.port().max(1)).into(), bind)
        .map_err(|error| AddressError { address: (ip, bind.port()).into(), ..error })
}

/// Returns advice if no node can be at `address`, or if its family differs from that of `bind`. A
/// socket on `[::]` can use both families.
fn unusable(address: SocketAddr, bind: SocketAddr) -> Option<&'static str> {
    if SocketPeer::contact(address).is_nowhere() {
        return Some(
            "no node can be there; give the address of one node, and the port on which it listens",
        );
    }
    match (bind.ip().to_canonical(), address.ip().to_canonical()) {
        (IpAddr::V4(from), IpAddr::V6(_)) if from.is_unspecified() => {
            Some("bind the IPv6 wildcard, such as [::]:7101")
        }
        (IpAddr::V4(_), IpAddr::V6(_)) => Some("bind an IPv6 address, such as [::1]:0"),
        (IpAddr::V6(from), IpAddr::V4(_)) if !from.is_unspecified() => {
            Some("bind an IPv4 address, such as 127.0.0.1:0")
        }
        _ => None,
    }
}

/// Whether a socket on `bind` is on the right interface to reach `address`, if that is link-local.
/// Node identities carry no scope id, so the interface must come from the bind address.
fn is_on_link(bind: SocketAddr, address: SocketAddrV6) -> bool {
    let own = match bind {
        SocketAddr::V6(own) if own.ip().is_unicast_link_local() => own.scope_id(),
        _ => 0,
    };
    !address.ip().is_unicast_link_local()
        || own != 0 && (address.scope_id() == 0 || address.scope_id() == own)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> SocketAddr {
        text.parse().expect("an address")
    }

    #[track_caller]
    fn is_refused(result: Result<(), AddressError>, why: &str) {
        let error = result.expect_err("the address is unsuitable").to_string();
        assert!(error.contains(why), "{error}");
    }

    #[test]
    fn an_address_where_no_node_can_be_is_refused() {
        let bind = address("0.0.0.0:0");
        is_refused(check_seed(address("127.0.0.1:0"), bind), "give the port");
        for nowhere in ["255.255.255.255:9", "224.0.0.1:9", "0.0.0.0:7401"] {
            is_refused(check_seed(address(nowhere), bind), "no node can be there");
        }
        let multicast = check_seed(address("[ff02::1]:9"), address("[::]:0"));
        is_refused(multicast, "no node can be there");
    }

    #[test]
    fn an_address_that_cannot_be_reached_is_refused() {
        for (to, from, why) in [
            ("203.0.113.7:9", "127.0.0.1:0", "reaches only this host"),
            ("[2001:db8::7]:9", "[::1]:0", "reaches only this host"),
            ("[fe80::2%3]:9", "[::]:0", "on the same interface"),
            ("[fe80::2%3]:9", "[fe80::1%4]:0", "on the same interface"),
            ("[::1]:9", "127.0.0.1:0", "IPv6"),
            ("127.0.0.1:9", "[::1]:0", "IPv4"),
        ] {
            is_refused(check_seed(address(to), address(from)), why);
        }
        for (to, from) in [
            ("127.0.0.1:9", "127.0.0.1:0"),
            ("127.0.0.1:9", "[::ffff:127.0.0.1]:0"),
            ("[::1]:9", "[::1]:0"),
            ("127.0.0.1:9", "[::]:0"),
            ("203.0.113.7:9", "0.0.0.0:0"),
            ("203.0.113.7:9", "192.0.2.1:0"),
            ("[fe80::2%3]:9", "[fe80::1%3]:0"),
            ("[fe80::2]:9", "[fe80::1%3]:0"),
        ] {
            assert!(check_seed(address(to), address(from)).is_ok(), "{to} from {from}");
        }
    }

    #[test]
    fn an_address_that_cannot_reach_the_node_is_not_advertised() {
        let bind = address("127.0.0.1:0");
        for nowhere in ["127.0.0.1:0", "255.255.255.255:7", "224.0.0.1:8", "0.0.0.0:7"] {
            is_refused(check_advertised(address(nowhere), bind), "no node can be there");
        }
        is_refused(check_advertised(address("127.0.0.1:9"), address("[::1]:0")), "IPv4");
        is_refused(check_advertised(address("[::1]:9"), bind), "IPv6");
        assert!(check_advertised(address("192.0.2.1:9"), address("0.0.0.0:9")).is_ok());
        assert!(check_advertised(address("192.0.2.1:9"), address("[::]:9")).is_ok());
        assert!(check_advertised_ip(bind.ip(), bind).is_ok());
        is_refused(check_advertised_ip(address("[::1]:9").ip(), bind), "advertise [::1]:0 from");
    }
}
