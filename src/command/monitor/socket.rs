//! Where the local sockets of nodes are: one for each node, in a folder that only its user can open.

use std::env;
use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process;

use anyhow::{Context, Result, bail};
use nix::unistd::geteuid;
use tokio::net::UnixListener;

/// The environment variable that names the folder.
pub(in crate::command) const FOLDER: &str = "RUMORMILL_SOCKETS";

const ENDING: &str = ".sock";

/// The socket of this node. Its file is removed when this is dropped.
pub(in crate::command) struct Socket {
    pub(in crate::command) listener: UnixListener,
    path: PathBuf,
}

impl Socket {
    /// Makes the socket of the node with this address. A socket that an earlier process left behind is replaced.
    pub(in crate::command) fn open(node: SocketAddr) -> Result<Self> {
        let path = folder().join(format!("{node}{ENDING}"));
        Ok(Self { listener: Self::listen(&path)?, path })
    }

    /// Makes the socket again if its file was removed, as old files in `/tmp` are.
    pub(super) fn restore(&mut self) -> Result<()> {
        if !self.path.exists() {
            self.listener = Self::listen(&self.path)?;
        }
        Ok(())
    }

    fn listen(path: &Path) -> Result<UnixListener> {
        let folder = folder();
        DirBuilder::new().recursive(true).mode(0o700).create(&folder).with_context(|| {
            format!("cannot create {}; set {FOLDER} to another folder", folder.display())
        })?;
        check(&folder)?;
        if UnixStream::connect(path).is_ok() {
            bail!("another node answers at {}; set {FOLDER} to another folder", path.display());
        }
        // It has its name only when it listens, so no client takes it for one that was left behind.
        let unnamed = folder.join(format!(".{}", process::id()));
        let _left_behind = fs::remove_file(&unnamed);
        let listener = UnixListener::bind(&unnamed).with_context(|| {
            format!("cannot listen at {}; set {FOLDER} to another folder", unnamed.display())
        })?;
        fs::rename(&unnamed, path)?;
        Ok(listener)
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        // The folder may have been removed.
        let _removed = fs::remove_file(&self.path);
    }
}

/// The nodes of this user that answer, with the paths of their sockets. Sockets that were left behind are removed.
pub(in crate::command) fn nodes() -> Result<Vec<(SocketAddr, PathBuf)>> {
    let folder = folder();
    let entries = match fs::read_dir(&folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.with_context(|| format!("cannot read {}", folder.display()))?,
    };
    check(&folder)?;
    let mut nodes = Vec::new();
    for entry in entries {
        let path = entry?.path();
        let name = path.file_name().and_then(|name| name.to_str());
        let address = name.and_then(|name| name.strip_suffix(ENDING)?.parse().ok());
        let Some(address) = address else { continue };
        match UnixStream::connect(&path).map_err(|error| error.kind()) {
            Ok(_) => nodes.push((address, path)),
            // Another client may have removed it.
            Err(ErrorKind::ConnectionRefused) => drop(fs::remove_file(&path)),
            Err(_) => {}
        }
    }
    nodes.sort_unstable();
    Ok(nodes)
}

fn folder() -> PathBuf {
    let given = env::var_os(FOLDER).map(PathBuf::from);
    let usual =
        || env::var_os("XDG_RUNTIME_DIR").map(|folder| Path::new(&folder).join("rumormill"));
    given.or_else(usual).unwrap_or_else(|| env::temp_dir().join(format!("rumormill-{}", geteuid())))
}

/// Refuses a folder in which another user could put sockets.
fn check(folder: &Path) -> Result<()> {
    let read = || -> io::Result<_> { fs::symlink_metadata(folder) };
    let about = read().with_context(|| format!("cannot read {}", folder.display()))?;
    let me = geteuid();
    if !about.is_dir() || !(about.uid() == me.as_raw() || me.is_root()) {
        bail!("{} is no folder of this user; set {FOLDER} to another one", folder.display());
    }
    if about.mode() & 0o077 != 0 {
        let folder = folder.display();
        bail!("other users can open {folder}; protect it with `chmod 700 {folder}`");
    }
    Ok(())
}
