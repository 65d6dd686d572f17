//! Listing, rotating and storing the keys of a cluster.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use rumormill_protocols::protocols::key_rotation::{Change, OperationId, Storage};
use tokio::sync::watch;

use super::shared::Shared;
use super::waiters::BoxFuture;
use super::{Cluster, Endpoint, Event, KeyList, NextKey, RotateOptions, Rotation, RotationError};
use crate::log::WARNINGS;
use crate::storage::keys::KeyFile;
use crate::{Key, KeyId, KeyRing};

/// The application's function that stores keys.
pub(super) type StoreKeys = Arc<dyn Fn(KeyRing) -> BoxFuture<io::Result<()>> + Send + Sync>;

impl Cluster {
    /// The keys of this node, if it has any.
    #[must_use]
    pub fn key_ring(&self) -> Option<KeyRing> {
        self.shared.lock().endpoint.key_ring().cloned()
    }

    /// Replaces the keys of this node only, as a restart would. The key file is not written.
    /// Returns whether the new keys differ from the old keys.
    ///
    /// # Errors
    /// If the node was started without a key.
    pub fn replace_keys(&self, keys: impl Into<KeyRing>) -> Result<bool, RotationError> {
        let keys = keys.into();
        self.shared.update(|state, now| state.endpoint.replace_keys(now, &keys))
    }

    /// Asks all members for their keys. A member that does not reply within two seconds counts as
    /// silent.
    ///
    /// # Errors
    /// If the node has no key or no member list, is busy, or has stopped.
    pub async fn list_keys(&self) -> Result<KeyList, RotationError> {
        match run(self, Endpoint::list_keys).await? {
            Some(Event::KeysListed(_, list)) => Ok(list),
            _ => Err(RotationError::Stopped),
        }
    }

    /// Replaces the key of all members while they run. By default it continues an unfinished rotation, or else generates
    /// a key.
    ///
    /// Dropping the future abandons the rotation. The cluster keeps working, and any member can continue. Do not run
    /// rotations to different keys at the same time.
    ///
    /// The rotation finishes only when every member has stored the new key. A member with a
    /// [key file](super::ClusterBuilder::key_file) rewrites that file, and a member with
    /// [`store_keys`](super::ClusterBuilder::store_keys) calls its function. With neither, save the keys of `key_ring`,
    /// and pass them to [`replace_keys`](Self::replace_keys). Each member is asked up to three times, and must store
    /// the keys within a second.
    ///
    /// ```no_run
    /// # async fn run(cluster: rumormill_tokio::cluster::Cluster) -> Result<(), Box<dyn std::error::Error>> {
    /// let rotation = cluster.rotate_key().without_failed(true).await?;
    /// println!("{} members have the key {}", rotation.members, rotation.key);
    /// # Ok(()) }
    /// ```
    pub fn rotate_key(&self) -> RotateKey {
        RotateKey { cluster: self.clone(), next: None, options: RotateOptions::default() }
    }
}

/// A key rotation that begins when it is awaited; see [`Cluster::rotate_key`].
#[derive(Debug)]
#[must_use = "the rotation begins when this is awaited"]
pub struct RotateKey {
    cluster: Cluster,
    next: Option<NextKey>,
    options: RotateOptions,
}

impl RotateKey {
    /// Rotates to this key.
    pub fn key(self, key: Key) -> Self {
        Self { next: Some(NextKey::Given(key)), ..self }
    }

    /// Rotates to an existing key, given by its id. Either this node must have the key, or a member
    /// must have installed it for a rotation.
    pub fn key_id(self, id: KeyId) -> Self {
        Self { next: Some(NextKey::Installed(id)), ..self }
    }

    /// Excludes these members, which must have failed or left. They cannot rejoin with their keys.
    pub fn without(mut self, members: impl IntoIterator<Item = SocketAddr>) -> Self {
        self.options.without.extend(members);
        self
    }

    /// Excludes all members that have failed or left. By default the rotation waits for them.
    pub fn without_failed(mut self, without_failed: bool) -> Self {
        self.options.without_failed = without_failed;
        self
    }

    /// Sets the timeout. A rotation has several steps, and no new step begins after the timeout. A
    /// running step is finished, which takes a few seconds if members are silent. Default: 30 s.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.options.timeout = timeout;
        self
    }

    /// Takes only the next step, and returns the progress. Continue with [`key_id`](Self::key_id).
    ///
    /// # Errors
    /// As for the whole rotation, except [`RotationError::Incomplete`].
    pub async fn step(self) -> Result<Rotation, RotationError> {
        match self.timeout(Duration::ZERO).await {
            Err(RotationError::Incomplete(rotation)) => Ok(*rotation),
            result => result,
        }
    }
}

impl IntoFuture for RotateKey {
    type Output = Result<Rotation, RotationError>;
    type IntoFuture = BoxFuture<Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let Self { cluster, next, options } = self;
        Box::pin(async move {
            let next = next.unwrap_or_else(|| NextKey::Generated(Key::generate()));
            match run(&cluster, |endpoint, now| endpoint.rotate_key(now, next, options)).await? {
                Some(Event::RotationEnded(_, result)) => result.map(|rotation| *rotation),
                _ => Err(RotationError::Stopped),
            }
        })
    }
}

/// Starts an operation, and returns its final event, or `None` if the node stops first.
async fn run(
    Cluster { shared, .. }: &Cluster,
    start: impl FnOnce(&mut Endpoint, Duration) -> Result<OperationId, RotationError>,
) -> Result<Option<Event>, RotationError> {
    let id = shared.update(|state, now| {
        start(&mut state.endpoint, now).inspect(|&id| drop(state.key_operations.insert(id, None)))
    })?;
    let _guard = CancelOnDrop(shared, id);
    let ended = shared.wait(|state, _| {
        let event = state.key_operations.get_mut(&id).and_then(Option::take);
        (event.is_some() || state.endpoint.poll_timeout().is_none()).then_some(event)
    });
    Ok(ended.await)
}

struct CancelOnDrop<'a>(&'a Shared, OperationId);

impl Drop for CancelOnDrop<'_> {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        state.key_operations.remove(&self.1);
        state.endpoint.cancel_key_operation(self.1);
    }
}

/// Stores the keys of a node in a task of its own, which ends when this is dropped.
pub(super) enum KeyStore {
    None,
    File(KeyFile),
    /// Passes the keys to the application's callback. If they change several times while the
    /// callback runs, the next call gets only the latest keys.
    Application(watch::Sender<Option<KeyRing>>),
}

impl KeyStore {
    pub(super) fn spawn(
        shared: &Arc<Shared>,
        file: Option<PathBuf>,
        store: Option<StoreKeys>,
    ) -> Self {
        let node = Arc::downgrade(shared);
        let (storage, store) = match (store, file) {
            (Some(store), _) => {
                let (latest, keys) = watch::channel(None);
                let runtime = shared.runtime.clone();
                let storing = store_latest(node, store, keys);
                tokio::spawn(async move { runtime.run_callback(storing).await });
                (Storage::Application, Self::Application(latest))
            }
            (None, Some(path)) => {
                let report = move |stored| {
                    report(&node, stored);
                    async {}
                };
                (Storage::File, Self::File(KeyFile::spawn(path, report)))
            }
            (None, None) => (Storage::None, Self::None),
        };
        shared.lock().endpoint.set_key_storage(storage);
        store
    }

    /// Handles [`Event::StoreKeys`].
    pub(super) fn update(&self, endpoint: &Endpoint, change: Option<Change>) {
        match (self, endpoint.key_ring().cloned()) {
            (Self::File(file), Some(ring)) => file.update(change, ring),
            (Self::Application(latest), ring) => drop(latest.send_replace(ring)),
            _ => {}
        }
    }
}

async fn store_latest(
    node: Weak<Shared>,
    store: StoreKeys,
    mut latest: watch::Receiver<Option<KeyRing>>,
) {
    while latest.changed().await.is_ok() {
        let Some(keys) = latest.borrow_and_update().clone() else { continue };
        let ids = keys.ids();
        match store(keys).await {
            Ok(()) => report(&node, ids),
            Err(error) => {
                tracing::warn!(target: WARNINGS, "cannot store the keys: {error}; a restart would undo their change")
            }
        }
    }
}

fn report(node: &Weak<Shared>, stored: Vec<KeyId>) {
    if let Some(shared) = node.upgrade() {
        shared.update(|state, now| state.endpoint.keys_stored(now, stored));
    }
}
