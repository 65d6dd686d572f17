//! The names in a data directory, and its lock.

use std::fs::{self, DirBuilder, File, Metadata, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{self, Path, PathBuf};

use super::TARGET;
use super::place::{self, Place};

pub(super) const FILE: &str = "map.redb";
const LOCK: &str = "lock";

pub(super) struct Directory {
    /// Absolute, so that it does not move with the working directory.
    path: PathBuf,
    /// The locked file, and which one it is.
    lock: (File, Identity),
    /// Where the map's file has led at the start, if it was a symbolic link.
    target: Option<PathBuf>,
}

/// Tells a file from another one with its name.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Identity(u64, u64);

impl Identity {
    #[cfg(unix)]
    pub(super) fn of(file: &Metadata) -> Self {
        use std::os::unix::fs::MetadataExt;
        Self(file.dev(), file.ino())
    }

    /// Other systems do not let an open file be replaced.
    #[cfg(not(unix))]
    pub(super) fn of(_: &Metadata) -> Self {
        Self(0, 0)
    }
}

impl Directory {
    /// Creates the directory if there is none.
    pub(super) fn lock(path: &Path) -> Result<Self, TryLockError> {
        let path = path::absolute(path).map_err(TryLockError::Error)?;
        let (lock, target) = (lock(&path)?, place::target(&path.join(FILE)));
        let directory = Self { path, lock, target };
        directory.place().remove_draft();
        Ok(directory)
    }

    /// Locks the directory again if it, or its lock file, was removed.
    pub(super) fn keep_locked(&mut self) -> Result<(), TryLockError> {
        let found = find(&self.path.join(LOCK)).map_err(TryLockError::Error)?;
        if found.as_ref().map(Identity::of) != Some(self.lock.1) {
            self.lock = lock(&self.path)?;
            let path = self.path.display();
            tracing::warn!(target: TARGET, "the lock of {path} was removed; the node has locked it again");
        }
        Ok(())
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// The path of the map's file.
    pub(super) fn file(&self) -> PathBuf {
        self.path.join(FILE)
    }

    /// What is at that path.
    pub(super) fn find_file(&self) -> io::Result<Option<Metadata>> {
        find(&self.file())
    }

    /// Where a new file belongs. A link that has changed is not followed: it may lead to a backup, or to the file of
    /// another node.
    pub(super) fn place(&self) -> Place {
        match place::target(&self.file()) {
            Some(target) if self.target.as_ref() == Some(&target) => Place::at_target(target),
            _ => Place::in_data_directory(self.file()),
        }
    }

    /// Makes a draft the map's file, and warns if that ends the use of a link.
    pub(super) fn install_draft(&mut self, place: &Place) -> io::Result<()> {
        let file = self.file();
        let had_link = self.target.is_some() || file.is_symlink();
        place.install_draft()?;
        if had_link && place.file() == file {
            self.target = None;
            tracing::warn!(
                target: TARGET,
                "the symbolic link {} has changed since the start, so it is a regular file now; to move the file, stop \
                 the node first",
                file.display()
            );
        }
        Ok(())
    }
}

fn find(path: &Path) -> io::Result<Option<Metadata>> {
    match fs::metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        found => found.map(Some),
    }
}

fn lock(directory: &Path) -> Result<(File, Identity), TryLockError> {
    let (file, identity) = lock_file(directory).map_err(TryLockError::Error)?;
    file.try_lock()?;
    Ok((file, identity))
}

/// The map may contain secrets, so only the owner can enter a new directory.
fn lock_file(directory: &Path) -> io::Result<(File, Identity)> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(directory)?;
    let file = File::options().create(true).append(true).open(directory.join(LOCK))?;
    let identity = Identity::of(&file.metadata()?);
    Ok((file, identity))
}
