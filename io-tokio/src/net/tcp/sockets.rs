//! The options of TCP sockets.

#[cfg(any(target_os = "linux", target_os = "android"))]
mod short_queue;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use socket2::SockRef;
use tokio::io::join;
use tokio::net::{TcpSocket, TcpStream};

use super::Context;
use super::reader::{Observed, Progress, ReadAhead};
use super::security::Stream;
use crate::net::udp::{destination, speaks_ipv4};

/// The size of a connection's TCP segments.
#[derive(Clone, Copy)]
pub(super) enum Segments {
    /// As large as the operating system chooses.
    Full,
    /// At most 1,200 bytes, which fit any IPv6 path. Only Unix can set this limit.
    Small,
}

pub(super) fn bind(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = unbound(address)?;
    socket.bind(address)?;
    Ok(socket)
}

/// Connects from the IP address to which the node is bound.
pub(super) async fn connect(
    mut bound: SocketAddr,
    to: SocketAddr,
    segments: Segments,
) -> io::Result<TcpStream> {
    let socket = unbound(bound)?;
    // With this option, connections to different peers can share a port.
    #[cfg(target_os = "linux")]
    let _unsupported = nix::sys::socket::setsockopt(
        &socket,
        nix::sys::socket::sockopt::IpBindAddressNoPort,
        &true,
    );
    bound.set_port(0);
    socket.bind(bound)?;
    // Linux announces the limit in its SYN, so that it holds in both directions. macOS accepts the
    // limit only on a connected socket.
    limit_segments(&SockRef::from(&socket), segments);
    let stream = socket.connect(destination(bound, to)).await?;
    limit_segments(&SockRef::from(&stream), segments);
    Ok(stream)
}

/// Turns a connected socket into the stream that carries the datagrams, or the TLS records.
pub(super) fn prepare(
    context: &Context,
    stream: TcpStream,
    progress: &Arc<Progress>,
) -> io::Result<Box<dyn Stream>> {
    stream.set_nodelay(true)?;
    let (reader, writer) = stream.into_split();
    let reader = Observed::new(reader, progress);
    #[cfg(any(target_os = "linux", target_os = "android"))]
    let writer = short_queue::ShortQueue::new(writer);
    Ok(match context.security.is_encrypted() {
        true => Box::new(join(ReadAhead::new(reader, &context.pool), writer)),
        false => Box::new(join(reader, writer)),
    })
}

#[cfg(unix)]
fn limit_segments(socket: &SockRef<'_>, segments: Segments) {
    if let Segments::Small = segments {
        let _unsupported = socket.set_tcp_mss(1200);
    }
}

#[cfg(not(unix))]
fn limit_segments(_: &SockRef<'_>, _: Segments) {}

fn unbound(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    if address.is_ipv6() && speaks_ipv4(address) {
        SockRef::from(&socket).set_only_v6(false)?;
    }
    // `SO_REUSEADDR` lets a restarted node bind its port while old connections are in `TIME_WAIT`.
    // Windows does not need it, and there it would let two listeners share the port.
    socket.set_reuseaddr(!cfg!(windows))?;
    Ok(socket)
}
