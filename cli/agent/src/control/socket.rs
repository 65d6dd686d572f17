//! The location of control sockets: one per node, in a directory that only its user can open.

use std::env;
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::process;
use std::sync::atomic::{AtomicU32, Ordering};

use nix::unistd::geteuid;
use tokio::net::UnixListener;

use super::liveness::{self, Liveness};
use super::short_path::ShortPath;

/// The environment variable that names the directory of the sockets.
const FOLDER: &str = "RUMORMILL_SOCKETS";

const ENDING: &str = ".sock";

/// Why a control socket cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SocketError {
    /// An I/O error on this directory or socket.
    #[error("cannot use {}; set {FOLDER} to another directory", .0.display())]
    Io(PathBuf, #[source] io::Error),
    /// A node already serves this socket.
    #[error("another node listens on {}; set {FOLDER} to another directory", .0.display())]
    InUse(PathBuf),
    /// The path is not a directory, or belongs to another user.
    #[error("{} is not a directory owned by this user; set {FOLDER} to another one", .0.display())]
    NotOwned(PathBuf),
    /// Other users have access to this directory.
    #[error("other users can open {folder}; protect it with `chmod 700 {folder}`", folder = .0.display())]
    Exposed(PathBuf),
    /// The caller is outside a tokio runtime.
    #[error(
        "the control socket needs a tokio runtime; serve it from a task, or after `Runtime::enter`"
    )]
    NoRuntime,
}

type Result<T> = std::result::Result<T, SocketError>;

fn at(path: &Path) -> impl Fn(io::Error) -> SocketError {
    |error| SocketError::Io(path.into(), error)
}

/// The socket of this node. Its files are removed when this is dropped.
pub(super) struct Socket {
    pub(super) listener: UnixListener,
    pub(super) path: PathBuf,
    /// `None` if the file system has no locks. Clients then probe the socket by connecting.
    lock: Option<File>,
}

impl Socket {
    /// Creates the socket of the node with this address, replacing a stale one.
    pub(super) fn open(folder: &Path, node: SocketAddr) -> Result<Self> {
        let path = folder.join(format!("{node}{ENDING}"));
        let listener = Self::listen(&path)?;
        Ok(Self { listener, lock: liveness::lock(&path).ok(), path })
    }

    /// Recreates the socket or its lock file if it was removed, as happens to old files in `/tmp`.
    pub(super) fn restore(&mut self) -> Result<()> {
        if !self.path.exists() {
            self.listener = Self::listen(&self.path)?;
        }
        if self.lock.is_some() && !liveness::lock_path(&self.path).exists() {
            self.lock = Some(liveness::lock(&self.path).map_err(at(&self.path))?);
        }
        Ok(())
    }

    fn listen(path: &Path) -> Result<UnixListener> {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let folder = path.parent().unwrap_or(path);
        DirBuilder::new().recursive(true).mode(0o700).create(folder).map_err(at(folder))?;
        check(folder)?;
        if liveness::probe(path).map_err(at(path))? == Liveness::Live {
            return Err(SocketError::InUse(path.into()));
        }
        // The socket gets its final name only once it listens, so that no client removes it as stale.
        let count = COUNT.fetch_add(1, Ordering::Relaxed);
        let unnamed = folder.join(format!(".{}.{count}", process::id()));
        let _left_behind = fs::remove_file(&unnamed);
        let short = ShortPath::to(&unnamed).map_err(at(&unnamed))?;
        let listener = UnixListener::bind(short.path()).map_err(at(&unnamed))?;
        fs::rename(&unnamed, path).map_err(at(path))?;
        Ok(listener)
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        liveness::remove(&self.path);
    }
}

/// The running nodes of this user, with the paths of their sockets. Removes stale sockets.
pub fn local_nodes() -> Result<Vec<(SocketAddr, PathBuf)>> {
    let folder = folder();
    let entries = match fs::read_dir(&folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(at(&folder))?,
    };
    check(&folder)?;
    let mut nodes = Vec::new();
    for entry in entries {
        let path = entry.map_err(at(&folder))?.path();
        let name = path.file_name().and_then(|name| name.to_str());
        let address = name.and_then(|name| name.strip_suffix(ENDING)?.parse().ok());
        let Some(address) = address else { continue };
        match liveness::probe(&path).map_err(at(&path))? {
            Liveness::Live => nodes.push((address, path)),
            Liveness::Stale => liveness::remove(&path),
            Liveness::Inaccessible => {}
        }
    }
    nodes.sort_unstable();
    Ok(nodes)
}

/// Connects to the socket of one of the [`local_nodes`], however long its path is.
///
/// # Errors
/// If the node does not accept the connection.
pub async fn connect_control_socket(path: &Path) -> io::Result<tokio::net::UnixStream> {
    tokio::net::UnixStream::connect(ShortPath::to(path)?.path()).await
}

pub(super) fn folder() -> PathBuf {
    let given = env::var_os(FOLDER).map(PathBuf::from);
    let usual =
        || env::var_os("XDG_RUNTIME_DIR").map(|folder| Path::new(&folder).join("rumormill"));
    given.or_else(usual).unwrap_or_else(|| env::temp_dir().join(format!("rumormill-{}", geteuid())))
}

/// Rejects a directory in which another user could create sockets.
fn check(folder: &Path) -> Result<()> {
    let about = fs::symlink_metadata(folder).map_err(at(folder))?;
    let me = geteuid();
    if !about.is_dir() || !(about.uid() == me.as_raw() || me.is_root()) {
        return Err(SocketError::NotOwned(folder.into()));
    }
    if about.mode() & 0o077 != 0 {
        return Err(SocketError::Exposed(folder.into()));
    }
    Ok(())
}
