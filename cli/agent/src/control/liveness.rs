//! Tells the socket of a running node from one that a killed node has left behind.
//!
//! Connecting is not enough. A suspended node accepts no connections, so its queue fills up. macOS
//! then refuses connections just as if nothing listened. A node therefore also locks a file beside
//! its socket. The system releases that lock when the process ends.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use socket2::{Domain, SockAddr, Socket, Type};
use tempfile::NamedTempFile;

use super::short_path::ShortPath;

#[derive(PartialEq, Debug)]
pub(super) enum Liveness {
    /// The node exists, although it may be suspended.
    Live,
    /// Nothing listens on the socket.
    Stale,
    /// The socket is gone, or belongs to another user.
    Inaccessible,
}

/// Examines a socket, without waiting for its node.
pub(super) fn probe(socket: &Path) -> io::Result<Liveness> {
    if socket.exists() && is_locked(socket) {
        return Ok(Liveness::Live);
    }
    // The lock file of a running node may have been removed, as happens to old files in `/tmp`.
    // On Linux, a blocking call would wait for a full queue.
    let client = Socket::new(Domain::UNIX, Type::STREAM, None)?;
    client.set_nonblocking(true)?;
    let short = ShortPath::to(socket)?;
    Ok(match client.connect(&SockAddr::unix(short.path())?).map_err(|error| error.kind()) {
        Ok(()) | Err(ErrorKind::WouldBlock) => Liveness::Live,
        Err(ErrorKind::ConnectionRefused) => Liveness::Stale,
        Err(_) => Liveness::Inaccessible,
    })
}

/// Marks a socket as live, for as long as the returned file is open.
pub(super) fn lock(socket: &Path) -> io::Result<File> {
    // A new file is locked before it gets its name, since a client may be probing the old one.
    let file = NamedTempFile::new_in(socket.parent().unwrap_or(socket))?;
    file.as_file().try_lock()?;
    Ok(file.persist(lock_path(socket))?)
}

/// Removes a socket and its lock file. Errors are ignored, since another process may have removed
/// them first.
pub(super) fn remove(socket: &Path) {
    let _removed = fs::remove_file(socket);
    let _removed = fs::remove_file(lock_path(socket));
}

pub(super) fn lock_path(socket: &Path) -> PathBuf {
    socket.with_extension("lock")
}

fn is_locked(socket: &Path) -> bool {
    File::open(lock_path(socket))
        .is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bind(path: &Path) -> io::Result<Socket> {
        let socket = Socket::new(Domain::UNIX, Type::STREAM, None)?;
        socket.bind(&SockAddr::unix(ShortPath::to(path)?.path())?)?;
        Ok(socket)
    }

    #[test]
    fn a_socket_that_refuses_connections_is_live_while_it_is_locked() -> io::Result<()> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().join("node.sock");
        let lock = lock(&path)?;
        assert_eq!(probe(&path)?, Liveness::Inaccessible);
        let _not_listening = bind(&path)?;
        assert_eq!(probe(&path)?, Liveness::Live);
        lock.unlock()?;
        assert_eq!(probe(&path)?, Liveness::Stale);
        remove(&path);
        assert_eq!(fs::read_dir(&folder)?.count(), 0);
        Ok(())
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_full_queue_does_not_block_the_probe_of_a_socket_without_a_lock() -> io::Result<()> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().join("node.sock");
        let listener = bind(&path)?;
        listener.listen(1)?;
        for _ in 0..10 {
            assert_eq!(probe(&path)?, Liveness::Live);
        }
        listener.set_nonblocking(true)?;
        let queued = std::iter::from_fn(|| listener.accept().ok()).count();
        assert!(queued < 10, "the queue was never full");
        Ok(())
    }
}
