//! An envelope is a prefix that carries the sender's advertised address. It is used when NAT
//! changes the source address of a datagram.
//!
//! An envelope consists of the magic `"rv"`, a flags byte and an [address](write_address), and is
//! followed by the original datagram.
//!
//! Like a source address, an envelope is not authenticated. The handshake validates the address in
//! it, and the session authenticates the enclosed datagram.

use alloc::vec::Vec;
use core::net::{IpAddr, SocketAddr};

use arrayvec::ArrayVec;
use rumormill_contract::SocketPeer;
use rumormill_contract::wire::Malformed;

const MAGIC: [u8; 2] = *b"rv";

/// The flag bit for `Envelope::is_mutual`. All other bits are ignored.
const MUTUAL: u8 = 1;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::driver) struct Envelope {
    /// The address that the sender advertises. A client has none.
    pub(super) sender: Option<SocketAddr>,
    /// Asks for envelopes in the other direction, too.
    pub(super) is_mutual: bool,
}

/// How a datagram has arrived.
#[derive(Clone, Copy, Debug)]
pub(in crate::driver) struct Arrival {
    pub(in crate::driver) source: SocketPeer,
    pub(super) envelope: Option<Envelope>,
}

impl Envelope {
    pub(super) fn len(self) -> usize {
        MAGIC.len() + 1 + write_address(self.sender).len()
    }

    /// Writes an IPv4 sender as an IPv4-mapped address. A reply's envelope may be no longer than the
    /// request's, so this lets the reply name an IPv6 address.
    pub(super) fn padded(mut self) -> Self {
        if let Some(SocketAddr::V4(sender)) = self.sender {
            self.sender = Some((sender.ip().to_ipv6_mapped(), sender.port()).into());
        }
        self
    }

    pub(in crate::driver) fn write(self, out: &mut Vec<u8>) {
        out.extend(MAGIC.into_iter().chain([if self.is_mutual { MUTUAL } else { 0 }]));
        out.extend(write_address(self.sender));
    }
}

impl Arrival {
    pub(super) fn direct(source: SocketAddr) -> Self {
        Self { source: SocketPeer::contact(source), envelope: None }
    }

    /// Parses the envelope at the start of a datagram. Also returns the envelope's length, which is
    /// 0 if there is no envelope.
    pub(in crate::driver) fn read(
        source: SocketAddr,
        datagram: &[u8],
    ) -> Result<(Self, usize), Malformed> {
        let Some(rest) = datagram.strip_prefix(&MAGIC) else {
            return Ok((Self::direct(source), 0));
        };
        let (flags, rest) = rest.split_first().ok_or(Malformed::Garbled)?;
        let (sender, rest) = read_address(rest).ok_or(Malformed::Garbled)?;
        let envelope = Some(Envelope { sender, is_mutual: flags & MUTUAL != 0 });
        Ok((Self { envelope, ..Self::direct(source) }, datagram.len() - rest.len()))
    }

    /// The address that identifies the sender.
    pub(in crate::driver) fn sender(&self) -> SocketPeer {
        self.envelope.and_then(|it| it.sender).map_or(self.source, SocketPeer::contact)
    }

    /// Whether this datagram shows that the two nodes need envelopes.
    pub(super) fn is_translated(&self) -> bool {
        self.envelope.is_some_and(|it| it.is_mutual || self.sender() != self.source)
    }
}

/// Encodes an address as the length of the IP address (4 or 16), its bytes and the port. `None` is
/// a single zero.
pub(super) fn write_address(address: Option<SocketAddr>) -> ArrayVec<u8, 19> {
    let mut bytes = ArrayVec::from_iter([0]);
    if let Some(address) = address {
        match address.ip() {
            IpAddr::V4(ip) => bytes.extend(ip.octets()),
            IpAddr::V6(ip) => bytes.extend(ip.octets()),
        }
        bytes[0] = bytes.len() as u8 - 1;
        bytes.extend(address.port().to_be_bytes());
    }
    bytes
}

/// Decodes an address, and returns it with the remaining bytes.
pub(super) fn read_address(bytes: &[u8]) -> Option<(Option<SocketAddr>, &[u8])> {
    let (ip, rest) = match bytes.split_first()? {
        (0, rest) => return Some((None, rest)),
        (4, rest) => rest.split_first_chunk::<4>().map(|(ip, rest)| (IpAddr::from(*ip), rest))?,
        (16, rest) => rest.split_first_chunk::<16>().map(|(ip, rest)| (IpAddr::from(*ip), rest))?,
        _ => return None,
    };
    let (port, rest) = rest.split_first_chunk()?;
    Some((Some(SocketAddr::new(ip, u16::from_be_bytes(*port))), rest))
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn an_envelope_is_refused_or_reads_back(
            flags in 0..2_u8,
            length in prop::sample::select([0, 4, 5, 16].as_slice()),
            rest in vec(any::<u8>(), 0..30),
        ) {
            let datagram = [&MAGIC[..], &[flags, length], &rest].concat();
            let is_valid = length == 0 || length != 5 && rest.len() >= usize::from(length) + 2;
            let read = Arrival::read(([192, 0, 2, 1], 1).into(), &datagram).ok();
            prop_assert_eq!(read.is_some(), is_valid);
            if let Some((arrival, start)) = read {
                let mut again = Vec::new();
                arrival.envelope.expect("it has the magic").write(&mut again);
                prop_assert_eq!(again, &datagram[..start]);
            }
        }
    }
}
