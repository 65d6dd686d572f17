//! The bounded table of the incoming connections from members, or from clients.
//!
//! A connection can die without a FIN, as when a firewall loses its state. Its peer dials again
//! long before this end notices. A peer uses one connection at a time, so its new connection
//! *supersedes* its older ones. A full table closes a superseded connection to admit a new one.
//! While slots are free, nothing is closed, since anyone can claim a peer's address.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use tokio::sync::Notify;

use super::outbox::Outbox;
use super::reader::Progress;
use crate::system::lock;

pub(super) struct Admitted {
    pub(super) limit: usize,
    /// The connections, the oldest first.
    entries: Mutex<Vec<Arc<Entry>>>,
}

pub(super) struct Entry {
    /// The address that the peer claims.
    pub(super) peer: SocketAddr,
    pub(super) outbox: Outbox,
    pub(super) progress: Arc<Progress>,
    /// Notified when the connection has lost its slot, and must close.
    pub(super) replaced: Notify,
}

impl Admitted {
    pub(super) fn new(limit: usize) -> Self {
        Self { limit, entries: Mutex::default() }
    }

    /// Adds a connection. Returns `None` if the table is full, and no connection is superseded.
    pub(super) fn admit(&self, peer: SocketAddr, progress: Arc<Progress>) -> Option<Arc<Entry>> {
        let mut entries = lock(&self.entries);
        if entries.len() >= self.limit {
            let index = replaceable(&entries, peer)?;
            entries.remove(index).replaced.notify_one();
        }
        let entry = Entry { peer, outbox: Outbox::default(), progress, replaced: Notify::new() };
        entries.push(Arc::new(entry));
        entries.last().cloned()
    }

    pub(super) fn remove(&self, entry: &Arc<Entry>) {
        lock(&self.entries).retain(|it| !Arc::ptr_eq(it, entry));
    }

    /// The newest connection from a peer.
    pub(super) fn get(&self, peer: SocketAddr) -> Option<Arc<Entry>> {
        lock(&self.entries).iter().rfind(|it| it.peer == peer).cloned()
    }

    pub(super) fn is_empty(&self) -> bool {
        lock(&self.entries).is_empty()
    }
}

/// Chooses which connection to close for a new connection from `peer`, and returns its index.
///
/// Only superseded connections are candidates, and those of `peer` itself are preferred. Among the
/// candidates, the connection that has been silent the longest is chosen.
fn replaceable(entries: &[Arc<Entry>], peer: SocketAddr) -> Option<usize> {
    let mut has_newer = HashSet::from([peer]);
    let superseded = entries.iter().enumerate().rev().filter(|(_, it)| !has_newer.insert(it.peer));
    superseded.min_by_key(|(_, it)| (it.peer != peer, it.progress.latest())).map(|(index, _)| index)
}
