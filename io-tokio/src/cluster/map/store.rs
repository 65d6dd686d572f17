//! The data directory: the records of the map in a [redb] file, and a lock.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use redb::{CompactionMode, Database, ReadableDatabase, ReadableTable, TableDefinition};
use rumormill_core::cluster::map::{Commit, LoadError, Snapshot};
use tokio::task::spawn_blocking;

use crate::cluster::shared::Shared;

const FILE: &str = "map.redb";
const RECORDS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("records");

/// The bytes of redb's cache. The node reads the file only when it starts.
const CACHE: usize = 16 << 20;

/// The file is compacted when it exceeds four times the map by this many bytes. Our choice: the tombstones fit.
const SLACK: u64 = 40 << 20;

/// Why a data directory cannot be used. Nothing in it has been replaced.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StoreError {
    /// Another node uses this directory.
    #[error("another node uses the data directory {}; give each node its own", .0.display())]
    InUse(PathBuf),
    /// The file is damaged.
    #[error(
        "{} is damaged: {cause}; restore a backup, or move it away, and the node copies the map from the other members",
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

pub(in crate::cluster) struct Store {
    file: PathBuf,
    /// `None` after an error, when redb must open the file again.
    database: Option<Database>,
    /// Tells the file from another one with its name.
    inode: u64,
    /// The length of the file and the size of the map after the latest compaction.
    compacted: (u64, u64),
    /// Held meanwhile, too. Released after the database.
    _lock: File,
}

impl Store {
    /// Creates the directory if there is none.
    pub(in crate::cluster) async fn open(
        directory: PathBuf,
    ) -> Result<(Self, Snapshot), StoreError> {
        let path = directory.join(FILE);
        let opened = spawn_blocking(move || Self::load(&directory)).await;
        opened.unwrap_or_else(|panic| Err(StoreError::Damaged { path, cause: panic.to_string() }))
    }

    fn load(directory: &Path) -> Result<(Self, Snapshot), StoreError> {
        let failed = |source| StoreError::Io { path: directory.into(), source };
        let lock = lock_file(directory).map_err(failed)?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => StoreError::InUse(directory.into()),
            TryLockError::Error(error) => failed(error),
        })?;

        let file = directory.join(FILE);
        let damaged = |cause: &dyn ToString| StoreError::Damaged {
            path: file.clone(),
            cause: cause.to_string(),
        };
        let is_content = |error: &io::Error| {
            matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof)
        };
        let (database, snapshot) = read(directory, &file).map_err(|error| match error {
            redb::Error::Io(error) if !is_content(&error) => failed(error),
            redb::Error::DatabaseAlreadyOpen => StoreError::InUse(directory.into()),
            error => damaged(&error),
        })?;
        let snapshot = snapshot.map_err(|error| match error {
            LoadError::Format(format) => StoreError::LaterFormat { path: file.clone(), format },
            error => damaged(&error),
        })?;
        let inode = inode(&fs::metadata(&file).map_err(failed)?);
        Ok((
            Self { file, database: Some(database), inode, compacted: (0, 0), _lock: lock },
            snapshot,
        ))
    }

    /// Stores the commits of a node until it has stopped, and then its last changes.
    pub(in crate::cluster) async fn run(mut self, shared: &Shared) {
        let mut is_last = false;
        while !is_last {
            let next = shared.wait(|state, _| {
                is_last = state.is_closed();
                state.endpoint.poll_commit().map(Some).or(is_last.then_some(None))
            });
            let Some(commit) = next.await else { break };
            let (map, had_failed) =
                (shared.lock().endpoint.map_status().bytes, self.database.is_none());
            let committed = spawn_blocking(move || (self.commit(&commit, map), self)).await;
            let Ok((result, store)) = committed else {
                return shared.update(|state, now| {
                    state.endpoint.commit_finished(now, Err(&"the store has panicked"))
                });
            };
            if let Some(error) = result.as_ref().err().filter(|_| is_last) {
                tracing::warn!("cannot store the last changes of the map: {error}");
            } else if had_failed && result.is_ok() {
                tracing::info!("the map can be stored again");
            }
            shared.update(|state, now| {
                state.endpoint.commit_finished(now, result.as_ref().map_err(|it| it as _).copied())
            });
            self = store;
        }
        drop(spawn_blocking(move || drop(self)).await);
    }

    /// `map` is the size of the map.
    fn commit(&mut self, commit: &Commit, map: u64) -> Result<(), redb::Error> {
        let database = self.database.take();
        self.length()?;
        let mut database = database.map_or_else(|| builder().open(&self.file), Ok)?;
        write(&database, commit.replaces_all(), commit.records())?;
        let (length, (compacted, former_map)) = (self.length()?, self.compacted);
        let is_worthwhile = length >= 2 * compacted || 2 * map < former_map;
        if length > SLACK + 4 * map && is_worthwhile {
            // It is not tried again at once if it fails.
            self.compacted = (length, map);
            database.compact(CompactionMode::Balanced)?;
            self.compacted = (self.length()?, map);
        }
        self.database = Some(database);
        Ok(())
    }

    /// What is written to a file that has lost its name would be gone after a restart.
    fn length(&self) -> io::Result<u64> {
        match fs::metadata(&self.file) {
            Ok(file) if inode(&file) == self.inode => Ok(file.len()),
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Err(io::Error::other(format!(
                "{} was removed or replaced; restart the node",
                self.file.display()
            ))),
        }
    }
}

#[cfg(unix)]
fn inode(file: &fs::Metadata) -> u64 {
    std::os::unix::fs::MetadataExt::ino(file)
}

/// Other systems do not let an open file be replaced.
#[cfg(not(unix))]
fn inode(_: &fs::Metadata) -> u64 {
    0
}

fn builder() -> redb::Builder {
    let mut builder = Database::builder();
    builder.set_cache_size(CACHE).set_check_integrity_on_open(true);
    builder
}

/// The map may contain secrets, so only the owner can enter a new directory.
fn lock_file(directory: &Path) -> io::Result<File> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(directory)?;
    File::options().create(true).append(true).open(directory.join("lock"))
}

fn read(
    directory: &Path,
    file: &Path,
) -> Result<(Database, Result<Snapshot, LoadError>), redb::Error> {
    if !file.try_exists()? {
        create(directory, file)?;
    }
    let database = builder().open(file)?;
    let (table, mut error) = (database.begin_read()?.open_table(RECORDS)?, None);
    let records = table.iter()?.map_while(|record| record.map_err(|it| error = Some(it)).ok());
    let snapshot =
        Snapshot::load(records.map(|(key, value)| (key.value().to_vec(), value.value().to_vec())));
    error.map_or(Ok((database, snapshot)), |error| Err(error.into()))
}

/// The file gets its name when it is complete. So an empty one is damaged, and is not taken for a new one.
fn create(directory: &Path, file: &Path) -> Result<(), redb::Error> {
    let new = file.with_extension("new");
    File::create(&new)?;
    write(&builder().create(&new)?, false, [].into_iter())?;
    fs::rename(new, file)?;
    if cfg!(unix) {
        for changed in directory.canonicalize()?.ancestors().take(2) {
            // A parent that cannot be read was not created here.
            File::open(changed).map_or(Ok(()), |it| it.sync_all())?;
        }
    }
    Ok(())
}

/// With one phase, redb would take a damaged commit for an interrupted one, and silently return to the previous.
fn write<'a>(
    database: &Database,
    replaces_all: bool,
    records: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
) -> Result<(), redb::Error> {
    let mut transaction = database.begin_write()?;
    transaction.set_two_phase_commit(true);
    if replaces_all {
        transaction.delete_table(RECORDS)?;
    }
    let mut table = transaction.open_table(RECORDS)?;
    for (key, value) in records {
        match value {
            Some(value) => table.insert(key, value)?,
            None => table.remove(key)?,
        };
    }
    drop(table);
    Ok(transaction.commit()?)
}
