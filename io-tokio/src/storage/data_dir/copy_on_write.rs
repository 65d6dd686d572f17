//! A backend of redb that reads a file, and keeps all changes in memory.
//!
//! After a crash, redb must repair a file before it can read it. This backend lets it do so without
//! changing the file.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::ops::Bound;
use std::sync::{Arc, Mutex};

use redb::backends::FileBackend;
use redb::{BackendError, StorageBackend};

use crate::system::lock;

/// Clones share their changes.
#[derive(Clone, Debug)]
pub(super) struct CopyOnWrite {
    file: Arc<FileBackend>,
    changes: Arc<Mutex<Changes>>,
    takes_locks: bool,
}

#[derive(Debug)]
struct Changes {
    length: u64,
    /// The shortest length to which the file was truncated. Beyond it, the original bytes read as
    /// zeros.
    shortest: u64,
    /// The offset and bytes of each write, oldest first. A plain list suffices, since a repair
    /// makes few writes.
    writes: Vec<(u64, Vec<u8>)>,
}

impl CopyOnWrite {
    pub(super) fn new(file: File) -> io::Result<Self> {
        let length = file.metadata()?.len();
        let changes = Mutex::new(Changes { length, shortest: length, writes: Vec::new() });
        Ok(Self {
            file: Arc::new(FileBackend::new(file)),
            changes: Arc::new(changes),
            takes_locks: true,
        })
    }

    /// Takes no lock, so that a node can start on the file meanwhile. The reads may then be inconsistent.
    pub(super) fn without_locks(self) -> Self {
        Self { takes_locks: false, ..self }
    }
}

/// How many of these bytes, which begin at `offset`, lie before `end`.
fn count_before(end: u64, offset: u64, bytes: &[u8]) -> usize {
    end.saturating_sub(offset).min(bytes.len() as u64) as usize
}

impl StorageBackend for CopyOnWrite {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(lock(&self.changes).length)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let changes = lock(&self.changes);
        if count_before(changes.length, offset, out) < out.len() {
            return Err(io::Error::from(ErrorKind::UnexpectedEof).into());
        }
        let (stored, added) = out.split_at_mut(count_before(changes.shortest, offset, out));
        self.file.read(offset, stored)?;
        added.fill(0);
        for (at, bytes) in &changes.writes {
            let (from, to) = (count_before(offset, *at, bytes), count_before(*at, offset, out));
            out[to..].iter_mut().zip(&bytes[from..]).for_each(|(out, byte)| *out = *byte);
        }
        Ok(())
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        let mut changes = lock(&self.changes);
        changes.length = length;
        changes.shortest = changes.shortest.min(length);
        for (at, bytes) in &mut changes.writes {
            bytes.truncate(count_before(length, *at, bytes));
        }
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let mut changes = lock(&self.changes);
        changes.length = changes.length.max(offset + data.len() as u64);
        changes.writes.push((offset, data.into()));
        Ok(())
    }

    fn close(&self) -> Result<(), BackendError> {
        self.file.close()
    }

    /// Takes a shared lock instead of an exclusive one. This still detects a running node, but
    /// allows other readers and needs no write access.
    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        Ok(!self.takes_locks || self.file.try_lock_shared_range(start, end)?)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        if self.takes_locks { self.file.unlock_range(start, end) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn without_locks_it_does_not_keep_a_writer_out() -> Result<(), Box<dyn std::error::Error>> {
        let file = tempfile::NamedTempFile::new()?;
        let reader = CopyOnWrite::new(file.reopen()?)?.without_locks();
        let writer = FileBackend::new(file.reopen()?);
        assert!(reader.try_lock_range(Bound::Unbounded, Bound::Unbounded)?);
        assert!(writer.try_lock_range(Bound::Unbounded, Bound::Unbounded)?);
        Ok(())
    }

    proptest! {
        #[test]
        fn it_reads_like_a_file_with_the_same_changes(
            mut expected in vec(any::<u8>(), 0..20),
            steps in vec((any::<bool>(), 0..30_usize, vec(any::<u8>(), 1..9)), 0..9),
            (offset, length) in (0..20_usize, 1..20_usize),
        ) {
            let mut file = tempfile::tempfile()?;
            file.write_all(&expected)?;
            let file = CopyOnWrite::new(file)?;
            for (is_write, at, bytes) in steps {
                if is_write {
                    file.write(at as u64, &bytes)?;
                    expected.resize(expected.len().max(at + bytes.len()), 0);
                    expected[at..][..bytes.len()].copy_from_slice(&bytes);
                } else {
                    file.set_len(at as u64)?;
                    expected.resize(at, 0);
                }
            }
            let mut out = vec![1; length];
            let read = file.read(offset as u64, &mut out).ok().map(|()| &out[..]);
            prop_assert_eq!(read, expected.get(offset..offset + length));
        }
    }
}
