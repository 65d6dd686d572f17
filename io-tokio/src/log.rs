//! Log messages shared by `Cluster` and the low-level driver. Users filter by target, so the
//! targets are fixed, and do not follow the module paths.

use std::net::SocketAddr;

use rumormill_core::SocketPeer;
use rumormill_core::keys::KeyRing;

/// The log target of a node's task.
pub(crate) const TARGET: &str = "rumormill_tokio::driver";

/// The log target of all warnings.
pub(crate) const WARNINGS: &str = "rumormill_tokio::warnings";

pub(crate) fn keys_changed(by: SocketPeer, ring: &KeyRing) {
    let by = by.address();
    let keys = ring.ids();
    tracing::info!(target: "rumormill_tokio::rotation", %by, active = %keys[0], ?keys, "keys changed");
}

/// Logs a warning if other hosts can reach this address. A node without a key calls it when it starts.
pub fn warn_of_missing_key(address: SocketAddr) {
    if is_on_network(address) {
        tracing::warn!(
            target: WARNINGS,
            "this node listens on {address} without a key, so any host that reaches it can read and forge messages; \
             start all nodes of the cluster with the same key"
        );
    }
}

/// Whether other hosts can reach the address.
fn is_on_network(address: SocketAddr) -> bool {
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
