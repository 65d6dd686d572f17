//! The stream that `Map::watch` returns, which follows the changes of the replicated map.

use std::iter;
use std::sync::Arc;
use std::task::{Poll, Waker};

use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::map::{Change, Item, WatchId};

use crate::cluster::shared::{Shared, State};
use crate::cluster::stream::impl_stream;

/// A snapshot of a prefix and then its changes, as a [`Stream`](futures_core::Stream); see [`Map::watch`](super::Map::watch). It ends when the
/// node has stopped, and does not keep it running.
#[must_use = "a watch does nothing unless it is read"]
pub struct Watch<T = Item> {
    shared: Arc<Shared>,
    id: WatchId,
    convert: fn(Item) -> T,
    reports_freshness: bool,
}

impl<T> Watch<T> {
    pub(super) fn new(shared: &Arc<Shared>, prefix: &str, convert: fn(Item) -> T) -> Self {
        let id = shared.lock().endpoint.map_watch(prefix);
        Self { shared: Arc::clone(shared), id, convert, reports_freshness: false }
    }

    pub(super) fn of_key(shared: &Arc<Shared>, key: &str, convert: fn(Item) -> T) -> Self {
        let id = shared.lock().endpoint.map_watch_key(key);
        Self { shared: Arc::clone(shared), id, convert, reports_freshness: false }
    }

    /// Makes the stream also report [freshness](super::Map::freshness). It yields [`Change::Stale`]
    /// when the node's map may be out of date, and [`Change::Fresh`] when that is no longer the
    /// case. Rely on the accumulated state only between a `Fresh` and the next `Stale`.
    ///
    /// A node that is cut off reports the ephemeral entries of the other members as deleted. So a
    /// cache should copy its state at `Stale`, and serve reads from that copy until the next
    /// `Fresh`. Meanwhile, keep applying the changes to the cache itself.
    ///
    /// A node that still reaches a large minority can take the first failure for a single crash. The copy
    /// then lacks the entries of that member.
    pub fn with_freshness(mut self) -> Self {
        self.reports_freshness = true;
        self.shared.lock().endpoint.map_watch_freshness(self.id);
        self
    }

    /// Takes all waiting changes at once. The next change wakes `waker`.
    pub(in crate::cluster) fn drain(&self, state: &mut State, waker: &Waker) -> Vec<Change> {
        let _pending = state.waiters.watches.wait::<()>(self.id, waker);
        iter::from_fn(|| state.endpoint.poll_watch(self.id)).collect()
    }

    pub(super) fn pop(&self, waker: &Waker) -> Poll<Option<Change<T>>> {
        let mut state = self.shared.lock();
        if self.reports_freshness {
            self.shared.detect_pause(&mut state);
        }
        let change = state.endpoint.poll_watch(self.id);
        if change.is_none() && !state.is_closed() {
            return state.waiters.watches.wait(self.id, waker);
        }
        drop(state);
        Poll::Ready(change.map(|change| change.map(self.convert)))
    }
}

impl_stream!(Watch<T>, Change<T>, "change", try_next);

impl<T> Drop for Watch<T> {
    fn drop(&mut self) {
        let mut state = self.shared.lock();
        state.endpoint.map_unwatch(self.id);
        state.waiters.watches.remove(self.id);
    }
}
