//! A watch of the map as a stream.

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use futures_core::Stream;
use rumormill_core::cluster::map::{Change, Item, WatchId};
use tokio::task::coop;

use crate::cluster::shared::Shared;

/// A snapshot of a prefix and then its changes, as a [`Stream`]; see [`Map::watch`](super::Map::watch). It ends when the
/// node has stopped, and does not keep it running.
#[must_use = "a watch does nothing unless it is read"]
pub struct Watch<T = Item> {
    shared: Arc<Shared>,
    id: WatchId,
    convert: fn(Item) -> T,
}

impl<T> Watch<T> {
    pub(super) fn new(shared: &Arc<Shared>, prefix: &str, convert: fn(Item) -> T) -> Self {
        Self { id: shared.lock().endpoint.map_watch(prefix), shared: Arc::clone(shared), convert }
    }

    /// Waits for the next change. Cancel safe.
    pub async fn next(&mut self) -> Option<Change<T>> {
        poll_fn(|context| Pin::new(&mut *self).poll_next(context)).await
    }

    /// The next change, if one is waiting.
    pub fn try_next(&mut self) -> Option<Change<T>> {
        match self.pop(Waker::noop()) {
            Poll::Ready(change) => change,
            Poll::Pending => None,
        }
    }

    fn pop(&self, waker: &Waker) -> Poll<Option<Change<T>>> {
        let mut state = self.shared.lock();
        let change = state.endpoint.poll_watch(self.id);
        if change.is_none() && !state.is_closed() {
            return state.waiters.watches.wait(self.id, waker);
        }
        drop(state);
        Poll::Ready(change.map(|change| change.map(self.convert)))
    }
}

impl<T> Stream for Watch<T> {
    type Item = Change<T>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Change<T>>> {
        let budget = ready!(coop::poll_proceed(context));
        let change = ready!(self.pop(context.waker()));
        budget.made_progress();
        Poll::Ready(change)
    }
}

impl<T> Drop for Watch<T> {
    fn drop(&mut self) {
        let mut state = self.shared.lock();
        state.endpoint.map_unwatch(self.id);
        state.waiters.watches.remove(self.id);
    }
}

impl<T> fmt::Debug for Watch<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Watch").field("node", &self.shared.id).finish_non_exhaustive()
    }
}
