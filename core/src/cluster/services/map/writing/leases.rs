//! Tracks when the map entries that this node wrote with a time to live expire.
//!
//! Only the writer knows the expiry time. Other members see an ordinary *ephemeral* entry, which is
//! visible as long as its writer is live.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use core::time::Duration;

#[derive(Default)]
pub(crate) struct Leases {
    by_key: BTreeMap<String, Duration>,
    by_deadline: BTreeSet<(Duration, String)>,
}

impl Leases {
    /// Makes a key expire `ttl` after `now`, replacing its previous expiry time. If `ttl` is
    /// `None`, the key no longer expires.
    pub(crate) fn set(&mut self, key: &str, now: Duration, ttl: Option<Duration>) {
        self.remove(key);
        if let Some(deadline) = ttl.map(|ttl| now.saturating_add(ttl)) {
            self.by_key.insert(key.into(), deadline);
            self.by_deadline.insert((deadline, key.into()));
        }
    }

    pub(crate) fn remove(&mut self, key: &str) {
        if let Some((key, deadline)) = self.by_key.remove_entry(key) {
            self.by_deadline.remove(&(deadline, key));
        }
    }

    pub(crate) fn deadline(&self) -> Option<Duration> {
        self.by_deadline.first().map(|(deadline, _)| *deadline)
    }

    pub(crate) fn pop_expired(&mut self, now: Duration) -> Option<String> {
        self.deadline().filter(|deadline| *deadline <= now)?;
        let (_, key) = self.by_deadline.pop_first()?;
        self.by_key.remove(&key);
        Some(key)
    }
}
