//! Reaches a Unix socket whose path is too long for a socket address, which holds about 100 bytes.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::os::unix::net::SocketAddr;
use std::path::{self, Path, PathBuf};

use tempfile::{Builder, TempDir};

const LINK: &str = "sockets";

/// A short path at which a socket can be bound or connected. The path is valid until this value is
/// dropped.
pub(super) struct ShortPath {
    path: PathBuf,
    /// Holds a symbolic link to the directory of the socket.
    _links: Option<TempDir>,
}

impl ShortPath {
    pub(super) fn to(socket: &Path) -> io::Result<Self> {
        match (SocketAddr::from_pathname(socket), socket.parent(), socket.file_name()) {
            (Err(_), Some(folder), Some(name)) => {
                let links = link_to(folder).map_err(|error| {
                    let cause = "the path is too long for a socket, and a shorter link to it cannot be created in /tmp";
                    io::Error::other(format!("{cause}: {error}"))
                })?;
                Ok(Self { path: links.path().join(LINK).join(name), _links: Some(links) })
            }
            _ => Ok(Self { path: socket.into(), _links: None }),
        }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }
}

fn link_to(folder: &Path) -> io::Result<TempDir> {
    // Use `/tmp`, because the path in `$TMPDIR` may itself be too long.
    let links = Builder::new().permissions(Permissions::from_mode(0o700)).tempdir_in("/tmp")?;
    symlink(path::absolute(folder)?, links.path().join(LINK))?;
    Ok(links)
}
