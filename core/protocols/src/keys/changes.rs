//! Installing, activating and retiring keys.

use alloc::vec::Vec;

use super::{Key, KeyId, KeyRing, MAX_KEYS};

/// Why the keys of a node were not changed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum KeyRefused {
    /// The node does not have this key.
    #[error("the node does not have the key {id}; install it first")]
    Unknown {
        /// The id of the key.
        id: KeyId,
    },
    /// The node encrypts with this key.
    #[error("the key {id} is active; activate another one first")]
    Active {
        /// The id of the key.
        id: KeyId,
    },
    /// The node has [`MAX_KEYS`] keys.
    #[error("the node has {MAX_KEYS} keys; retire one first")]
    TooMany,
}

impl KeyRing {
    /// The ids of the keys, the active one first.
    #[must_use]
    pub fn ids(&self) -> Vec<KeyId> {
        self.0.iter().map(Key::id).collect()
    }

    /// The key with this id.
    #[must_use]
    pub fn key(&self, id: KeyId) -> Option<&Key> {
        self.0.iter().find(|key| key.id() == id)
    }

    /// Adds a key, which is not active yet.
    ///
    /// # Errors
    /// If the ring already holds [`MAX_KEYS`] other keys.
    pub fn install(&mut self, key: &Key) -> Result<(), KeyRefused> {
        if self.key(key.id()).is_some() {
            return Ok(());
        }
        if self.0.len() == MAX_KEYS {
            return Err(KeyRefused::TooMany);
        }
        self.0.push(key.clone());
        Ok(())
    }

    /// Makes a key the active one.
    ///
    /// # Errors
    /// When it is not in the ring.
    pub fn activate(&mut self, id: KeyId) -> Result<(), KeyRefused> {
        let index = self.position(id)?;
        self.0[..=index].rotate_right(1);
        Ok(())
    }

    /// Removes a key.
    ///
    /// # Errors
    /// When it is not in the ring, or is active.
    pub fn retire(&mut self, id: KeyId) -> Result<(), KeyRefused> {
        match self.position(id)? {
            0 => Err(KeyRefused::Active { id }),
            index => {
                self.0.remove(index);
                Ok(())
            }
        }
    }

    fn position(&self, id: KeyId) -> Result<usize, KeyRefused> {
        self.0.iter().position(|key| key.id() == id).ok_or(KeyRefused::Unknown { id })
    }
}
