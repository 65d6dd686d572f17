//! One typed value of the map.

use std::fmt;
use std::sync::Arc;
use std::task::{Poll, Waker, ready};

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Change, DecodeError, Map, PendingWrite, TypedItem, TypedMap, Watch};
use crate::cluster::shared::Shared;
use crate::cluster::stream::impl_stream;

/// One key of a [`Map`], whose value is a `T` as JSON; see [`Map::value`]. Like the map, this handle keeps the node
/// running.
pub struct Value<T> {
    map: TypedMap<T>,
    key: String,
}

/// The latest value of one key, as a [`Stream`](futures_core::Stream); see [`Value::watch`]. The stream ends when
/// the node has stopped, and does not keep the node running.
#[must_use = "a watch does nothing unless it is read"]
pub struct ValueWatch<T> {
    shared: Arc<Shared>,
    changes: Watch<TypedItem<T>>,
    has_yielded: bool,
}

impl Map {
    /// A handle to one key, whose value is of this type, as JSON.
    #[must_use]
    pub fn value<T>(&self, key: impl Into<String>) -> Value<T> {
        Value { map: self.typed(), key: key.into() }
    }
}

impl<T> Value<T> {
    /// As [`Map::delete`].
    pub fn delete(&self) -> PendingWrite {
        self.map.delete(&self.key)
    }
}

impl<T: Serialize> Value<T> {
    /// As [`Map::put`].
    pub fn set(&self, value: &T) -> PendingWrite {
        self.map.put(&self.key, value)
    }
}

impl<T: DeserializeOwned> Value<T> {
    /// As [`Map::get`].
    ///
    /// # Errors
    /// If the value is of another type.
    pub fn get(&self) -> Result<Option<T>, DecodeError> {
        self.map.get(&self.key)
    }

    /// Yields the result of [`get`](Self::get) at once, and again after each change of exactly this key. A slow
    /// reader skips to the latest value, and blocks no write.
    ///
    /// A node that is still waiting for its first copy of the map cannot know that the key is absent. Its watch yields
    /// no `None` before that copy has arrived.
    pub fn watch(&self) -> ValueWatch<T> {
        let shared = Arc::clone(&self.map.map.cluster.shared);
        let changes = Watch::of_key(&shared, &self.key, TypedItem::from).with_freshness();
        ValueWatch { shared, changes, has_yielded: false }
    }
}

impl<T> ValueWatch<T> {
    fn pop(&mut self, waker: &Waker) -> Poll<Option<Result<Option<T>, DecodeError>>> {
        match self.next_change(waker) {
            Poll::Pending if !self.has_yielded && self.knows_map() => {
                self.has_yielded = true;
                // The copy may have arrived just now, with the key.
                let Poll::Ready(value) = self.next_change(waker) else {
                    return Poll::Ready(Some(Ok(None)));
                };
                Poll::Ready(value)
            }
            change => change,
        }
    }

    fn next_change(&mut self, waker: &Waker) -> Poll<Option<Result<Option<T>, DecodeError>>> {
        while let Some(change) = ready!(self.changes.pop(waker)) {
            let value = match change {
                Change::Put(item) => item.value.map(Some),
                Change::Delete(_) => Ok(None),
                _ => continue,
            };
            self.has_yielded = true;
            return Poll::Ready(Some(value));
        }
        Poll::Ready(None)
    }

    /// A lone founder on the loopback is ready without a copy, since its map is the cluster's.
    fn knows_map(&self) -> bool {
        let endpoint = &self.shared.lock().endpoint;
        endpoint.map_status().has_copy || endpoint.readiness().is_ok()
    }
}

impl_stream!(ValueWatch<T>, Result<Option<T>, DecodeError>, "value", try_next);

impl<T> Clone for Value<T> {
    fn clone(&self) -> Self {
        Self { map: self.map.clone(), key: self.key.clone() }
    }
}

impl<T> fmt::Debug for Value<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Value").field("map", &self.map).field("key", &self.key).finish()
    }
}
