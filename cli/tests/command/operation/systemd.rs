//! The notification that the systemd unit relies on.

use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

use super::Nodes;
use crate::process::{LIMIT, Running};

fn start(nodes: &Nodes, socket: &str) -> Running {
    let mut run = nodes.command(&["run"]);
    run.env("NOTIFY_SOCKET", socket);
    Running::of(run)
}

#[test]
fn the_first_request_after_the_notification_succeeds() -> std::io::Result<()> {
    let (nodes, folder) = (Nodes::of("notified"), tempfile::tempdir()?);
    let path = folder.path().join("notify").display().to_string();
    for (address, variable) in [
        (SocketAddr::from_pathname(&path)?, path.clone()),
        (SocketAddr::from_abstract_name(&path)?, format!("@{path}")),
    ] {
        let systemd = UnixDatagram::bind_addr(&address)?;
        systemd.set_read_timeout(Some(LIMIT))?;
        let (node, mut message) = (start(&nodes, &variable), [0; 64]);
        let length = systemd.recv(&mut message)?;
        assert_eq!(&message[..length], b"READY=1\n");
        let members = nodes.ask(&["members"], "");
        assert_eq!(members.code, Some(0), "{members:?}");
        node.end("TERM");
    }
    Ok(())
}

#[test]
fn a_node_that_cannot_notify_warns_and_keeps_running() {
    let nodes = Nodes::of("unnotified");
    let mut node = start(&nodes, &nodes.sockets.join("missing").display().to_string());
    node.wait_for_stderr("cannot notify systemd");
    assert_eq!(nodes.ask(&["members"], "").code, Some(0));
}
