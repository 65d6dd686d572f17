//! AES-256-GCM from RustCrypto's `aes-gcm` crate, which needs neither a C compiler nor an operating
//! system.

use aes_gcm::{AeadInOut, Aes256Gcm, KeyInit};

use super::TAG;

#[derive(Debug)]
pub(crate) struct Aead(Aes256Gcm);

impl Aead {
    pub(crate) fn new(secret: &[u8; 32]) -> Option<Self> {
        Some(Self(Aes256Gcm::new(secret.into())))
    }

    pub(crate) fn seal(&self, nonce: [u8; 12], header: &[u8], body: &mut [u8]) -> [u8; TAG] {
        let tag = self.0.encrypt_inout_detached(&nonce.into(), header, body.into());
        tag.expect("no frame is too long for the cipher").into()
    }

    pub(crate) fn open(&self, nonce: [u8; 12], header: &[u8], body: &mut [u8]) -> Option<usize> {
        let (text, &mut tag) = body.split_last_chunk_mut::<TAG>()?;
        self.0.decrypt_inout_detached(&nonce.into(), header, text.into(), &tag.into()).ok()?;
        Some(text.len())
    }
}
