//! Counts the connections of a node, and logs why they fail.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::security::explain;
use crate::log::{TARGET, WARNINGS};
use crate::system::lock;

/// Rate limit for warnings: within this time, each cause is logged once, and at most [`MAX_CAUSES`]
/// different causes.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
const MAX_CAUSES: usize = 16;

/// The TCP connections of a node; see [`Cluster::connections`](crate::Cluster::connections).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Connections {
    /// The open connections that members and clients have dialled.
    pub incoming: u64,
    /// The open connections that this node has dialled.
    pub outgoing: u64,
    /// The connections and attempts that have ended with an error or a timeout.
    pub failed: u64,
    /// The connections that were closed for lack of a slot.
    pub rejected: u64,
    /// The datagrams that were dropped while they waited for a connection. The node retransmits
    /// reliable data.
    pub dropped_datagrams: u64,
}

#[derive(Default)]
pub(crate) struct Monitor {
    connections: Mutex<Connections>,
    latest_failure: Mutex<Option<String>>,
    warned: Mutex<Vec<(String, Instant)>>,
}

/// Counts as an open connection until it is dropped.
pub(super) struct Open<'a>(&'a Monitor, Gauge);

type Gauge = fn(&mut Connections) -> &mut u64;

impl Monitor {
    pub(crate) fn connections(&self) -> Connections {
        *lock(&self.connections)
    }

    /// The error of the latest failed outgoing connection. Reset to `None` when an outgoing
    /// connection opens.
    pub(crate) fn latest_failure(&self) -> Option<String> {
        lock(&self.latest_failure).clone()
    }

    pub(super) fn open_incoming(&self) -> Open<'_> {
        self.open(|it| &mut it.incoming)
    }

    pub(super) fn open_outgoing(&self) -> Open<'_> {
        *lock(&self.latest_failure) = None;
        self.open(|it| &mut it.outgoing)
    }

    fn open(&self, gauge: Gauge) -> Open<'_> {
        *gauge(&mut lock(&self.connections)) += 1;
        Open(self, gauge)
    }

    pub(super) fn count_dropped(&self, datagrams: usize) {
        lock(&self.connections).dropped_datagrams += datagrams as u64;
    }

    pub(super) fn reject(&self, peer: SocketAddr, what: &str, limit: usize) {
        lock(&self.connections).rejected += 1;
        let cause = format!("the limit of {limit} {what} is reached");
        self.warn(&format!("closed the connection with {peer}"), cause);
    }

    pub(super) fn fail_listener(&self, error: &io::Error) {
        let cause = format!("{error}; check the limit of open files (ulimit -n), and the memory");
        self.warn("cannot accept connections", cause);
    }

    pub(super) fn fail_outgoing(&self, to: SocketAddr, error: &io::Error) {
        let what = format!("the connection to {to} failed");
        *lock(&self.latest_failure) = Some(format!("{what}: {}", explain(error)));
        self.fail(&what, error);
    }

    pub(super) fn fail_incoming(&self, from: SocketAddr, error: &io::Error) {
        self.fail(&format!("the connection from {from} failed"), error);
    }

    /// Reports a member that sends to this node, while attempts to connect to it fail with `error`.
    pub(super) fn warn_of_peer_port(&self, peer: SocketAddr, error: &io::Error) {
        if is_network_failure(error) {
            let what = format!("cannot connect to {peer}, although that node connects to this one");
            let advice = "check that firewalls let members reach that port, and that the node advertises the right address";
            self.warn(&what, format!("{error}; {advice}"));
        }
    }

    /// Reports that this node is connected to `peer`, while no member is connected to this node.
    pub(super) fn warn_of_own_port(&self, peer: SocketAddr, advertised: SocketAddr) {
        let what =
            format!("{peer} accepts connections, but no member connects back to {advertised}");
        let advice = "check that firewalls let members reach this port, that this node advertises the right \
                      address, and that it has the cluster's label and key";
        *lock(&self.latest_failure) = Some(format!("{what}: {advice}"));
        self.warn(&what, advice.into());
    }

    fn fail(&self, what: &str, error: &io::Error) {
        lock(&self.connections).failed += 1;
        match is_network_failure(error) {
            // Log only at debug level, since the failure detector already reports an unreachable
            // peer.
            true => tracing::debug!(target: TARGET, "{what}: {error}"),
            false => self.warn(what, explain(error)),
        }
    }

    fn warn(&self, what: &str, cause: String) {
        let mut warned = lock(&self.warned);
        warned.retain(|(_, at)| at.elapsed() < WARNING_INTERVAL);
        let is_due = warned.len() < MAX_CAUSES && warned.iter().all(|(it, _)| *it != cause);
        warned.extend(is_due.then(|| (cause.clone(), Instant::now())));
        drop(warned);
        match is_due {
            true => tracing::warn!(target: WARNINGS, "{what}: {cause}"),
            false => tracing::debug!(target: TARGET, "{what}: {cause}"),
        }
    }
}

/// Whether the error means that the peer is gone or cut off.
fn is_network_failure(error: &io::Error) -> bool {
    use ErrorKind::*;
    matches!(
        error.kind(),
        ConnectionRefused
            | ConnectionReset
            | ConnectionAborted
            | NotConnected
            | BrokenPipe
            | UnexpectedEof
            | TimedOut
            | HostUnreachable
            | NetworkUnreachable
    )
}

impl Drop for Open<'_> {
    fn drop(&mut self) {
        *self.1(&mut lock(&self.0.connections)) -= 1;
    }
}
