//! Changes the keys of a running node.

use alloc::vec::Vec;

use crate::{Peer as _, SocketPeer};

use super::format::ClusterKey;
use super::{Peer, Sessions};
use crate::keys::{Key, KeyId, KeyRefused, KeyRing};

/// A key of a running node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct KeyState {
    /// The name of the key.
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
        let state = |(place, key): (usize, &ClusterKey)| {
            let latest = self.peers.values().filter_map(|peer| peer.sessions.first());
            let sessions = latest.filter(|session| session.key == key.id).count();
            KeyState { id: key.id, is_active: place == 0, sessions }
        };
        self.keys.iter().enumerate().map(state).collect()
    }

    /// The keys themselves.
    pub(crate) fn key_ring(&self) -> &KeyRing {
        &self.ring
    }

    /// With how many of these nodes the latest session has another key than the active one.
    pub(crate) fn outdated(&self, nodes: &[SocketPeer]) -> usize {
        let latest = |node: &SocketPeer| self.peers.get(&node.to_contact())?.sessions.first();
        let active = self.keys[0].id;
        nodes.iter().filter_map(latest).filter(|session| session.key != active).count()
    }

    /// Accepts another key, too.
    ///
    /// # Errors
    /// When there are [`MAX_KEYS`](crate::keys::MAX_KEYS) keys.
    pub fn install(&mut self, key: &Key) -> Result<(), KeyRefused> {
        self.ring.install(key)?;
        self.keys = ClusterKey::all(&self.ring, &self.label);
        Ok(())
    }

    /// Encrypts with this key from now on. Sessions with other keys remain in use until the other nodes have answered to
    /// greetings with this one.
    ///
    /// # Errors
    /// When the node does not have the key.
    pub fn activate(&mut self, id: KeyId) -> Result<(), KeyRefused> {
        if self.keys[0].id != id {
            self.ring.activate(id)?;
            self.use_ring();
        }
        Ok(())
    }

    /// Forgets a key, and the sessions with it.
    ///
    /// # Errors
    /// When the node does not have the key, or encrypts with it.
    pub fn retire(&mut self, id: KeyId) -> Result<(), KeyRefused> {
        self.ring.retire(id)?;
        self.use_ring();
        Ok(())
    }

    /// Has these keys from now on, as after a restart. Sessions with others end.
    pub fn replace(&mut self, keys: &KeyRing) {
        self.ring = keys.clone();
        self.use_ring();
    }

    /// Ends the sessions with keys that are not in the ring. Lets the next [`tick`](Self::tick) greet all nodes whose
    /// session does not have the active key.
    fn use_ring(&mut self) {
        self.keys = ClusterKey::all(&self.ring, &self.label);
        let keys = &self.keys;
        for peer in self.peers.values_mut() {
            peer.sessions.retain(|session| keys.iter().any(|key| key.id == session.key));
        }
        let active = keys[0].id;
        let is_old =
            |peer: &Peer| peer.sessions.first().is_none_or(|session| session.key != active);
        let old = self.peers.iter().filter(|(_, peer)| is_old(peer)).map(|(&place, _)| place);
        let mut old: Vec<_> = old.collect();
        old.sort_unstable();
        for place in self.attempts.begin_again(old) {
            let (token, hello) = self.hello();
            self.attempts.begin(place, token, hello);
        }
    }
}
