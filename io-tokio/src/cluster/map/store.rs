//! The data directory: the records of the map in a [redb] file, and a lock.
//!
//! While the node runs, the replica in memory is the authority. A file that is lost or damaged is written anew from it,
//! before the commit that has met the loss counts as stored.

mod backup;
mod copy_on_write;
mod directory;
mod disk;
mod file;
mod guard;
mod header;
mod place;
mod retry;

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rumormill_core::cluster::map::{Commit, LoadError, Snapshot};
use tokio::time::timeout;

pub use self::backup::read_data_dir;
use self::disk::{Disk, Failure, Outcome};
use crate::cluster::network::Network;
use crate::cluster::shared::Shared;
use crate::system::lock;

/// The log target of all parts of the store.
const TARGET: &str = module_path!();

/// How often a node without commits looks whether it still has its file. Our choice: it takes a few system calls.
const CHECK: Duration = Duration::from_secs(1);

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
    /// The directory cannot be read or written.
    #[error("cannot use the data directory {}; check its permissions and the free space", path.display())]
    #[non_exhaustive]
    Io {
        /// The directory.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
}

impl StoreError {
    fn of_redb(error: redb::Error, directory: &Path, file: &Path) -> Self {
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

pub(in crate::cluster) struct Store {
    /// Shared with one blocking task at a time, so that the directory stays locked however that ends.
    disk: Arc<Mutex<Disk>>,
}

impl Store {
    /// Creates the directory if there is none.
    pub(in crate::cluster) async fn open(
        directory: PathBuf,
        network: &Network,
    ) -> Result<(Self, Snapshot), StoreError> {
        let path = directory.clone();
        let opened = network.unblock(move || Disk::open(&directory)).await;
        let (disk, snapshot) = opened.map_err(|source| StoreError::Io { path, source })??;
        Ok((Self { disk: Arc::new(Mutex::new(disk)) }, snapshot))
    }

    /// Stores the commits of a node until it has stopped, and then its last changes.
    pub(in crate::cluster) async fn run(self, shared: &Shared) {
        let (mut is_last, mut had_failed) = (false, false);
        while !is_last {
            let next = shared.wait(|state, _| {
                is_last = state.is_closed();
                state.endpoint.poll_commit().map(Some).or(is_last.then_some(None))
            });
            let commit = timeout(CHECK, next).await.unwrap_or_default();
            let (status, is_check) = (shared.lock().endpoint.map_status(), commit.is_none());
            if is_check && status.store_error.is_some() {
                // The endpoint repeats the failed commit.
                continue;
            }
            let result = self.store(shared, commit, status.bytes, is_last).await;
            match &result {
                Err(error) if is_last => {
                    tracing::warn!("cannot store the last changes of the map: {error}");
                }
                // At the level of the failure, so that a log has both or neither.
                Ok(()) if had_failed => tracing::warn!("the map can be stored again"),
                // The endpoint warns of other failures.
                _ => {}
            }
            had_failed = result.is_err();
            if !is_check || had_failed {
                let result = result.as_ref().map_err(|it| it as _).copied();
                shared.update(|state, now| state.endpoint.commit_finished(now, result));
            }
        }
        drop(shared.network.unblock(move || drop(self)).await);
    }

    /// Without a commit, it only makes sure that the earlier ones are still stored. `map` is the size of the map.
    async fn store(
        &self,
        shared: &Shared,
        commit: Option<Commit>,
        map: u64,
        is_last: bool,
    ) -> Result<(), Failure> {
        match self.on_disk(shared, move |disk| disk.commit(commit.as_ref(), map, is_last)).await? {
            Outcome::Stored => Ok(()),
            Outcome::Lost => {
                let image = shared.lock().endpoint.map_image().expect("it has a storage");
                self.on_disk(shared, move |disk| disk.rewrite(&image)).await
            }
        }
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        shared: &Shared,
        work: impl FnOnce(&mut Disk) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let disk = Arc::clone(&self.disk);
        shared.network.unblock(move || work(&mut lock(&disk))).await?
    }
}
