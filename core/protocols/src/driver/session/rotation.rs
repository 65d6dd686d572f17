//! Changes the keys of a running node.

use alloc::vec::Vec;

use rumormill_contract::{Peer as _, SocketPeer};

use super::crypto::Crypto as _;
use super::{Encryption, Sessions};
use crate::keys::{Key, KeyId, KeyRefused, KeyRing};

/// The status of one key of a running node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct KeyState {
    /// The id of the key.
    pub id: KeyId,
    /// Whether this node encrypts with it.
    pub is_active: bool,
    /// The number of other nodes whose latest session with this node has this key.
    pub sessions: usize,
}

impl Sessions {
    /// The keys, the active one first.
    #[must_use]
    pub fn keys(&self) -> Vec<KeyState> {
        let active = self.handshake.crypto.active_key();
        let state = |id| KeyState {
            id,
            is_active: id == active,
            sessions: self.handshake.sessions_with(id),
        };
        self.handshake.crypto.ids().map(state).collect()
    }

    /// The key ring.
    pub(crate) fn key_ring(&self) -> &KeyRing {
        &self.ring
    }

    /// The number of these nodes whose latest session does not use the active key.
    pub(crate) fn outdated(&self, nodes: &[SocketPeer]) -> usize {
        let keys = nodes.iter().filter_map(|node| self.handshake.session_key(node.to_contact()));
        keys.filter(|key| *key != self.handshake.crypto.active_key()).count()
    }

    /// Adds a key that this node accepts.
    ///
    /// # Errors
    /// When there are [`MAX_KEYS`](crate::keys::MAX_KEYS) keys.
    pub fn install(&mut self, key: &Key) -> Result<(), KeyRefused> {
        self.ring.install(key)?;
        self.derive_keys();
        Ok(())
    }

    /// Makes this the active key, which new sessions use. An existing session with another key
    /// stays in use until a new handshake with that peer completes.
    ///
    /// # Errors
    /// When the node does not have the key.
    pub fn activate(&mut self, id: KeyId) -> Result<(), KeyRefused> {
        if self.handshake.crypto.active_key() != id {
            self.ring.activate(id)?;
            self.use_ring();
        }
        Ok(())
    }

    /// Removes a key, and closes the sessions that use it.
    ///
    /// # Errors
    /// When the node does not have the key, or encrypts with it.
    pub fn retire(&mut self, id: KeyId) -> Result<(), KeyRefused> {
        self.ring.retire(id)?;
        self.use_ring();
        Ok(())
    }

    /// Replaces the key ring, as a restart would. Sessions that use other keys are closed.
    pub fn replace(&mut self, keys: &KeyRing) {
        self.ring = keys.clone();
        self.use_ring();
    }

    pub(in crate::driver) fn set_stage(&mut self, stage: Encryption) {
        if core::mem::replace(&mut self.stage, stage) != stage && self.can_decrypt() {
            self.use_ring();
        }
    }

    fn derive_keys(&mut self) {
        self.handshake.crypto.set_keys(&self.ring, self.stage);
    }

    fn use_ring(&mut self) {
        self.derive_keys();
        self.handshake.rekey(&self.ring.ids());
    }
}
