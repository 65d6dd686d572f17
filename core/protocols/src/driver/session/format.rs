//! The formats of handshake datagrams and encrypted frames.
//!
//! Each datagram begins with the magic `"rs"`, the version of the frame format, and its kind.
//! The kinds are:
//! - `Sealed` carries an encrypted frame.
//! - `Hello`, `Challenge` and `Answer` form the handshake.
//! - `Initiation` and `Response` form the Noise key exchange.
//! - `Reject` and `Hint` refuse a `Hello`.
//! - `Unknown` refuses a frame because the receiver has no session for it.
//!
//! All numbers are big-endian, and the sizes below are in bytes. A *token* is a single-use value
//! that a node contributes to the handshake. Token a is the initiator's, and token b is the
//! responder's. In a Noise key exchange, token b is called the *cookie*.
//!
//! | kind | what follows |
//! |---|---|
//! | Sealed | session id (4), packet number (8), encrypted frame, tag (16) |
//! | Hello, Reject | key id (4), token a (16), [`Extensions`] (16), MAC (32) |
//! | Challenge, Answer | key id (4), tokens a and b (32), MAC (32) |
//! | Unknown | session id (4) and packet number (8) of the refused datagram, if it was encrypted |
//! | Hint | token a (16), reason (1), and the Hello's source address if it differs from the advertised one |
//! | Initiation | key id (4), cookie (16), Noise message (48) |
//! | Response | session id (4), Noise message (48), MAC (16) |

use arrayvec::ArrayVec;
use rumormill_contract::wire::{self, Malformed, VERSION};

use super::crypto::{self, Extensions, Message, Nonce, SessionId};
use super::exchange;
use crate::keys::KeyId;

const MAGIC: [u8; 2] = *b"rs";

/// The length of the magic, the version and the kind.
pub(super) const PREFIX: usize = 4;

/// The length of the header of an encrypted datagram.
pub(super) const HEADER: usize = 16;

/// The length of the tag that authenticates an encrypted datagram.
pub(super) const TAG: usize = 16;

/// A handshake datagram. Its capacity covers the prefix, a key id (4), two tokens (16 each) and a
/// MAC (32). A reply is never longer than the datagram that it answers.
pub type HandshakeDatagram = ArrayVec<u8, { PREFIX + 4 + 2 * 16 + 32 }>;

pub(super) type Token = [u8; 16];

pub(super) type Packet = crypto::Packet<Token, [u8; 32]>;

/// An ephemeral public key, and the tag of an empty payload.
pub(super) type NoiseMessage = [u8; 32 + TAG];

pub(super) type Initiation = exchange::Initiation<Token, NoiseMessage>;

pub(super) type Response = exchange::Response<(NoiseMessage, [u8; 16])>;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    Sealed,
    Hello,
    Challenge,
    Answer,
    Unknown,
    Reject,
    Hint,
    Initiation,
    Response,
    /// A frame that is not encrypted.
    Plain,
}

impl Kind {
    const ALL: [Self; 9] = [
        Self::Sealed,
        Self::Hello,
        Self::Challenge,
        Self::Answer,
        Self::Unknown,
        Self::Reject,
        Self::Hint,
        Self::Initiation,
        Self::Response,
    ];

    pub(super) fn of(datagram: &[u8]) -> Result<Self, Malformed> {
        let is_plain = datagram.starts_with(&wire::MAGIC);
        if !is_plain && !datagram.starts_with(&MAGIC) {
            return Err(Malformed::Foreign);
        }
        let &[version, kind, ..] = &datagram[MAGIC.len()..] else {
            return Err(Malformed::Garbled);
        };
        if version != VERSION {
            return Err(Malformed::Version { version });
        }
        if is_plain {
            return Ok(Self::Plain);
        }
        Self::ALL.get(usize::from(kind)).copied().ok_or(Malformed::UnknownKind { tag: kind })
    }

    fn prefix(self) -> [u8; PREFIX] {
        [MAGIC[0], MAGIC[1], VERSION, self as u8]
    }
}

pub(super) fn encode_header(id: SessionId, number: u64) -> [u8; HEADER] {
    let mut header = [0; HEADER];
    header[..PREFIX].copy_from_slice(&Kind::Sealed.prefix());
    header[PREFIX..8].copy_from_slice(&id);
    header[8..].copy_from_slice(&number.to_be_bytes());
    header
}

pub(super) fn decode_header(header: &[u8; HEADER]) -> (SessionId, u64) {
    let [_, _, _, _, a, b, c, d, number @ ..] = *header;
    ([a, b, c, d], u64::from_be_bytes(number))
}

pub(super) fn nonce(Nonce { side, number }: Nonce) -> [u8; 12] {
    let mut nonce = [0; 12];
    nonce[0] = side as u8;
    nonce[4..].copy_from_slice(&number.to_be_bytes());
    nonce
}

pub(super) fn datagram(kind: Kind, parts: &[&[u8]]) -> HandshakeDatagram {
    kind.prefix().iter().chain(parts.iter().copied().flatten()).copied().collect()
}

/// The fields that the MAC of a message covers.
pub(super) fn fields(message: Message<Token>) -> (Kind, Token, [u8; 16]) {
    match message {
        Message::Hello(a, extensions) => (Kind::Hello, a, extensions.0),
        Message::Challenge(a, b) => (Kind::Challenge, a, b),
        Message::Answer(a, b) => (Kind::Answer, a, b),
        Message::Reject(a, extensions) => (Kind::Reject, a, extensions.0),
    }
}

pub(super) fn encode(packet: &Packet) -> HandshakeDatagram {
    let (kind, a, b) = fields(packet.message);
    datagram(kind, &[&packet.key.0, &a, &b, &packet.mac])
}

pub(super) fn decode(datagram: &[u8]) -> Result<Packet, Malformed> {
    let kind = Kind::of(datagram)?;
    let packet = || {
        let (&key, rest) = datagram[PREFIX..].split_first_chunk()?;
        let (&a, rest) = rest.split_first_chunk()?;
        let (&b, mac) = rest.split_first_chunk()?;
        let message = match kind {
            Kind::Hello => Message::Hello(a, Extensions(b)),
            Kind::Challenge => Message::Challenge(a, b),
            Kind::Answer => Message::Answer(a, b),
            Kind::Reject => Message::Reject(a, Extensions(b)),
            _ => return None,
        };
        Some(Packet { key: KeyId(key), message, mac: mac.try_into().ok()? })
    };
    packet().ok_or(Malformed::Garbled)
}

/// The Noise prologue: the bytes of an Initiation that precede its Noise message.
pub(super) fn prologue(key: KeyId, cookie: Token) -> HandshakeDatagram {
    datagram(Kind::Initiation, &[&key.0, &cookie])
}

pub(super) fn encode_initiation(it: &Initiation) -> HandshakeDatagram {
    prologue(it.key, it.cookie).into_iter().chain(it.first).collect()
}

pub(super) fn decode_initiation(datagram: &[u8]) -> Result<Initiation, Malformed> {
    let (key, cookie, first) = split(datagram).ok_or(Malformed::Garbled)?;
    Ok(Initiation { key: KeyId(key), cookie, first })
}

pub(super) fn encode_response(
    Response { id, second: (message, mac) }: &Response,
) -> HandshakeDatagram {
    datagram(Kind::Response, &[id, message, mac])
}

pub(super) fn decode_response(datagram: &[u8]) -> Result<Response, Malformed> {
    let (id, message, mac) = split(datagram).ok_or(Malformed::Garbled)?;
    Ok(Response { id, second: (message, mac) })
}

/// Splits the bytes after the prefix into a 4-byte id and two fields of `A` and `B` bytes. Returns
/// `None` if the length does not match.
fn split<const A: usize, const B: usize>(datagram: &[u8]) -> Option<([u8; 4], [u8; A], [u8; B])> {
    let (&id, rest) = datagram.get(PREFIX..)?.split_first_chunk()?;
    let (&a, b) = rest.split_first_chunk()?;
    Some((id, a, b.try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_message_of_the_key_exchange_has_one_length_and_keeps_all_its_bytes(
            body in prop_oneof![vec(any::<u8>(), 68), vec(any::<u8>(), 0..100)],
        ) {
            let [first, second] = [Kind::Initiation, Kind::Response].map(|it| [&it.prefix(), &body[..]].concat());
            let again = decode_initiation(&first).ok().map(|it| encode_initiation(&it).to_vec());
            prop_assert_eq!(again, (body.len() == 68).then_some(first));
            let again = decode_response(&second).ok().map(|it| encode_response(&it).to_vec());
            prop_assert_eq!(again, (body.len() == 68).then_some(second));
        }

        #[test]
        fn a_packet_has_one_length_and_keeps_all_its_bytes(
            kind in 0..10_u8,
            body in prop_oneof![vec(any::<u8>(), 68), vec(any::<u8>(), 0..100)],
        ) {
            let datagram = [&[b'r', b's', VERSION, kind], &body[..]].concat();
            let again = decode(&datagram).ok().map(|packet| encode(&packet).to_vec());
            let is_packet = [1, 2, 3, 5].contains(&kind) && body.len() == 68;
            prop_assert_eq!(again, is_packet.then_some(datagram));
        }
    }
}
