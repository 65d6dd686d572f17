//! Keeps other users out of the files of a data directory, whatever the mode of the directory.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::Path;

/// Opens a file that only its owner can read, even if it exists with a wider mode.
#[cfg(unix)]
pub(super) fn open(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    use std::fs::Permissions;
    use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};

    const OWNER_ONLY: u32 = 0o600;
    let file = options.mode(OWNER_ONLY).open(path)?;
    // Some file systems have no permissions, and only the owner of a file can change them.
    _ = file.set_permissions(Permissions::from_mode(OWNER_ONLY));
    Ok(file)
}

/// Opens a file, which inherits the access rights of its directory.
#[cfg(not(unix))]
pub(super) fn open(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    options.open(path)
}
