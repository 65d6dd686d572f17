//! Notices when another program writes to the open file, and then keeps redb from writing to it.
//!
//! On Unix, redb's locks are only advisory, and its page cache hides outside changes. If someone
//! copied a backup over the open file, redb would keep committing into it, and corrupt both the
//! backup's data and the new commits.

use std::fs::{File, Metadata};
use std::io;
use std::ops::Bound;
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use redb::backends::FileBackend;
use redb::{BackendError, StorageBackend};

use super::header;
use super::identity::FileInfo;
use crate::system::lock;

/// What other programs have done to the file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Condition {
    Intact,
    /// Only the file's mtime has changed. The checksums show whether its contents have.
    Touched,
    /// The file's length or header has changed.
    Overwritten,
}

/// A redb backend that checks the file before each write. Clones share the file.
#[derive(Clone, Debug)]
pub(super) struct Guard(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    backend: FileBackend,
    /// The same file, for its metadata.
    file: File,
    expected: Mutex<Expected>,
}

/// The file as this node has left it.
#[derive(Debug)]
struct Expected {
    header: Vec<u8>,
    length: u64,
    /// The expected mtime. It is `None` during a series of writes, when the mtime is not checked.
    /// On NFS, each check would force the pending writes out to the server.
    modified: Option<SystemTime>,
    condition: Condition,
    is_read_only: bool,
}

impl Guard {
    pub(super) fn new(file: File) -> io::Result<Self> {
        let backend = FileBackend::new(file.try_clone()?);
        let length = file.metadata()?.len();
        let header = header::read(&backend)?;
        let condition = Condition::Intact;
        let expected = Expected { header, length, modified: None, condition, is_read_only: false };
        Ok(Self(Arc::new(Inner { backend, file, expected: Mutex::new(expected) })))
    }

    pub(super) fn info(&self) -> io::Result<FileInfo> {
        FileInfo::of(&self.0.file)
    }

    pub(super) fn metadata(&self) -> io::Result<Metadata> {
        self.0.file.metadata()
    }

    /// Checks the file. `Touched` is reported once for each change of the mtime; `Overwritten` is
    /// permanent.
    pub(super) fn condition(&self) -> io::Result<Condition> {
        let mut expected = lock(&self.0.expected);
        self.compare(&mut expected)?;
        let condition = expected.condition;
        if condition == Condition::Touched {
            expected.condition = Condition::Intact;
        }
        Ok(condition)
    }

    pub(super) fn set_read_only(&self, is_read_only: bool) {
        lock(&self.0.expected).is_read_only = is_read_only;
    }

    fn compare(&self, expected: &mut Expected) -> io::Result<()> {
        let metadata = self.metadata()?;
        // Windows updates the mtime late, but there redb's locks keep other programs out.
        let modified = metadata.modified().ok().filter(|_| cfg!(unix));
        if metadata.len() != expected.length {
            expected.condition = Condition::Overwritten;
        } else if expected.modified.is_some() && expected.modified != modified {
            expected.condition = expected.condition.max(Condition::Touched);
        }
        expected.modified = modified;
        self.compare_header(expected)
    }

    /// Checks that the header is unchanged. This detects `cp` at once, since a copy starts by
    /// truncating the file or overwriting its header.
    fn compare_header(&self, expected: &mut Expected) -> io::Result<()> {
        match read_header(&self.0.backend, expected.header.len()) {
            Ok(header) if header == expected.header => {}
            Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => return Err(error),
            _ => expected.condition = Condition::Overwritten,
        }
        Ok(())
    }

    /// Makes a change if the file is still as expected.
    fn change(
        &self,
        change: impl FnOnce(&mut Expected) -> Result<(), BackendError>,
    ) -> Result<(), BackendError> {
        let mut expected = lock(&self.0.expected);
        match expected.modified {
            Some(_) => self.compare(&mut expected)?,
            None => self.compare_header(&mut expected)?,
        }
        if expected.is_read_only || expected.condition == Condition::Overwritten {
            return Err(io::Error::other("another program has written to the file").into());
        }
        expected.modified = None;
        change(&mut expected)
    }
}

fn read_header(backend: &FileBackend, length: usize) -> io::Result<Vec<u8>> {
    let mut header = vec![0; length];
    backend.read(0, &mut header)?;
    Ok(header)
}

impl StorageBackend for Guard {
    fn len(&self) -> Result<u64, BackendError> {
        self.0.backend.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.0.backend.read(offset, out)
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        // Check first, since setting the length would hide that another program has changed it.
        self.compare(&mut lock(&self.0.expected))?;
        self.change(|expected| self.0.backend.set_len(length).map(|()| expected.length = length))
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        // Record the mtime before syncing. The sync is the longest part of a commit, and a write by
        // another program during it must be detected.
        self.compare(&mut lock(&self.0.expected))?;
        self.0.backend.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.change(|expected| {
            self.0.backend.write(offset, data)?;
            if offset == 0 {
                expected.header = data[..data.len().min(header::LENGTH)].into();
            }
            Ok(())
        })
    }

    fn close(&self) -> Result<(), BackendError> {
        self.0.backend.close()
    }

    // Forwards exclusive locks, the only kind that redb takes when it is the sole writer.
    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.0.backend.try_lock_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.0.backend.unlock_range(start, end)
    }
}
