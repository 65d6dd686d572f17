//! A view of the map with typed values.

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_core::cluster::map::{Item, Write, WriteError};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Map, PendingWrite, Watch};

/// A view of a [`Map`] whose values are of type `T`; see [`Map::typed`].
///
/// The values are JSON, so that `rumormill kv` and programs in other languages can read and write them, and a later
/// release of an application can add fields.
pub struct TypedMap<T> {
    pub(super) map: Map,
    values: PhantomData<fn() -> T>,
}

/// A key, and its value decoded as a `T`. Decoding can fail, since any member may write any bytes.
pub type Decoded<T> = (String, Result<T, DecodeError>);

/// An [`Item`] whose value is decoded as a `T`.
#[derive(Debug)]
#[non_exhaustive]
pub struct TypedItem<T> {
    /// The key.
    pub key: String,
    /// The value. Decoding can fail, since any member may write any bytes.
    pub value: Result<T, DecodeError>,
    /// For an [ephemeral](PendingWrite::ephemeral) entry, the member that has written it.
    pub owner: Option<SocketPeer>,
    /// When the value was written; see [`Item::timestamp`].
    pub timestamp: Duration,
}

/// A value is not the JSON of the expected type.
#[derive(Debug, thiserror::Error)]
#[error("the value of `{key}` is not of the expected type: {error}")]
pub struct DecodeError {
    key: String,
    error: serde_json::Error,
}

impl<T> TypedMap<T> {
    pub(super) fn new(map: Map) -> Self {
        Self { map, values: PhantomData }
    }

    /// As [`Map::delete`].
    pub fn delete(&self, key: impl Into<String>) -> PendingWrite {
        self.map.delete(key)
    }
}

impl<T: Serialize> TypedMap<T> {
    /// As [`Map::put`].
    pub fn put(&self, key: impl Into<String>, value: &T) -> PendingWrite {
        let value =
            serde_json::to_vec(value).map_err(|error| WriteError::Encode(error.to_string()));
        PendingWrite::new(&self.map.cluster, value.map(|value| Write::put(key, value)))
    }
}

impl<T: DeserializeOwned> TypedMap<T> {
    /// As [`Map::get`].
    ///
    /// # Errors
    /// If the value is of another type.
    pub fn get(&self, key: &str) -> Result<Option<T>, DecodeError> {
        self.map.item(key).map(|item| decode(item).1).transpose()
    }

    /// As [`Map::list`].
    pub fn list(&self, prefix: &str) -> impl Iterator<Item = Decoded<T>> + Send + use<T> {
        self.map.list(prefix).map(decode)
    }

    /// As [`Map::watch`].
    pub fn watch(&self, prefix: &str) -> Watch<Decoded<T>> {
        Watch::new(&self.map.cluster.shared, prefix, decode)
    }

    /// As [`watch`](Self::watch), but also yields each entry's owner and timestamp.
    pub fn watch_items(&self, prefix: &str) -> Watch<TypedItem<T>> {
        Watch::new(&self.map.cluster.shared, prefix, TypedItem::from)
    }
}

/// Decodes a result of [`Map::item`] or [`Map::list`].
impl<T: DeserializeOwned> From<Item> for TypedItem<T> {
    fn from(item: Item) -> Self {
        let owner = item.owner();
        let timestamp = item.timestamp();
        let (key, value) = decode(item);
        Self { key, value, owner, timestamp }
    }
}

fn decode<T: DeserializeOwned>(item: Item) -> Decoded<T> {
    let value = serde_json::from_slice(&item.value());
    (item.key().into(), value.map_err(|error| DecodeError { key: item.key().into(), error }))
}

impl<T> Clone for TypedMap<T> {
    fn clone(&self) -> Self {
        Self::new(self.map.clone())
    }
}

impl<T> fmt::Debug for TypedMap<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("TypedMap").field(&self.map).finish()
    }
}
