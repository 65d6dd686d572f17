//! Log messages shared by `Cluster` and the low-level driver. Users filter by target, so the
//! targets are fixed, and do not follow the module paths.

use std::net::SocketAddr;

use rumormill_contract::SocketPeer;
use rumormill_protocols::keys::KeyRing;

use crate::net::bind::is_on_network;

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
            "this node listens on {address} without a key, so any host that reaches it can read and change the \
             cluster's data; give all nodes the same key, and remove any setting `insecure`"
        );
    }
}
