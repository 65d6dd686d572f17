//! The non-blocking UDP socket.

mod buffers;
#[cfg_attr(not(target_os = "linux"), path = "udp/fragmentation/absent.rs")]
mod fragmentation;

use std::io::{self, IoSliceMut};
use std::mem;
use std::net::{IpAddr, SocketAddr};
use std::sync::Once;

use quinn_udp::{RecvMeta, UdpSocketState};
use rumormill_protocols::driver::{SendFailure, Transmit};
use socket2::{Domain, Protocol, Socket, Type};
use tokio::io::Interest;
use tokio::net::UdpSocket;

use self::fragmentation::Fragmentation;
use super::batch::Batch;
use crate::log::WARNINGS;

/// An upper bound on a datagram, and on a batch that one system call receives, in bytes.
const LARGEST: usize = 1 << 16;

/// A UDP socket that sends and receives in batches, where the system has segmentation offload.
#[derive(Debug)]
pub(crate) struct Udp {
    socket: UdpSocket,
    /// `None` if the system's capabilities are unknown. The socket then uses plain sends and
    /// receives, which handle one datagram each, and cannot choose the source address.
    state: Option<UdpSocketState>,
    fragmentation: Fragmentation,
    address: SocketAddr,
    /// The source address of datagrams, unless the system chooses it.
    source: Option<IpAddr>,
    /// The maximum number of datagrams per send call. It is cached at startup, because `state`
    /// disables batching for all peers after a send error with any one of them.
    max_datagrams: usize,
    /// The bytes of the latest received batch. All its datagrams have the same sender.
    buffer: Vec<u8>,
    batch: RecvMeta,
    /// The offset of the next datagram in `buffer`.
    consumed: usize,
}

impl Udp {
    /// Whether the socket can obey [`Transmit::dont_fragment`] on this system.
    pub(crate) const SUPPORTS_MTU_DISCOVERY: bool = Fragmentation::CAN_BE_FORBIDDEN;

    /// Listens on `address`.
    pub(crate) async fn bind(address: SocketAddr) -> io::Result<Self> {
        let socket = UdpSocket::from_std(bound(unbound(address)?, address)?)?;
        Self::new(socket, capabilities(address)).await
    }

    async fn new(socket: UdpSocket, capabilities: io::Result<UdpSocketState>) -> io::Result<Self> {
        let state = capabilities.inspect_err(warn_of_fallback).ok();
        // A plain receive cannot split a batch, so it must not get one.
        #[cfg(any(target_os = "linux", target_os = "android"))]
        if state.is_some() {
            use nix::sys::socket::{setsockopt, sockopt};
            // Without this option, which Linux has since 5.0, each call receives one datagram.
            let _unsupported = setsockopt(&socket, sockopt::UdpGroSegment, &true);
        }
        // tokio refuses to send until the socket has once been reported as writable.
        socket.writable().await?;
        Ok(Self {
            address: socket.local_addr()?,
            source: None,
            fragmentation: Fragmentation::default(),
            max_datagrams: state.as_ref().map_or(1, UdpSocketState::max_gso_segments),
            buffer: vec![0; LARGEST],
            batch: RecvMeta::default(),
            consumed: 0,
            socket,
            state,
        })
    }

    /// Uses `ip` as the source address of outgoing datagrams. This takes effect only if the socket
    /// is bound to a wildcard address and `ip` is local.
    ///
    /// Peers identify a node by its source address, so it must not vary. By default, the system
    /// picks one for each route.
    pub(crate) fn send_from(&mut self, ip: IpAddr) {
        let ip = ip.to_canonical();
        let is_local = || std::net::UdpSocket::bind((ip, 0)).is_ok();
        self.source = (self.address.ip().is_unspecified() && is_local()).then_some(ip);
    }

    /// Logs a warning if the system limits the buffers too much, once for each process.
    pub(crate) fn warn_of_limits(&self) {
        buffers::warn_of_limits(&self.socket);
    }

    /// The address on which it listens.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Whether the last batch has more datagrams.
    pub(crate) fn has_buffered(&self) -> bool {
        self.consumed < self.batch.len
    }

    /// Waits until a datagram may have arrived.
    pub(crate) async fn readable(&self) {
        if !self.has_buffered() {
            // The next call of `try_receive` returns the error.
            let _ready = self.socket.readable().await;
        }
    }

    /// Returns the next datagram and its source address, or fails with [`io::ErrorKind::WouldBlock`].
    pub(crate) fn try_receive(&mut self) -> io::Result<(SocketAddr, &mut [u8])> {
        self.fill()?;
        let start = self.consumed;
        self.consumed = self.batch.len.min(start + self.batch.stride);
        Ok((self.batch.addr, &mut self.buffer[start..self.consumed]))
    }

    /// Like `try_receive`, but returns all datagrams that have arrived together.
    pub(crate) fn try_receive_batch(&mut self) -> io::Result<Batch<'_>> {
        self.fill()?;
        let start = mem::replace(&mut self.consumed, self.batch.len);
        let contents = &mut self.buffer[start..self.consumed];
        Ok(Batch::new(self.batch.addr, contents, self.batch.stride))
    }

    /// Receives the next batch, unless the last one has more datagrams.
    fn fill(&mut self) -> io::Result<()> {
        if self.has_buffered() {
            return Ok(());
        }
        let Self { socket, state, buffer, .. } = self;
        let mut received = [RecvMeta::default()];
        match state {
            Some(state) => {
                socket.try_io(Interest::READABLE, || {
                    state.recv((&*socket).into(), &mut [IoSliceMut::new(buffer)], &mut received)
                })?;
            }
            None => {
                let [single] = &mut received;
                (single.len, single.addr) = socket.try_recv_from(buffer)?;
                single.stride = single.len;
            }
        }
        [self.batch] = received;
        self.consumed = 0;
        Ok(())
    }

    /// How many datagrams one system call can send.
    pub(crate) fn max_datagrams(&self) -> usize {
        self.max_datagrams
    }

    /// Sends datagrams without waiting for space in the socket's buffer.
    pub(crate) fn try_send(&mut self, transmit: &Transmit<'_>) -> Result<(), SendFailure> {
        if transmit.prefers_new_port
            && self.send_from_new_port(transmit.destination, transmit.contents).is_ok()
        {
            return Ok(());
        }
        self.fragmentation.prepare(&self.socket, transmit).map_err(|error| failure(&error))?;
        self.send_all(transmit.destination, transmit.contents, transmit.segment_size)
    }

    /// Sends one datagram from a temporary socket.
    fn send_from_new_port(&self, to: SocketAddr, datagram: &[u8]) -> io::Result<usize> {
        let mut address = self.address;
        address.set_port(0);
        let socket = bound(unbound(address)?, address)?;
        socket.send_to(datagram, destination(address, to))
    }

    fn send_all(
        &self,
        peer: SocketAddr,
        contents: &[u8],
        segment_size: Option<usize>,
    ) -> Result<(), SendFailure> {
        // A batch fails if the route has no segmentation offload, or if its datagrams need fragmentation.
        if segment_size.is_some() && self.send(peer, contents, segment_size).is_ok() {
            return Ok(());
        }
        contents.chunks(segment_size.unwrap_or(LARGEST)).enumerate().try_for_each(
            |(sent, datagram)| {
                self.send(peer, datagram, None).or_else(|error| {
                    tracing::debug!(target: "rumormill_tokio::udp", %peer, %error, "not sent");
                    // Path MTU discovery expects to lose datagrams that are too long for the route.
                    if self.fragmentation.has_caused(&error) {
                        Ok(())
                    } else {
                        Err(failure(&error).after(sent))
                    }
                })
            },
        )
    }

    fn send(&self, to: SocketAddr, contents: &[u8], segment_size: Option<usize>) -> io::Result<()> {
        let destination = destination(self.address, to);
        let Some(state) = &self.state else {
            return match segment_size {
                Some(_) => Err(io::ErrorKind::Unsupported.into()),
                None => self.socket.try_send_to(contents, destination).map(drop),
            };
        };
        let send = |src_ip| {
            let transmit =
                quinn_udp::Transmit { destination, ecn: None, contents, segment_size, src_ip };
            let socket = &self.socket;
            socket.try_io(Interest::WRITABLE, || state.try_send(socket.into(), &transmit))
        };
        match self.source.filter(|source| source.is_ipv4() == to.is_ipv4()) {
            // On failure, let the system choose the source address. The host may have lost `source`, or
            // have no route from it.
            Some(source) => send(Some(source)).or_else(|_| send(None)),
            None => send(None),
        }
    }
}

pub(super) fn failure(error: &io::Error) -> SendFailure {
    use io::ErrorKind::{HostUnreachable, NetworkUnreachable, WouldBlock};
    match error.kind() {
        WouldBlock => SendFailure::BUFFER_FULL,
        HostUnreachable | NetworkUnreachable => SendFailure::UNREACHABLE,
        _ => SendFailure::OTHER,
    }
}

/// Detects the system's UDP capabilities, using a temporary socket. `quinn-udp` disables IP
/// fragmentation on the socket that it examines, but the real socket needs fragmentation if
/// `max_datagram` exceeds the path MTU.
fn capabilities(mut address: SocketAddr) -> io::Result<UdpSocketState> {
    let probe = unbound(address)?;
    if cfg!(windows) {
        // On Windows, only a bound socket reveals its address family.
        address.set_port(0);
        return UdpSocketState::new((&bound(probe, address)?).into());
    }
    UdpSocketState::new((&probe).into())
}

/// Logs, once for each process, that [`capabilities`] has failed. Wine, for example, refuses a
/// socket option that `quinn-udp` reads.
fn warn_of_fallback(error: &io::Error) {
    static WARNED: Once = Once::new();
    WARNED.call_once(|| {
        tracing::warn!(
            target: WARNINGS,
            "cannot detect the system's UDP capabilities: {error}; the node sends datagrams one by one, and the system \
             chooses their source address, so bind to one address if this host has several"
        );
    });
}

fn unbound(address: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::DGRAM, Some(Protocol::UDP))?;
    buffers::enlarge(&socket);
    Ok(socket)
}

/// Binds the socket to the address.
///
/// A socket on `[::]` also receives IPv4 datagrams. The operating system may have another default
/// (Windows, or Linux with `bindv6only`), so the option is set here.
fn bound(socket: Socket, address: SocketAddr) -> io::Result<std::net::UdpSocket> {
    if address.is_ipv6() && speaks_ipv4(address) {
        socket.set_only_v6(false)?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    Ok(socket.into())
}

/// Whether a socket on this address can exchange datagrams with IPv4 hosts.
pub(crate) fn speaks_ipv4(address: SocketAddr) -> bool {
    let ip = address.ip().to_canonical();
    ip.is_ipv4() || ip.is_unspecified()
}

/// Converts `to` into the form that a socket bound to `own` needs.
///
/// For an IPv6 socket, IPv4 addresses become IPv4-mapped addresses. Link-local addresses get the
/// scope id of `own`, since a [`SocketPeer`](rumormill_contract::SocketPeer) carries none.
pub(crate) fn destination(own: SocketAddr, to: SocketAddr) -> SocketAddr {
    match (own, to) {
        (SocketAddr::V6(_), SocketAddr::V4(to)) => {
            SocketAddr::new(to.ip().to_ipv6_mapped().into(), to.port())
        }
        (SocketAddr::V6(own), SocketAddr::V6(mut to)) if to.ip().is_unicast_link_local() => {
            to.set_scope_id(own.scope_id());
            to.into()
        }
        _ => to,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn address(text: &str) -> SocketAddr {
        text.parse().expect("an address")
    }

    #[test]
    fn an_ipv6_socket_sends_to_ipv4_by_mapped_addresses_and_to_its_link_by_its_interface() {
        let (v4, v6) = (address("192.0.2.1:7"), address("[2001:db8::1]:7"));
        assert_eq!(destination(v6, v4), address("[::ffff:192.0.2.1]:7"));
        assert_eq!(destination(v6, v6), v6);
        assert_eq!(destination(v4, v4), v4);
        assert_eq!(destination(v4, v6), v6);
        let (own, neighbor) = (address("[fe80::1%3]:7"), address("[fe80::2]:7"));
        assert_eq!(destination(own, neighbor), address("[fe80::2%3]:7"));
        assert_eq!(destination(own, v6), v6);
    }

    async fn received(udp: &mut Udp) -> io::Result<(SocketAddr, Vec<u8>)> {
        loop {
            udp.readable().await;
            match udp.try_receive() {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                received => return received.map(|(source, datagram)| (source, datagram.to_vec())),
            }
        }
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn datagrams_that_are_sent_together_arrive_as_they_were() -> io::Result<()> {
        for host in ["127.0.0.1:0", "[::1]:0"] {
            let (sender, mut receiver) =
                (Udp::bind(address(host)).await?, Udp::bind(address(host)).await?);
            let datagrams = [vec![1; 100], vec![2; 100], vec![3; 100], vec![4; 7]];
            assert!(sender.max_datagrams() >= datagrams.len());
            sender.send(receiver.address(), &datagrams.concat(), Some(100))?;
            for datagram in datagrams {
                assert_eq!(received(&mut receiver).await?, (sender.address(), datagram));
            }
        }
        Ok(())
    }

    #[tokio::test]
    async fn a_socket_with_unknown_capabilities_keeps_the_datagrams_of_a_batch_apart()
    -> io::Result<()> {
        let datagrams = [vec![1; 100], vec![2; 100], vec![3; 7]];
        for host in ["127.0.0.1:0", "[::1]:0"] {
            let refusal = Err(io::ErrorKind::Unsupported.into());
            let mut plain = Udp::new(UdpSocket::bind(host).await?, refusal).await?;
            let mut usual = Udp::bind(address(host)).await?;
            assert_eq!(plain.max_datagrams(), 1);
            assert_eq!(plain.send_all(usual.address(), &datagrams.concat(), Some(100)), Ok(()));
            for batch in datagrams.chunks(usual.max_datagrams()) {
                assert_eq!(usual.send_all(plain.address(), &batch.concat(), Some(100)), Ok(()));
            }
            for datagram in &datagrams {
                assert_eq!(received(&mut usual).await?, (plain.address(), datagram.clone()));
                assert_eq!(received(&mut plain).await?, (usual.address(), datagram.clone()));
            }
        }
        Ok(())
    }

    /// Linux takes at most 128 datagrams in a batch.
    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_batch_that_the_system_refuses_is_sent_one_by_one() -> io::Result<()> {
        let mut udp = Udp::bind(address("127.0.0.1:0")).await?;
        let batch: Vec<u8> = (0..150).collect();
        assert!(udp.send(udp.address(), &batch, Some(1)).is_err());
        assert_eq!(udp.send_all(udp.address(), &batch, Some(1)), Ok(()));
        for byte in batch {
            assert_eq!(received(&mut udp).await?.1, [byte]);
        }
        Ok(())
    }

    /// With the headers of IPv6, the largest datagram exceeds even the MTU of the loopback interface.
    #[tokio::test]
    async fn a_datagram_above_the_mtu_is_fragmented() -> io::Result<()> {
        let mut udp = Udp::bind(address("[::1]:0")).await?;
        let datagram = vec![7; rumormill_protocols::driver::MAX_DATAGRAM];
        udp.send(udp.address(), &datagram, None)?;
        assert_eq!(received(&mut udp).await?.1, datagram);
        Ok(())
    }

    #[tokio::test]
    async fn a_datagram_can_leave_from_a_new_port() -> io::Result<()> {
        let mut udp = Udp::bind(address("127.0.0.1:0")).await?;
        udp.send_from_new_port(udp.address(), b"word")?;
        let (source, datagram) = received(&mut udp).await?;
        assert_ne!(source.port(), udp.address().port());
        assert_eq!(datagram, b"word");
        Ok(())
    }

    /// The socket starts as on a host with `bindv6only`.
    #[test]
    fn a_socket_on_all_addresses_receives_ipv4_whatever_the_default_is() -> io::Result<()> {
        let socket = Socket::new(Domain::IPV6, Type::DGRAM, Some(Protocol::UDP))?;
        socket.set_only_v6(true)?;
        let receiver = bound(socket, address("[::]:0"))?;
        receiver.set_nonblocking(false)?;
        receiver.set_read_timeout(Some(Duration::from_secs(60)))?;
        let sender = std::net::UdpSocket::bind("127.0.0.1:0")?;
        sender.send_to(b"word", ("127.0.0.1", receiver.local_addr()?.port()))?;
        let mut word = [0; 4];
        let (length, source) = receiver.recv_from(&mut word)?;
        assert_eq!(
            (length, &word, source.ip().to_canonical()),
            (4, b"word", sender.local_addr()?.ip())
        );
        Ok(())
    }
}
