//! Tells a streaming response whether its client's host is still reachable.
//!
//! A host can vanish without closing its connection, and the stream must then stop confirming
//! messages or accepting queries on its behalf.

use std::future::pending;

use tokio::sync::watch;

/// Follows the reachability of a client's host. The channel holds `true` while the host is
/// reachable, and closes with the client's connection.
#[derive(Clone)]
pub(crate) struct Presence(pub(crate) watch::Receiver<bool>);

impl Presence {
    pub(super) fn is_reachable(&self) -> bool {
        *self.0.borrow()
    }

    /// Returns when the host is unreachable.
    pub(super) async fn lost(mut self) {
        if self.0.wait_for(|is_reachable| !is_reachable).await.is_err() {
            pending().await
        }
    }

    /// Reports each change of reachability, until the connection closes.
    pub(super) async fn follow(mut self, report: impl Fn(bool)) {
        while self.0.changed().await.is_ok() {
            report(self.is_reachable());
        }
    }
}
