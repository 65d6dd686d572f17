//! Implements the cryptographic primitives that `snow` needs. Unlike `snow`'s built-in
//! implementations, these erase their keys, do not ask the operating system for randomness, and
//! reuse this crate's AES.

use alloc::boxed::Box;

use curve25519_dalek::MontgomeryPoint;
use sha2::Digest as _;
use snow::Error;
use snow::params::{CipherChoice, DHChoice, HashChoice};
use snow::resolvers::CryptoResolver;
use snow::types::{Cipher, Dh, Hash, Random};

use crate::driver::session::aead::Aead;
use crate::driver::session::format::TAG;
use crate::driver::session::secrets::Secret;

/// The primitives of one key exchange.
pub(super) struct Primitives {
    pub(super) ephemeral: Secret,
}

impl CryptoResolver for Primitives {
    fn resolve_rng(&self) -> Option<Box<dyn Random>> {
        Some(Box::new(OneKey(Some(self.ephemeral.clone()))))
    }

    fn resolve_dh(&self, _: &DHChoice) -> Option<Box<dyn Dh>> {
        Some(Box::<X25519>::default())
    }

    fn resolve_hash(&self, _: &HashChoice) -> Option<Box<dyn Hash>> {
        Some(Box::<Sha256>::default())
    }

    fn resolve_cipher(&self, _: &CipherChoice) -> Option<Box<dyn Cipher>> {
        Some(Box::<AesGcm>::default())
    }
}

/// A random source that yields one pregenerated ephemeral key, and then fails. Each side of the key
/// exchange needs only one.
struct OneKey(Option<Secret>);

impl Random for OneKey {
    fn try_fill_bytes(&mut self, out: &mut [u8]) -> Result<(), Error> {
        out.copy_from_slice(&self.0.as_ref().ok_or(Error::Rng)?[..]);
        // Assignment erases the key in place, whereas `take` would leave a copy behind.
        self.0 = None;
        Ok(())
    }
}

#[derive(Default)]
struct X25519 {
    private: Secret,
    public: MontgomeryPoint,
}

impl Dh for X25519 {
    fn name(&self) -> &'static str {
        "25519"
    }

    fn pub_len(&self) -> usize {
        32
    }

    fn priv_len(&self) -> usize {
        32
    }

    fn set(&mut self, private: &[u8]) {
        self.private.copy_from_slice(private);
        self.public = MontgomeryPoint::mul_base_clamped(*self.private);
    }

    fn generate(&mut self, random: &mut dyn Random) -> Result<(), Error> {
        let mut private = Secret::default();
        random.try_fill_bytes(&mut private[..]).map(|()| self.set(&private[..]))
    }

    fn pubkey(&self) -> &[u8] {
        self.public.as_bytes()
    }

    fn privkey(&self) -> &[u8] {
        &self.private[..]
    }

    fn dh(&self, theirs: &[u8], out: &mut [u8]) -> Result<(), Error> {
        let theirs = MontgomeryPoint(*theirs.first_chunk().ok_or(Error::Dh)?);
        *out.first_chunk_mut().ok_or(Error::Dh)? = theirs.mul_clamped(*self.private).0;
        Ok(())
    }
}

#[derive(Default)]
struct Sha256(sha2::Sha256);

impl Hash for Sha256 {
    fn name(&self) -> &'static str {
        "SHA256"
    }

    fn block_len(&self) -> usize {
        64
    }

    fn hash_len(&self) -> usize {
        32
    }

    fn reset(&mut self) {
        self.0.reset();
    }

    fn input(&mut self, data: &[u8]) {
        self.0.update(data);
    }

    fn result(&mut self, out: &mut [u8]) {
        out[..32].copy_from_slice(&self.0.finalize_reset());
    }
}

#[derive(Default)]
struct AesGcm(Secret);

impl AesGcm {
    fn with_nonce(&self, number: u64) -> (Aead, [u8; 12]) {
        let mut nonce = [0; 12];
        nonce[4..].copy_from_slice(&number.to_be_bytes());
        (Aead::new(&self.0).expect("this build encrypts"), nonce)
    }
}

impl Cipher for AesGcm {
    fn name(&self) -> &'static str {
        "AESGCM"
    }

    fn set(&mut self, key: &[u8; 32]) {
        *self.0 = *key;
    }

    fn encrypt(&self, number: u64, header: &[u8], plaintext: &[u8], out: &mut [u8]) -> usize {
        let (aead, nonce) = self.with_nonce(number);
        let (body, rest) = out.split_at_mut(plaintext.len());
        body.copy_from_slice(plaintext);
        rest[..TAG].copy_from_slice(&aead.seal(nonce, header, body));
        body.len() + TAG
    }

    fn decrypt(
        &self,
        number: u64,
        header: &[u8],
        sealed: &[u8],
        out: &mut [u8],
    ) -> Result<usize, Error> {
        let (aead, nonce) = self.with_nonce(number);
        let mut body = sealed.to_vec();
        let length = aead.open(nonce, header, &mut body).ok_or(Error::Decrypt)?;
        out[..length].copy_from_slice(&body[..length]);
        Ok(length)
    }
}
