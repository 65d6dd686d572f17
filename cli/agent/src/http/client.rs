//! Notices when the host of a client vanishes without closing its connection.
//!
//! TCP retransmits for about a quarter of an hour before it gives up. `TCP_USER_TIMEOUT` could
//! shorten that time, but it would also close the connection of a client that merely reads slowly.
//! The server therefore asks the kernel for the state of the connection, and leaves the connection
//! open.

#[cfg(target_os = "linux")]
mod silence;
#[cfg(target_os = "linux")]
mod tcp_info;

use std::convert::Infallible;
use std::net::SocketAddr;

use tokio::sync::watch;

use crate::service::presence::Presence;

/// The other end of an HTTP connection.
#[derive(Clone)]
pub(super) struct Client {
    pub(super) address: SocketAddr,
    pub(super) is_reachable: watch::Sender<bool>,
}

impl Client {
    pub(super) fn new(address: SocketAddr) -> Self {
        Self { address, is_reachable: watch::Sender::new(true) }
    }

    pub(super) fn presence(&self) -> Presence {
        Presence(self.is_reachable.subscribe())
    }

    /// Keeps the client's [`Presence`] up to date. `local` is the server's end of the connection.
    #[cfg(target_os = "linux")]
    pub(super) async fn monitor(&self, local: SocketAddr) -> Infallible {
        silence::monitor(self, || tcp_info::TcpInfo::of(local, self.address)).await
    }

    /// On this system, a client counts as reachable until its connection closes.
    #[cfg(not(target_os = "linux"))]
    pub(super) async fn monitor(&self, _local: SocketAddr) -> Infallible {
        std::future::pending().await
    }
}
