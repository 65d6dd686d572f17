//! The names in a data directory, and its lock.

use std::fs::{self, DirBuilder, File, Metadata, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{self, Path, PathBuf};

use super::TARGET;

pub(super) const FILE: &str = "map.redb";
/// A file gets its name when it is complete. So an empty one is damaged, and is not taken for a new one.
const DRAFT: &str = "map.new";
const LOCK: &str = "lock";

pub(super) struct Directory {
    /// Absolute, so that it does not move with the working directory.
    path: PathBuf,
    /// The locked file, and which one it is.
    lock: (File, Identity),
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
        let (file, identity) = lock_file(&path).map_err(TryLockError::Error)?;
        file.try_lock()?;
        let directory = Self { path, lock: (file, identity) };
        directory.remove_draft();
        Ok(directory)
    }

    /// Locks the directory again if it, or its lock file, was removed.
    pub(super) fn keep_locked(&mut self) -> Result<(), TryLockError> {
        let found = find(&self.path.join(LOCK)).map_err(TryLockError::Error)?;
        if found.as_ref().map(Identity::of) != Some(self.lock.1) {
            *self = Self::lock(&self.path)?;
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

    pub(super) fn create_draft(&self) -> io::Result<File> {
        self.remove_draft();
        File::options().read(true).write(true).create_new(true).open(self.path.join(DRAFT))
    }

    pub(super) fn remove_draft(&self) {
        // Usually there is none. Otherwise the next one cannot be created, which is reported.
        let _ = fs::remove_file(self.path.join(DRAFT));
    }

    /// Gives what has the name of the map's file another name, which it returns.
    pub(super) fn set_aside(&self) -> io::Result<PathBuf> {
        let mut names = (1_u64..).map(|number| self.path.join(format!("{FILE}.found-{number}")));
        let aside = names.find(|it| it.symlink_metadata().is_err()).expect("they do not end");
        // With a link, there is no moment in which a restart would find no file, and begin with an empty map.
        fs::hard_link(self.file(), &aside).or_else(|_| fs::rename(self.file(), &aside))?;
        Ok(aside)
    }

    /// Makes the draft the map's file.
    pub(super) fn install_draft(&self) -> io::Result<()> {
        fs::rename(self.path.join(DRAFT), self.file())?;
        if cfg!(unix) {
            for changed in self.path.canonicalize()?.ancestors().take(2) {
                // A parent that cannot be read was not created here.
                File::open(changed).map_or(Ok(()), |it| it.sync_all())?;
            }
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
