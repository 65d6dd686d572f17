//! The data directory, in which a node keeps its state across restarts.
//!
//! The directory has a lock file, and a [redb] file for the replicated map. If the application has added
//! protocols with durable state, they share a second redb file. The node hands over its changes in
//! batches, called *commits*.
//!
//! While the node runs, its memory is the authority. If a commit finds its file lost or damaged,
//! the whole file is rewritten from memory before the commit counts as stored.

mod backup;
mod contents;
mod copy_on_write;
mod directory;
mod disk;
mod file;
mod guard;
mod header;
mod identity;
mod inspection;
mod location;
mod private;
mod retry;

use std::fs::TryLockError;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rumormill_core::cluster::EndpointBuilder;
use rumormill_core::cluster::map::{Commit, LoadError, Snapshot};
use tokio::time::timeout;

pub use self::backup::read_data_dir;
use self::contents::Contents;
use self::directory::Directory;
use self::disk::{Disk, Failure, Outcome};
use self::file::Records;
pub(crate) use self::inspection::inspect;
use crate::cluster::shared::Shared;
use crate::log::WARNINGS;
use crate::net::memory::MemoryDirectory;
use crate::net::network::Network;
use crate::system::lock;

/// The log target of the data directory. Users filter by it, so it does not follow the module path.
const TARGET: &str = "rumormill_tokio::cluster::map::store";

/// How often an idle node checks that its file still exists. A check is cheap: only a few system
/// calls.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Why a data directory cannot be used. Nothing in it has been replaced.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StoreError {
    /// Another node uses this directory.
    #[error("another node uses the data directory {}; give each node its own", .0.display())]
    InUse(PathBuf),
    /// The file is damaged.
    #[error(
        "{} is damaged: {cause}; restore a backup, or move it away, and the node copies the map from the other members; \
         check the disk, too",
        path.display()
    )]
    #[non_exhaustive]
    Damaged {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        cause: String,
    },
    /// A later release has written the file.
    #[error("{} has format {format}, which a later release has written; run that release", path.display())]
    #[non_exhaustive]
    LaterFormat {
        /// The file.
        path: PathBuf,
        /// The version of its format.
        format: u32,
    },
    /// A later release has written the file, in a later format of the database redb.
    #[error("{} has format {format} of redb, which a later release has written; run that release", path.display())]
    #[non_exhaustive]
    LaterRedbFormat {
        /// The file.
        path: PathBuf,
        /// The version of redb's format.
        format: u8,
    },
    /// The directory cannot be read or written.
    #[error("cannot use the data directory {}; check its permissions and the free space", path.display())]
    #[non_exhaustive]
    Io {
        /// The directory.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The file of the durable protocols is damaged.
    #[error(
        "{} is damaged: {cause}; removing it or restoring a backup erases votes and acknowledged writes, so remove it \
         only if the protocols can take this node for a new one; check the disk, too",
        path.display()
    )]
    #[non_exhaustive]
    DamagedProtocols {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        cause: String,
    },
}

impl StoreError {
    fn of_redb(error: redb::Error, directory: &Path, file: &Path) -> Self {
        if let redb::Error::Io(source) = &error
            && let Some(&header::LaterFormat(format)) =
                source.get_ref().and_then(|it| it.downcast_ref())
        {
            return Self::LaterRedbFormat { path: file.into(), format };
        }
        match error {
            redb::Error::Io(source)
                if !matches!(source.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof) =>
            {
                Self::Io { path: directory.into(), source }
            }
            redb::Error::DatabaseAlreadyOpen => Self::InUse(directory.into()),
            error => Self::Damaged { path: file.into(), cause: error.to_string() },
        }
    }

    fn of_records(error: LoadError, file: &Path) -> Self {
        match error {
            LoadError::Format(format) => Self::LaterFormat { path: file.into(), format },
            error => Self::Damaged { path: file.into(), cause: error.to_string() },
        }
    }
}

/// The open data directory of a node.
pub(crate) struct Store {
    map: Writer,
    protocols: Option<Writer>,
}

/// Keeps one file up to date.
struct Writer {
    contents: Contents,
    backend: Backend,
}

/// A locked data directory, in the file system or in an in-memory network.
enum Volume {
    System(Directory),
    Memory(MemoryDirectory),
}

/// Where a [`Writer`] keeps its records.
enum Backend {
    /// A real file. Each blocking write holds a clone of the `Arc`. If the node stops during a
    /// write, the directory therefore stays locked until the write has ended.
    System(Arc<Mutex<Disk>>),
    Memory(MemoryDirectory),
}

impl Volume {
    fn lock(path: &Path, network: &Network) -> Result<Self, TryLockError> {
        match network {
            Network::Memory(network) if network.simulates_disks() => {
                network.lock_directory(path).map(Self::Memory).ok_or(TryLockError::WouldBlock)
            }
            _ => Directory::lock(path).map(Self::System),
        }
    }

    fn open<T>(
        &self,
        file: &'static str,
        load: impl FnOnce(Records<'_>) -> T,
    ) -> Result<(Backend, T), redb::Error> {
        match self {
            Self::System(directory) => {
                let (disk, loaded) = Disk::open(directory.entry(file), load)?;
                Ok((Backend::System(Arc::new(Mutex::new(disk))), loaded))
            }
            Self::Memory(directory) => {
                let loaded = load(&mut directory.read(file).into_iter());
                Ok((Backend::Memory(directory.clone()), loaded))
            }
        }
    }
}

impl Store {
    /// Loads the stored state into the builder `node`. Creates the directory if there is none.
    pub(crate) async fn open(
        directory: PathBuf,
        node: EndpointBuilder,
        network: &Network,
    ) -> Result<(Self, EndpointBuilder), StoreError> {
        let path = directory.clone();
        let host = network.clone();
        let opened = network.unblock(move || Self::load(&directory, node, &host)).await;
        opened.map_err(|source| StoreError::Io { path, source })?
    }

    fn load(
        path: &Path,
        mut node: EndpointBuilder,
        network: &Network,
    ) -> Result<(Self, EndpointBuilder), StoreError> {
        let volume = Volume::lock(path, network).map_err(|error| match error {
            TryLockError::WouldBlock => StoreError::InUse(path.into()),
            TryLockError::Error(source) => StoreError::Io { path: path.into(), source },
        })?;
        let (map, snapshot) = Writer::open(&volume, path, Contents::Map, |it| Snapshot::load(it))?;
        let file = path.join(Contents::Map.file());
        node = node.storage(snapshot.map_err(|error| StoreError::of_records(error, &file))?);
        if !node.needs_protocol_storage() {
            return Ok((Self { map, protocols: None }, node));
        }
        let (protocols, node) = Writer::open(&volume, path, Contents::Protocols, |records| {
            node.protocol_storage(
                records.map(|(key, it)| (String::from_utf8_lossy(&key).into(), it)),
            )
        })?;
        Ok((Self { map, protocols: Some(protocols) }, node))
    }

    /// Stores the node's commits while it runs. After the node has stopped, stores its last changes
    /// and returns.
    pub(crate) async fn run(self, shared: &Shared) {
        match self.protocols {
            Some(protocols) => _ = tokio::join!(self.map.run(shared), protocols.run(shared)),
            None => self.map.run(shared).await,
        }
    }
}

impl Writer {
    /// Opens and loads one file. `path` is the directory as the user wrote it, and is used only in
    /// errors.
    fn open<T>(
        volume: &Volume,
        path: &Path,
        contents: Contents,
        load: impl FnOnce(Records<'_>) -> T,
    ) -> Result<(Self, T), StoreError> {
        let (backend, loaded) = volume.open(contents.file(), load).map_err(|error| {
            match (contents, StoreError::of_redb(error, path, &path.join(contents.file()))) {
                (Contents::Protocols, StoreError::Damaged { path, cause }) => {
                    StoreError::DamagedProtocols { path, cause }
                }
                (_, error) => error,
            }
        })?;
        Ok((Self { contents, backend }, loaded))
    }

    async fn run(self, shared: &Shared) {
        let contents = self.contents;
        let mut is_last = false;
        let mut had_failed = false;
        while !is_last {
            let next = shared.wait(|state, _| {
                is_last = state.is_closed();
                contents.poll(state).map(Some).or(is_last.then_some(None))
            });
            let commit = timeout(CHECK_INTERVAL, next).await.unwrap_or_default();
            let is_check = commit.is_none();
            if is_check && had_failed {
                // Skip the periodic check. The endpoint will retry the failed commit, which tests the
                // file anyway.
                continue;
            }
            let result = self.store(shared, commit, is_last).await;
            match &result {
                Err(error) if is_last => {
                    tracing::warn!(target: WARNINGS, "cannot store the last changes of {contents}: {error}");
                }
                // Log the recovery at the same level as the failure, so that a filtered log shows
                // both or neither.
                Ok(()) if had_failed => {
                    tracing::warn!(target: WARNINGS, "{contents} can be stored again")
                }
                // The endpoint warns of other failures.
                _ => {}
            }
            had_failed = result.is_err();
            if !is_check || had_failed {
                shared.update(|state, now| contents.report(state, now, result.as_ref().copied()));
            }
        }
        drop(shared.network.unblock(move || drop(self)).await);
    }

    /// Stores a commit. Without a commit, it only checks that the earlier ones are still stored.
    async fn store(
        &self,
        shared: &Shared,
        commit: Option<Commit>,
        is_last: bool,
    ) -> Result<(), Failure> {
        if let (Some(process), Some(commit)) = (&shared.process, &commit) {
            if let Backend::Memory(directory) = &self.backend
                && process.draw_early_write()
            {
                directory.write(self.contents.file(), commit);
            }
            process.wait_for_disk().await?;
        }
        let disk = match &self.backend {
            Backend::System(disk) => disk,
            Backend::Memory(directory) => {
                commit.inspect(|commit| directory.write(self.contents.file(), commit));
                return Ok(());
            }
        };
        let size = self.contents.size(&shared.lock().endpoint);
        match on_disk(disk, shared, move |disk| disk.commit(commit.as_ref(), size, is_last)).await?
        {
            Outcome::Stored => Ok(()),
            Outcome::Lost => {
                let image = self.contents.image(&shared.lock().endpoint);
                on_disk(disk, shared, move |disk| disk.rewrite(&image)).await
            }
        }
    }
}

async fn on_disk<T: Send + 'static>(
    disk: &Arc<Mutex<Disk>>,
    shared: &Shared,
    work: impl FnOnce(&mut Disk) -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    let disk = Arc::clone(disk);
    shared.network.unblock(move || work(&mut lock(&disk))).await?
}
