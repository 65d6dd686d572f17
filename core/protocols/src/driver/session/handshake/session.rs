//! One side of a session: its nonces and its replay protection.

use serde::{Deserialize, Serialize};

use super::window::Window;
use crate::driver::session::OpenError;
use crate::driver::session::crypto::{Nonce, SessionId, Side};
use crate::driver::session::exchange::AGEING;
use crate::keys::KeyId;

/// The maximum number of datagrams that a session may encrypt. Within this limit, an attacker can
/// distinguish ciphertext from random data with a probability of at most 2^-57 (RFC 9001, appendix
/// B.1).
const CONFIDENTIALITY_LIMIT: u64 = 1 << 23;

/// A session is renewed after sending this many datagrams. The remaining half of the limit leaves
/// seconds for the handshake, even at the highest send rates.
const RENEWAL: u64 = CONFIDENTIALITY_LIMIT / 2;

/// An hour, in units of `AGEING`, the interval at which the age of each session is incremented.
const HOUR: u8 = (3600 / AGEING.as_secs()) as u8;

/// The session ages at which a renewal starts: first for the initiator, then for the responder.
/// Renewing this often is cheap. In a cluster of 1,000 nodes, an idle node sends about 4 datagrams
/// per second, and renewals add only 0.14 per second.
const RENEWAL_AGES: [u8; 2] = [4 * HOUR, 4 * HOUR + HOUR / 2];

/// The age at which a session may no longer be used for sending.
const LIFETIME: u8 = 5 * HOUR;

/// How long a session still accepts frames after its `LIFETIME`, in units of `AGEING`. This allows
/// for frames in flight, and for a peer whose age counter lags. The age may be incremented right
/// after a session is created, so it takes two increments to guarantee one full unit.
const GRACE: u8 = 2;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Session<K> {
    pub(super) id: SessionId,
    /// The cluster key from which the session was derived.
    pub(super) key: KeyId,
    pub(super) cipher: K,
    side: Side,
    sent: u64,
    received: Window,
    /// The age in units of [`AGEING`]. `None` without forward secrecy, where a limited lifetime
    /// would gain nothing.
    age: Option<u8>,
}

impl<K> Session<K> {
    pub(super) fn new(id: SessionId, key: KeyId, cipher: K, side: Side) -> Self {
        Self { id, key, cipher, side, sent: 0, received: Window::default(), age: None }
    }

    /// A session with forward secrecy.
    pub(super) fn ephemeral(id: SessionId, key: KeyId, cipher: K, side: Side) -> Self {
        Self { age: Some(0), ..Self::new(id, key, cipher, side) }
    }

    pub(super) fn is_ephemeral(&self) -> bool {
        self.age.is_some()
    }

    pub(super) fn age(&mut self) {
        self.age = self.age.map(|age| age + 1);
    }

    pub(super) fn is_new(&self) -> bool {
        self.age < Some(GRACE)
    }

    pub(super) fn is_expired(&self) -> bool {
        self.age >= Some(LIFETIME + GRACE)
    }

    /// Whether the session needs renewal: it is old, has sent many datagrams, or does not use the
    /// active key. Only the initiator checks the key, since two nodes with different active keys
    /// would otherwise renew the session endlessly.
    pub(super) fn is_stale(&self, active: KeyId) -> bool {
        self.sent >= RENEWAL
            || self.age >= Some(RENEWAL_AGES[self.side as usize])
            || (self.side == Side::Initiator && self.key != active)
    }

    pub(super) fn is_exhausted(&self) -> bool {
        self.sent >= CONFIDENTIALITY_LIMIT || self.age >= Some(LIFETIME)
    }

    pub(super) fn next_nonce(&mut self) -> Nonce {
        let nonce = Nonce { side: self.side, number: self.sent };
        self.sent += 1;
        nonce
    }

    /// Decrypts the peer's datagram with this packet number. Fails if the number was accepted
    /// before.
    pub(super) fn open<T>(
        &mut self,
        number: u64,
        decrypt: impl FnOnce(&K, Nonce) -> Result<T, OpenError>,
    ) -> Result<T, OpenError> {
        if !self.received.is_new(number) {
            return Err(OpenError::Replayed);
        }
        let side = if self.side == Side::Initiator { Side::Responder } else { Side::Initiator };
        let frame = decrypt(&self.cipher, Nonce { side, number })?;
        // Record the number only after decryption, so that a forged datagram cannot block the real
        // one.
        self.received.insert(number);
        Ok(frame)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_is_replaced_in_time() {
        let (active, other) = (KeyId([1; 4]), KeyId([2; 4]));
        let mut session = Session::new([0; 4], active, (), Side::Responder);
        session.sent = RENEWAL - 1;
        assert!(!session.is_stale(active) && !session.is_stale(other));
        session.next_nonce();
        assert!(session.is_stale(active) && !session.is_exhausted());
    }
}
