//! AES-256-GCM from the `ring` crate, whose assembly implementation is the fastest on servers.

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};

use super::TAG;

#[derive(Debug)]
pub(crate) struct Aead(LessSafeKey);

impl Aead {
    pub(crate) fn new(secret: &[u8; 32]) -> Option<Self> {
        UnboundKey::new(&AES_256_GCM, secret).ok().map(LessSafeKey::new).map(Self)
    }

    /// Encrypts in place, and returns the tag.
    pub(crate) fn seal(&self, nonce: [u8; 12], header: &[u8], body: &mut [u8]) -> [u8; TAG] {
        let nonce = Nonce::assume_unique_for_key(nonce);
        let tag = self.0.seal_in_place_separate_tag(nonce, Aad::from(header), body);
        let tag = tag.expect("no frame is too long for the cipher");
        tag.as_ref().try_into().expect("a tag has this length")
    }

    /// Decrypts in place, and returns the length of the plaintext if it is authentic.
    pub(crate) fn open(&self, nonce: [u8; 12], header: &[u8], body: &mut [u8]) -> Option<usize> {
        let nonce = Nonce::assume_unique_for_key(nonce);
        Some(self.0.open_in_place(nonce, Aad::from(header), body).ok()?.len())
    }
}
