//! Reads the kernel's `tcp_info` of one connection through sock_diag(7), as `ss --info` does.
//!
//! The socket option `TCP_INFO` has the same data, but reading it needs unsafe code.

use std::io::{self, ErrorKind, Read};
use std::net::SocketAddr;
use std::time::Duration;

use nix::libc::{AF_INET, AF_INET6, AF_NETLINK, IPPROTO_TCP, NETLINK_SOCK_DIAG, NLM_F_REQUEST};
use socket2::{Socket, Type};

/// The message type, from `linux/sock_diag.h`, and the attribute type, from `linux/inet_diag.h`.
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const INET_DIAG_INFO: u16 = 2;

/// The sizes of `nlmsghdr`, `inet_diag_req_v2` and `inet_diag_msg`.
const HEADER: usize = 16;
const REQUEST: usize = 56;
const RESPONSE: usize = 72;

/// The offsets of fields in `tcp_info`.
const RETRANSMITS: usize = 2;
const PROBES: usize = 3;
const LAST_ACK_RECV: usize = 56;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct TcpInfo {
    pub(super) since_acknowledgement: Duration,
    /// The number of consecutive retransmissions or window probes without an answer.
    pub(super) unanswered: u8,
}

impl TcpInfo {
    /// Looks up a connection. This does not block, since the kernel answers within the `send`.
    pub(super) fn of(local: SocketAddr, peer: SocketAddr) -> io::Result<Self> {
        let kind = Type::DGRAM.nonblocking();
        let protocol = Some(NETLINK_SOCK_DIAG.into());
        let mut kernel = Socket::new(AF_NETLINK.into(), kind, protocol)?;
        kernel.send(&request(local, peer))?;
        let mut response = [0; 1024];
        let length = kernel.read(&mut response)?;
        let unknown = || io::Error::new(ErrorKind::NotFound, "sock_diag lacks the connection");
        parse(&response[..length]).ok_or_else(unknown)
    }
}

fn request(local: SocketAddr, peer: SocketAddr) -> Vec<u8> {
    let (family, interface) = match peer {
        SocketAddr::V4(_) => (AF_INET, 0),
        SocketAddr::V6(peer) => (AF_INET6, peer.scope_id()),
    };
    let padded = |address| match address {
        SocketAddr::V4(address) => (u128::from(address.ip().to_bits()) << 96).to_be_bytes(),
        SocketAddr::V6(address) => address.ip().octets(),
    };
    let sequence_and_sender = [0; 8];
    let any_state = [0xff; 4];
    let no_cookie = [0xff; 8];
    let fields: [&[u8]; _] = [
        &((HEADER + REQUEST) as u32).to_ne_bytes(),
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &(NLM_F_REQUEST as u16).to_ne_bytes(),
        &sequence_and_sender,
        &[family as u8, IPPROTO_TCP as u8, 1 << (INET_DIAG_INFO - 1), 0],
        &any_state,
        &local.port().to_be_bytes(),
        &peer.port().to_be_bytes(),
        &padded(local),
        &padded(peer),
        &interface.to_ne_bytes(),
        &no_cookie,
    ];
    fields.concat()
}

/// Finds `tcp_info` among the attributes of a response. Each attribute begins with its length and
/// its type, and is padded to a multiple of four bytes.
pub(super) fn parse(response: &[u8]) -> Option<TcpInfo> {
    if u16::from_ne_bytes(field(response, 4)?) != SOCK_DIAG_BY_FAMILY {
        return None;
    }
    let mut attribute = response.get(HEADER + RESPONSE..)?;
    while u16::from_ne_bytes(field(attribute, 2)?) != INET_DIAG_INFO {
        let length = usize::from(u16::from_ne_bytes(field(attribute, 0)?));
        attribute = attribute.get(length.max(4).next_multiple_of(4)..)?;
    }
    let info = &attribute[4..];
    let silence = u32::from_ne_bytes(field(info, LAST_ACK_RECV)?);
    Some(TcpInfo {
        since_acknowledgement: Duration::from_millis(silence.into()),
        unanswered: info[RETRANSMITS].max(info[PROBES]),
    })
}

fn field<const N: usize>(bytes: &[u8], offset: usize) -> Option<[u8; N]> {
    bytes.get(offset..)?.first_chunk().copied()
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;

    use super::*;

    proptest::proptest! {
        #[test]
        fn the_info_is_found_behind_other_attributes_unless_it_is_truncated(
            others in vec(4..40_u16, 0..5),
            silence: u32,
            probes: u8,
        ) {
            let mut response = vec![0; HEADER + RESPONSE];
            response[4..6].copy_from_slice(&SOCK_DIAG_BY_FAMILY.to_ne_bytes());
            for length in others {
                response.extend(length.to_ne_bytes());
                response.extend(vec![9; usize::from(length.next_multiple_of(4)) - 2]);
            }
            response.extend([64, INET_DIAG_INFO].map(u16::to_ne_bytes).concat());
            response.extend([&[1, 0, 0, probes][..], &[7; 52], &silence.to_ne_bytes()].concat());
            let since_acknowledgement = Duration::from_millis(silence.into());
            assert_eq!(parse(&response), Some(TcpInfo { since_acknowledgement, unanswered: probes }));
            assert!((0..response.len()).all(|length| parse(&response[..length]).is_none()));
        }
    }
}
