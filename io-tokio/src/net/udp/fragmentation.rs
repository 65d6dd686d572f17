//! Switches IP fragmentation off for the large datagrams of path MTU discovery, and on again for all
//! others. Linux has no such flag for a single IPv4 datagram, so the socket's option is changed.

use std::io;

use rumormill_protocols::driver::Transmit;
use rustix::io::Errno;
use rustix::net::sockopt::{self, Ipv4PathMtuDiscovery, Ipv6PathMtuDiscovery};
use tokio::net::UdpSocket;

/// A datagram of at most this many bytes needs no fragmentation in practice (RFC 791), so the option
/// is left as it is. Acknowledgements between large datagrams thus cost no system calls.
const SHORT: usize = 508;

#[derive(Debug, Default)]
pub(super) struct Fragmentation {
    /// The options to restore. `None` while fragmentation is allowed.
    original: Option<Options>,
}

/// An IPv6 socket has both options, since it also sends to IPv4-mapped addresses.
#[derive(Clone, Copy, Debug)]
struct Options(Ipv4PathMtuDiscovery, Option<Ipv6PathMtuDiscovery>);

impl Fragmentation {
    pub(super) const CAN_BE_FORBIDDEN: bool = true;

    /// Sets the socket's options as `transmit` needs them.
    pub(super) fn prepare(
        &mut self,
        socket: &UdpSocket,
        transmit: &Transmit<'_>,
    ) -> io::Result<()> {
        match (transmit.dont_fragment, self.original) {
            (true, None) => {
                let original = Options::of(socket)?;
                Options(Ipv4PathMtuDiscovery::DO, original.1.and(Some(Ipv6PathMtuDiscovery::DO)))
                    .set(socket)?;
                self.original = Some(original);
            }
            (false, Some(original)) if transmit.contents.len() > SHORT => {
                original.set(socket)?;
                self.original = None;
            }
            _ => {}
        }
        Ok(())
    }

    /// Whether a datagram was refused because it would have needed fragmentation.
    pub(super) fn has_caused(&self, error: &io::Error) -> bool {
        self.original.is_some() && Errno::from_io_error(error) == Some(Errno::MSGSIZE)
    }
}

impl Options {
    fn of(socket: &UdpSocket) -> io::Result<Self> {
        let v6 = socket.local_addr()?.is_ipv6().then(|| sockopt::ipv6_mtu_discover(socket));
        Ok(Self(sockopt::ip_mtu_discover(socket)?, v6.transpose()?))
    }

    fn set(self, socket: &UdpSocket) -> io::Result<()> {
        sockopt::set_ip_mtu_discover(socket, self.0)?;
        Ok(self.1.map_or(Ok(()), |it| sockopt::set_ipv6_mtu_discover(socket, it))?)
    }
}
