//! Detects that two members can connect in only one direction, as when a firewall closes the port
//! of one of them. Both members then log the address that cannot be reached.

use std::convert::Infallible;
use std::future::pending;
use std::net::SocketAddr;

use tokio::time::{Instant, sleep};

use super::Context;
use super::format::is_client;

/// A peer's port counts as unreachable after this many failed attempts to connect. An attempt counts
/// only if the peer has sent data since the previous attempt, which shows that the peer is running.
///
/// Two attempts would not be enough: the start and the end of an ordinary partition can each cause
/// one.
const ATTEMPTS: u8 = 3;

/// The failed attempts to connect to a peer since that peer last answered one.
#[derive(Default)]
pub(super) struct Failures {
    /// The attempts before which new data had arrived from the peer.
    count: u8,
    heard_at: Option<Instant>,
}

impl Failures {
    /// Records a failed attempt. `heard_at` is when data last arrived from the peer. Returns whether
    /// the peer is running, but cannot be reached.
    pub(super) fn record(&mut self, heard_at: Option<Instant>) -> bool {
        if heard_at <= self.heard_at {
            return false;
        }
        self.count = self.count.saturating_add(1);
        self.heard_at = heard_at;
        self.count >= ATTEMPTS
    }
}

/// Warns periodically that this node's port seems unreachable, as long as the node is connected to
/// `peer` but no member is connected to the node. Runs alongside the outgoing connection to `peer`.
pub(super) async fn expect_incoming(
    context: &Context,
    peer: SocketAddr,
    is_connected: impl Fn() -> bool,
) -> Infallible {
    let is_waiting = || !is_client(context.advertised) && context.members.is_empty();
    while is_waiting() {
        sleep(2 * context.timeout).await;
        if is_waiting() && is_connected() {
            context.monitor.warn_of_own_port(peer, context.advertised);
        }
    }
    pending().await
}
