//! Locks a data directory, and resolves the paths of its files.

use std::fs::{DirBuilder, File, TryLockError};
use std::io;
use std::path::{self, Path, PathBuf};
use std::sync::{Arc, Mutex};

use super::identity::{FileInfo, Identity};
use super::location::{self, Location};
use super::private;
use crate::log::WARNINGS;
use crate::system;

pub(super) const LOCK: &str = "lock";

/// A locked data directory. It is unlocked when the last clone is dropped.
#[derive(Clone)]
pub(super) struct Directory {
    /// Absolute, so that it does not move with the working directory.
    path: PathBuf,
    lock: Arc<Mutex<Lock>>,
}

/// The open and locked lock file.
struct Lock {
    file: File,
    identity: Identity,
}

/// The name of a file in a directory.
pub(super) struct Entry {
    pub(super) directory: Directory,
    name: &'static str,
    /// The file's target when the node started, if the file was a symbolic link.
    target: Option<PathBuf>,
}

impl Directory {
    /// Creates the directory if there is none.
    pub(super) fn lock(path: &Path) -> Result<Self, TryLockError> {
        let path = path::absolute(path).map_err(TryLockError::Error)?;
        Ok(Self { lock: Arc::new(Mutex::new(lock(&path)?)), path })
    }

    pub(super) fn entry(&self, name: &'static str) -> Entry {
        let target = location::target(&self.path.join(name));
        let entry = Entry { directory: self.clone(), name, target };
        entry.location().remove_draft();
        entry
    }

    /// Locks the directory again if it, or its lock file, was removed.
    pub(super) fn keep_locked(&self) -> Result<(), TryLockError> {
        let mut held = system::lock(&self.lock);
        let found = FileInfo::find(&self.path.join(LOCK)).map_err(TryLockError::Error)?;
        if found.map(|it| it.identity) != Some(held.identity) {
            *held = lock(&self.path)?;
            let path = self.path.display();
            tracing::warn!(target: WARNINGS, "the lock of {path} was removed; the node has locked it again");
        }
        Ok(())
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }
}

impl Entry {
    /// The path of the file.
    pub(super) fn file(&self) -> PathBuf {
        self.directory.path.join(self.name)
    }

    /// Describes whatever is at the file's path now.
    pub(super) fn find_file(&self) -> io::Result<Option<FileInfo>> {
        FileInfo::find(&self.file())
    }

    /// Where to write a replacement for the file. A symbolic link is followed only if its target is
    /// the same as at startup. A new target might be a backup, or another node's file.
    pub(super) fn location(&self) -> Location {
        match location::target(&self.file()) {
            Some(target) if self.target.as_ref() == Some(&target) => Location::at_target(target),
            _ => Location::in_data_directory(self.file()),
        }
    }

    /// Renames the finished temporary file (the draft) to its final name. Warns if this replaces a
    /// symbolic link with a regular file.
    pub(super) fn install_draft(&mut self, location: &Location) -> io::Result<()> {
        let file = self.file();
        let had_link = self.target.is_some() || file.is_symlink();
        location.install_draft()?;
        if had_link && location.file() == file {
            self.target = None;
            tracing::warn!(
                target: WARNINGS,
                "the symbolic link {} has changed since the start, so it is a regular file now; to move the file, stop \
                 the node first",
                file.display()
            );
        }
        Ok(())
    }
}

impl Drop for Lock {
    /// Closing the file is not enough. A child process that is just starting has a copy of every
    /// open file, and would keep the lock until it runs its own program.
    fn drop(&mut self) {
        _ = self.file.unlock();
    }
}

fn lock(directory: &Path) -> Result<Lock, TryLockError> {
    let (file, identity) = lock_file(directory).map_err(TryLockError::Error)?;
    file.try_lock()?;
    Ok(Lock { file, identity })
}

/// The map may contain secrets, so only the owner can enter a new directory.
fn lock_file(directory: &Path) -> io::Result<(File, Identity)> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(directory)?;
    // Windows cannot lock a file that is open only for appending.
    let file = private::open(
        File::options().create(true).write(true).truncate(false),
        &directory.join(LOCK),
    )?;
    let identity = FileInfo::of(&file)?.identity;
    Ok((file, identity))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_of_the_lock_file_does_not_keep_the_lock() -> Result<(), Box<dyn std::error::Error>> {
        let path = tempfile::tempdir()?;
        let directory = Directory::lock(path.path())?;
        let _inherited = system::lock(&directory.lock).file.try_clone()?;
        assert!(matches!(Directory::lock(path.path()), Err(TryLockError::WouldBlock)));
        drop(directory);
        Directory::lock(path.path())?;
        Ok(())
    }
}
