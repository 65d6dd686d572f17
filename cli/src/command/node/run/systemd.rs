//! Notifies systemd that the agent has started, by the protocol of `sd_notify(3)`.
//!
//! The crate `sd-notify` is not used, because it lacks abstract socket addresses.

use std::ffi::OsStr;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;
use std::{env, io};

use crate::command::support::output::log_warn;

/// The variable in which systemd passes its socket to a unit with `Type=notify`.
const SOCKET: &str = "NOTIFY_SOCKET";

/// How long to wait if the queue of that socket is full, as it can be during a boot.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Reports that the agent's sockets listen, so that systemd starts the units that depend on it.
///
/// The agent does not wait until it has joined, because a host must finish booting even while the
/// rest of its cluster is down.
pub(super) fn notify_ready() {
    let Some(socket) = env::var_os(SOCKET).filter(|socket| !socket.is_empty()) else { return };
    if let Err(error) = send(&socket, b"READY=1\n") {
        log_warn(format_args!(
            "cannot notify systemd at {}: {error}; make that socket accessible, or unset {SOCKET}",
            socket.display()
        ));
    }
}

fn send(socket: &OsStr, message: &[u8]) -> io::Result<()> {
    let address = match socket.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(socket)?,
    };
    let sender = UnixDatagram::unbound()?;
    sender.set_write_timeout(Some(TIMEOUT))?;
    sender.send_to_addr(message, &address).map(drop)
}
