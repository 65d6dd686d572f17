//! The bytes on a connection: in each direction a [`Preface`], and then datagrams, each behind its length.
//!
//! An empty datagram is a heartbeat. Numbers are big-endian.

use std::iter;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::ops::Range;

/// Begins a preface. The last byte is the version.
pub(super) const MAGIC: [u8; 3] = *b"rt\x01";

/// The bytes of a datagram's length.
pub(super) const HEADER: usize = 2;

/// Who is at one end of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Preface {
    /// It has dialled, and claims to listen at this address.
    Member(SocketAddr),
    /// It has dialled, and is answered on this connection.
    Client,
    /// It has accepted.
    Listener,
}

impl Preface {
    /// After the magic: the role (1), an IPv6 or IPv4-mapped address (16), and a port (2).
    pub(super) const LENGTH: usize = 19;

    /// With the magic.
    pub(super) fn encode(self) -> Vec<u8> {
        let (role, ip, port) = match self {
            Self::Member(SocketAddr::V4(it)) => (0, it.ip().to_ipv6_mapped(), it.port()),
            Self::Member(SocketAddr::V6(it)) => (0, *it.ip(), it.port()),
            Self::Client => (1, Ipv6Addr::UNSPECIFIED, 0),
            Self::Listener => (2, Ipv6Addr::UNSPECIFIED, 0),
        };
        [&MAGIC[..], &[role], &ip.octets(), &port.to_be_bytes()].concat()
    }

    pub(super) fn decode([role, ip @ .., high, low]: [u8; Self::LENGTH]) -> Option<Self> {
        let address = (IpAddr::from(ip).to_canonical(), u16::from_be_bytes([high, low]));
        [Self::Member(address.into()), Self::Client, Self::Listener].get(usize::from(role)).copied()
    }
}

pub(super) fn append(bytes: &mut Vec<u8>, datagram: &[u8]) {
    let length = u16::try_from(datagram.len()).expect("a node's datagrams are shorter than 64 KiB");
    bytes.extend_from_slice(&length.to_be_bytes());
    bytes.extend_from_slice(datagram);
}

/// The positions of the whole datagrams from the offset `at` on.
pub(super) fn datagrams(bytes: &[u8], mut at: usize) -> impl Iterator<Item = Range<usize>> {
    iter::from_fn(move || {
        let start = at + HEADER;
        at = start + usize::from(u16::from_be_bytes(*bytes.get(at..)?.first_chunk()?));
        (at <= bytes.len()).then_some(start..at)
    })
}
