//! AES-256-GCM. Without the feature `encryption` no key can be created, so no encrypted session exists.

#[cfg(feature = "encryption")]
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};

use super::format::TAG;

#[cfg(feature = "encryption")]
#[derive(Debug)]
pub(super) struct Aead(LessSafeKey);

#[cfg(feature = "encryption")]
impl Aead {
    pub(super) fn new(secret: &[u8; 32]) -> Option<Self> {
        UnboundKey::new(&AES_256_GCM, secret).ok().map(LessSafeKey::new).map(Self)
    }

    /// Encrypts in place, and returns the tag.
    pub(super) fn seal(&self, nonce: [u8; 12], header: &[u8], body: &mut [u8]) -> [u8; TAG] {
        let nonce = Nonce::assume_unique_for_key(nonce);
        let tag = self.0.seal_in_place_separate_tag(nonce, Aad::from(header), body);
        let tag = tag.expect("no frame is too long for the cipher");
        tag.as_ref().try_into().expect("a tag has this length")
    }

    /// Decrypts in place, and returns the length of the plaintext if it is authentic.
    pub(super) fn open(&self, nonce: [u8; 12], header: &[u8], body: &mut [u8]) -> Option<usize> {
        let nonce = Nonce::assume_unique_for_key(nonce);
        Some(self.0.open_in_place(nonce, Aad::from(header), body).ok()?.len())
    }
}

#[cfg(not(feature = "encryption"))]
#[derive(Debug)]
pub(super) enum Aead {}

#[cfg(not(feature = "encryption"))]
impl Aead {
    pub(super) fn new(_: &[u8; 32]) -> Option<Self> {
        None
    }

    pub(super) fn seal(&self, _: [u8; 12], _: &[u8], _: &mut [u8]) -> [u8; TAG] {
        match *self {}
    }

    pub(super) fn open(&self, _: [u8; 12], _: &[u8], _: &mut [u8]) -> Option<usize> {
        match *self {}
    }
}
