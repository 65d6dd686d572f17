//! The generator of ephemeral keys: a KDF chain, whose state does not reveal earlier keys.

use alloc::boxed::Box;
use core::fmt;

use sha2::{Digest, Sha256};

use super::secrets::Secret;
use crate::keys::Mac;

/// The current state of the chain. It is on the heap, so that moving a `Ratchet` leaves no copy of
/// the secret behind.
pub(super) struct Ratchet(Box<Secret>);

impl Ratchet {
    pub(super) fn new(secret: &[u8; 32]) -> Self {
        // Seed the chain with a plain hash, not with an HMAC keyed by `secret`. The node keeps that
        // HMAC key in memory for its handshake tokens, so an attacker who later obtained it could
        // recompute all earlier keys.
        let hash = Sha256::new().chain_update("rumormill ephemeral keys").chain_update(secret);
        Self(Box::new(Secret::new(hash.finalize().into())))
    }

    pub(super) fn key(&self) -> Secret {
        Mac::new(&self.0[..]).sign(&[b"key"]).into()
    }

    /// Moves on to the next key, and overwrites the state.
    pub(super) fn advance(&mut self) {
        **self.0 = Mac::new(&self.0[..]).sign(&[b"next"]);
    }
}

impl fmt::Debug for Ratchet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ratchet").finish_non_exhaustive()
    }
}
