//! A session between two nodes: it encrypts the datagrams of one of them, and opens those of the other.

use alloc::vec::Vec;

use crate::wire::Malformed;

use super::Barred;
use super::aead::Aead;
use super::format::{HEADER, Kind, Name, TAG, header, number};
use super::window::Window;
use crate::keys::KeyId;

/// The number of datagrams after which a session is replaced. Up to there, an attacker can distinguish encrypted from
/// random data with a probability of at most 2^-57 (RFC 9001, appendix B.1).
const MOST: u64 = 1 << 23;

/// The node that sent the Hello, or the other one. They number their datagrams independently, so the nonces differ by
/// this.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Side {
    Caller,
    Called,
}

#[derive(Debug)]
pub(super) struct Session {
    pub(super) name: Name,
    /// The key of the ring from which it was derived.
    pub(super) key: KeyId,
    cipher: Aead,
    side: Side,
    next: u64,
    arrived: Window,
}

impl Session {
    pub(super) fn new(name: Name, key: KeyId, secret: &[u8; 32], side: Side) -> Option<Self> {
        Aead::new(secret).map(|cipher| Self {
            name,
            key,
            cipher,
            side,
            next: 0,
            arrived: Window::default(),
        })
    }

    /// Whether another one should replace it: it has encrypted too many datagrams, or this node has chosen its key and
    /// has another active one now. If both nodes insisted on their active keys, they would replace it without end.
    pub(super) fn is_old(&self, active: KeyId) -> bool {
        self.next >= MOST || (self.side == Side::Caller && self.key != active)
    }

    /// Appends the encrypted datagram to `out`.
    pub(super) fn seal(&mut self, frame: &[u8], out: &mut Vec<u8>) {
        let header = header(Kind::Sealed, self.name, self.next);
        let nonce = nonce(self.side, self.next);
        self.next += 1;
        out.reserve(HEADER + frame.len() + TAG);
        out.extend_from_slice(&header);
        let start = out.len();
        out.extend_from_slice(frame);
        let tag = self.cipher.seal(nonce, &header, &mut out[start..]);
        out.extend_from_slice(&tag);
    }

    /// Decrypts the datagram behind its header in place, and returns the length of its frame.
    pub(super) fn open(&mut self, header: &[u8; HEADER], body: &mut [u8]) -> Result<usize, Barred> {
        let number = number(header);
        if body.len() < TAG {
            return Err(Malformed::Garbled.into());
        }
        if !self.arrived.is_new(number) {
            return Err(Barred::Replayed);
        }
        let other = if self.side == Side::Caller { Side::Called } else { Side::Caller };
        let length = self.cipher.open(nonce(other, number), header, body).ok_or(Barred::Forged)?;
        // A forged datagram must not take the place of the real one, so this comes last.
        self.arrived.insert(number);
        Ok(length)
    }
}

fn nonce(side: Side, number: u64) -> [u8; 12] {
    let mut nonce = [0; 12];
    nonce[0] = side as u8;
    nonce[4..].copy_from_slice(&number.to_be_bytes());
    nonce
}

#[cfg(all(test, feature = "encryption"))]
mod tests {
    use super::*;

    #[test]
    fn a_session_is_replaced_in_time() {
        let (active, other) = (KeyId([1; 4]), KeyId([2; 4]));
        let mut session = Session::new([0; 4], active, &[3; 32], Side::Called).expect("a cipher");
        session.next = MOST - 1;
        assert!(!session.is_old(active) && !session.is_old(other));
        session.seal(b"the last one", &mut Vec::new());
        assert!(session.is_old(active));
    }
}
