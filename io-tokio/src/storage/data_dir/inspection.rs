//! Predicts whether a node could start on a data directory.
//!
//! An inspection writes nothing, and takes no lock, since even a brief one could fail a node that is
//! starting. It may run as another user than the node, or before the directory is created, so only
//! some obstacles are certain to stop the node.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::Path;

use rumormill_core::cluster::map::Snapshot;

use super::StoreError;
use super::backup::open;
use super::contents::Contents;
use super::copy_on_write::CopyOnWrite;
use super::directory::LOCK;
use super::file::read_unchanged;

/// What an inspection has found in a directory that may be usable.
#[derive(Default)]
pub(crate) struct Inspection {
    /// The stored map, if there is one that can be read.
    pub(crate) snapshot: Option<Snapshot>,
    /// What would stop a node that this user starts now.
    pub(crate) obstacle: Option<StoreError>,
}

/// Fails if the directory is on a read-only file system, or its map cannot be loaded by any user.
pub(crate) fn inspect(directory: &Path) -> Result<Inspection, StoreError> {
    let unusable = |source| StoreError::Io { path: directory.into(), source };
    if !directory.exists() {
        let parent = directory.ancestors().find(|it| it.exists()).unwrap_or(Path::new("."));
        return Ok(Inspection {
            snapshot: None,
            obstacle: check_access(parent).err().map(unusable),
        });
    }
    let map = directory.join(Contents::Map.file());
    let mut inspection = match read(directory, &map) {
        Ok(snapshot) => Inspection { snapshot, obstacle: None },
        Err(error @ StoreError::InUse(_)) => {
            return Ok(Inspection { snapshot: None, obstacle: Some(error) });
        }
        Err(error @ StoreError::Io { .. }) => Inspection { snapshot: None, obstacle: Some(error) },
        Err(error) => return Err(error),
    };
    for path in [directory, &directory.join(LOCK), &map] {
        match check_access(path) {
            Err(error)
                if matches!(
                    error.kind(),
                    ErrorKind::ReadOnlyFilesystem | ErrorKind::NotADirectory
                ) =>
            {
                return Err(unusable(error));
            }
            Err(error) if error.kind() != ErrorKind::NotFound => {
                inspection.obstacle.get_or_insert(unusable(error));
            }
            _ => {}
        }
    }
    Ok(inspection)
}

/// Reads the file `map` in `directory`, if it exists.
fn read(directory: &Path, map: &Path) -> Result<Option<Snapshot>, StoreError> {
    let unusable = |source| StoreError::Io { path: directory.into(), source };
    let file = match open(map) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        opened => opened.map_err(unusable)?,
    };
    let check_unused =
        || if is_locked(&file) { Err(StoreError::InUse(directory.into())) } else { Ok(()) };
    check_unused()?;
    let copy = file.try_clone().and_then(CopyOnWrite::new).map_err(unusable)?;
    let snapshot = read_unchanged(copy.without_locks());
    // The writes of a node that has started meanwhile would look like damage.
    check_unused()?;
    let snapshot = snapshot.map_err(|error| StoreError::of_redb(error, directory, map))?;
    snapshot.map(Some).map_err(|error| StoreError::of_records(error, map))
}

/// Checks that this user may read and write at the path.
#[cfg(unix)]
fn check_access(path: &Path) -> io::Result<()> {
    use nix::unistd::{AccessFlags, access};
    Ok(access(path, AccessFlags::R_OK | AccessFlags::W_OK)?)
}

/// Checks that the path can be looked up. Without writing, Windows tells no more.
#[cfg(not(unix))]
fn check_access(path: &Path) -> io::Result<()> {
    path.metadata().map(drop)
}

/// Asks whether redb has locked a part of the file for writing.
#[cfg(any(target_os = "linux", target_os = "android", target_os = "macos"))]
fn is_locked(file: &File) -> bool {
    use nix::fcntl::{FcntlArg, fcntl};
    use nix::libc::{F_RDLCK, F_UNLCK, SEEK_SET, c_short, flock};
    let mut lock =
        flock { l_type: F_RDLCK as _, l_whence: SEEK_SET as _, l_start: 0, l_len: 0, l_pid: 0 };
    fcntl(file, FcntlArg::F_GETLK(&mut lock)).is_ok() && lock.l_type != F_UNLCK as c_short
}

/// This system cannot be asked for locks. On Windows, a lock fails the reads instead.
#[cfg(not(any(target_os = "linux", target_os = "android", target_os = "macos")))]
fn is_locked(_: &File) -> bool {
    false
}
