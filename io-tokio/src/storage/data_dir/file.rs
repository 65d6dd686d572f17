//! Reads and writes the records of one redb file. Panics in redb are caught and returned as errors.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::mem;
use std::panic::{AssertUnwindSafe, catch_unwind};

use redb::{
    CompactionMode, Database, DatabaseError, ReadableDatabase, ReadableTable, StorageBackend,
    TableDefinition,
};
use rumormill_core::cluster::map::{Commit, LoadError, Snapshot};

use super::copy_on_write::CopyOnWrite;
use super::guard::{Condition, Guard};
use super::identity::FileInfo;
use super::{TARGET, header};
use crate::runtime::panic_message;

const RECORDS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("records");

/// The size of redb's cache in bytes. A small cache suffices, since the node reads the records only
/// at startup. The cache counts towards the bound on memory, and fragments the heap as well.
const CACHE: usize = 4 << 20;

/// The file is compacted only if its length exceeds `4 * size + SLACK`, where `size` is the size of
/// its live records. The slack leaves room for the map's tombstones, which `size` does not count.
const SLACK: u64 = 40 << 20;

/// A deletion counts as over when the records have not shrunk across this many commits or checks. One
/// is too few, since a replica also commits while the deleting writer waits for its own disk.
const TREND: usize = 4;

/// The keys and values of a file.
pub(super) type Records<'a> = &'a mut dyn Iterator<Item = (Vec<u8>, Vec<u8>)>;

/// Why a commit has failed.
pub(super) enum Fault {
    /// The file is intact, and cannot grow.
    Full(io::Error),
    /// Another program has written to the file.
    Overwritten,
    /// After any other error, neither the file nor the system's cache of it can be trusted.
    Damaged(redb::Error),
}

pub(super) struct RecordFile {
    guard: Guard,
    /// `None` when redb must open the file again, which reads and verifies all of it.
    database: Option<Database>,
    /// Whether another program has ever changed the file's mtime. If so, later damage is blamed on
    /// that program.
    was_touched: bool,
    /// The length of the file and the size of its records after the latest compaction.
    compacted: (u64, u64),
    /// The size of the records at each of the latest commits and checks, oldest first.
    sizes: [u64; TREND],
}

impl RecordFile {
    /// Fills an empty file.
    pub(super) fn create<'a>(
        file: File,
        records: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
    ) -> Result<Self, redb::Error> {
        let mut new = Self::new(file)?;
        new.with(|database| write(database, false, records))?;
        Ok(new)
    }

    pub(super) fn open(file: File) -> Result<Self, redb::Error> {
        let opened = Self::new(file)?;
        catch(|| select_newest_commit(&opened.guard))?;
        Ok(opened)
    }

    fn new(file: File) -> io::Result<Self> {
        let guard = Guard::new(file)?;
        Ok(Self { guard, database: None, was_touched: false, compacted: (0, 0), sizes: [0; TREND] })
    }

    pub(super) fn info(&self) -> io::Result<FileInfo> {
        self.guard.info()
    }

    pub(super) fn read<T>(
        &mut self,
        load: impl FnOnce(Records<'_>) -> T,
    ) -> Result<T, redb::Error> {
        self.with(|database| read(database, load))
    }

    /// Checks the file, stores `commit` if given, and compacts the file if that is due. `size` is the size of
    /// all live records. With `is_last`, the node is stopping.
    pub(super) fn commit(
        &mut self,
        commit: Option<&Commit>,
        size: u64,
        is_last: bool,
    ) -> Result<(), Fault> {
        self.check()?;
        if let Some(commit) = commit {
            self.with(|database| write(database, commit.replaces_all(), commit.records()))
                .map_err(|error| self.diagnose(error))?;
            self.check()?;
        }
        match self.compact(size, is_last).map_err(|error| self.diagnose(error)) {
            Err(Fault::Full(_)) => Ok(()),
            result => result,
        }
    }

    fn check(&mut self) -> Result<(), Fault> {
        self.detect_foreign_writes()?;
        self.with(|_| Ok(())).map_err(|error| self.diagnose(error))
    }

    /// Checks whether another program has changed the file.
    fn detect_foreign_writes(&mut self) -> Result<(), Fault> {
        match self.guard.condition().map_err(|error| Fault::Damaged(error.into()))? {
            Condition::Intact => {}
            Condition::Touched => {
                self.was_touched = true;
                self.abandon();
            }
            Condition::Overwritten => return Err(Fault::Overwritten),
        }
        Ok(())
    }

    fn diagnose(&mut self, error: redb::Error) -> Fault {
        use ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
        match (self.detect_foreign_writes(), error) {
            (Err(fault), _) => fault,
            (_, redb::Error::Io(error))
                if matches!(error.kind(), StorageFull | QuotaExceeded | FileTooLarge) =>
            {
                Fault::Full(error)
            }
            _ if self.was_touched => Fault::Overwritten,
            (_, error) => Fault::Damaged(error),
        }
    }

    fn compact(&mut self, size: u64, is_last: bool) -> Result<(), redb::Error> {
        let length = self.guard.metadata()?.len();
        let (compacted, former_size) = self.compacted;
        let is_worthwhile = length >= 2 * compacted || 2 * size < former_size;
        // During a long deletion, a compaction would move records that are about to go.
        let is_shrinking = size < mem::replace(&mut self.sizes[0], size);
        self.sizes.rotate_left(1);
        if length > SLACK + 4 * size && is_worthwhile && (is_last || !is_shrinking) {
            // Recorded first, so that a failed compaction is not repeated at once.
            self.compacted = (length, size);
            self.with(|database| Ok(database.compact(CompactionMode::Balanced)?))?;
            self.compacted = (self.guard.metadata()?.len(), size);
        }
        Ok(())
    }

    /// Opens the database if necessary, and closes it after an error.
    fn with<T>(
        &mut self,
        work: impl FnOnce(&mut Database) -> Result<T, redb::Error>,
    ) -> Result<T, redb::Error> {
        let result = catch(|| match &mut self.database {
            Some(database) => work(database),
            closed => work(closed.insert(builder().create_with_backend(self.guard.clone())?)),
        });
        result.inspect_err(|_| self.abandon())
    }

    /// Closes the database, and suppresses the final commit that redb writes on closing.
    pub(super) fn abandon(&mut self) {
        self.guard.set_read_only(true);
        self.close();
        self.guard.set_read_only(false);
    }

    fn close(&mut self) {
        // All commits are synced already, so an error here loses nothing.
        let _ = catch(|| Ok(self.database.take().map_or(Ok(()), Database::close)?));
    }
}

impl Drop for RecordFile {
    fn drop(&mut self) {
        self.close();
    }
}

/// Reads a file as a starting node would, but without modifying it. If redb has to repair the file
/// after a crash, it does so only in memory.
pub(super) fn read_unchanged(
    file: CopyOnWrite,
) -> Result<Result<Snapshot, LoadError>, redb::Error> {
    catch(|| {
        select_newest_commit(&file)?;
        read(&builder().create_with_backend(file)?, |it| Snapshot::load(it))
    })
}

/// Turns a panic into an error. redb verifies checksums only when it opens a file, and panics on a
/// page that is damaged later.
fn catch<T>(work: impl FnOnce() -> Result<T, redb::Error>) -> Result<T, redb::Error> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        let text = panic_message(panic);
        Err(redb::Error::Corrupted(format!("a panic in redb ({text})")))
    })
}

fn builder() -> redb::Builder {
    let mut builder = Database::builder();
    builder.set_cache_size(CACHE).set_check_integrity_on_open(true);
    builder
}

/// Makes redb use the newest intact commit.
///
/// The file's [header] has slots for two commits, and marks one as *primary*. The other slot may
/// hold a newer commit. If that commit's checksums are valid, it must be used, because it may have
/// been acknowledged. Otherwise a crash interrupted it, and it is ignored.
fn select_newest_commit(file: &(impl StorageBackend + Clone)) -> Result<(), redb::Error> {
    if file.len()? == 0 {
        return Err(io::Error::new(ErrorKind::InvalidData, "it is empty").into());
    }
    let found = header::read(file)?;
    header::check_format(&found)?;
    if !header::hides_a_commit(&found) {
        return Ok(());
    }
    // First let redb verify the primary slot, by opening the file. Damage to that slot's
    // transaction number could make it look older than it is.
    match builder().set_repair_callback(|it| it.abort()).create_with_backend(file.clone()) {
        Ok(_) | Err(DatabaseError::RepairAborted) => {}
        Err(error) => return Err(error.into()),
    }
    tracing::info!(target: TARGET, "the file has a commit beyond its primary one, which counts if it is whole");
    let mut bytes = header::read(file)?;
    header::distrust_the_primary(&mut bytes);
    Ok(file.write(0, &bytes)?)
}

fn read<T>(database: &Database, load: impl FnOnce(Records<'_>) -> T) -> Result<T, redb::Error> {
    let table = database.begin_read()?.open_table(RECORDS)?;
    let mut error = None;
    let mut records = table
        .iter()?
        .map_while(|record| record.map_err(|it| error = Some(it)).ok())
        .map(|(key, value)| (key.value().to_vec(), value.value().to_vec()));
    let loaded = load(&mut records);
    error.map_or(Ok(loaded), |error| Err(error.into()))
}

/// Writes the records in one two-phase commit. With a single phase, redb would mistake a damaged
/// commit for an interrupted one, and silently roll it back.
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

#[cfg(test)]
mod tests;
