//! Finds and copies the stored files, and runs the command in a test's folder.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use rumormill::agent::serve_control_socket_in;
use rumormill::cluster::{Cluster, MemoryNetwork};
use tokio::runtime::Runtime;

use crate::pki::Pki;
use crate::process::{LIMIT, Running, command, folder};

pub(crate) type Result<T = (), E = Box<dyn std::error::Error>> = std::result::Result<T, E>;

/// The path of a stored file or folder, such as `0.1.7/node.trace`.
pub(crate) fn data(path: &str) -> String {
    format!("{}/tests/released/data/{path}", env!("CARGO_MANIFEST_DIR"))
}

/// A folder for the test, with copies of the files in a stored folder. Only their owner can read
/// the copies, as secrets require.
pub(crate) fn copy_of(stored: &str, test: &str) -> Result<PathBuf> {
    let folder = folder(&format!("released-{test}"));
    for entry in fs::read_dir(data(stored))? {
        let entry = entry?;
        if entry.file_type()?.is_file() {
            let copy = folder.join(entry.file_name());
            fs::copy(entry.path(), &copy)?;
            fs::set_permissions(copy, Permissions::from_mode(0o600))?;
        }
    }
    Ok(folder)
}

/// Creates the certificates `a.crt` and `ca.crt` in the folder. Stored certificates would expire.
pub(crate) fn certify(folder: &Path) -> Pki {
    let pki = Pki(folder.into());
    pki.root("ca").issue("a", "ca").publish(&["ca"]);
    pki
}

/// Starts the command in the folder, which also holds the control sockets.
pub(crate) fn start(folder: &Path, line: &str) -> Running {
    let mut command = command(&Vec::from_iter(line.split(' ')));
    command.current_dir(folder).env("RUMORMILL_SOCKETS", folder.join("sockets"));
    command.env_remove("RUMORMILL_HTTP_TOKEN");
    Running::of(command)
}

/// Starts the node `web-1` with the folder as its data directory, and serves its control socket.
/// Its network is in memory, since it contacts the members that it remembers.
pub(crate) fn node(runtime: &Runtime, folder: &Path) -> Result<Cluster> {
    runtime.block_on(async {
        let node = Cluster::builder().label("released").name("web-1");
        let node = node.network(&MemoryNetwork::new(1)).data_dir(folder).start().await?;
        serve_control_socket_in(&node, folder.join("sockets"))?;
        Ok(node)
    })
}

#[track_caller]
pub(crate) fn until(holds: impl Fn() -> bool) {
    let since = Instant::now();
    while !holds() {
        assert!(since.elapsed() < LIMIT, "it does not happen");
        thread::sleep(Duration::from_millis(10));
    }
}
