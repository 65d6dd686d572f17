//! The real implementation of the handshake's cryptography. It uses HMAC-SHA-256 for MACs, tokens
//! and key derivation, and Noise for the key exchange.

use alloc::vec::Vec;
use core::net::IpAddr;

use rumormill_contract::SocketPeer;
use rumormill_contract::wire::{Label, Malformed};
use zeroize::Zeroizing;

use super::aead::Aead;
use super::crypto::{Crypto, Message, SessionId};
use super::exchange::KeyExchange;
use super::format::{self, Initiation, Kind, NoiseMessage, Packet, Token, fields};
use super::ratchet::Ratchet;
use super::{Encryption, HandshakeDatagram, OpenError, nnpsk0};
use crate::keys::{KeyId, KeyRing, Mac, erasing_stack};

/// The id of the well-known key that unencrypted nodes use.
const NO_KEY: KeyId = KeyId([0; 4]);

#[derive(Debug)]
pub(super) struct Secrets {
    label: Label,
    /// The accepted cluster keys, each combined with the cluster's name (`label`). The first key is
    /// active.
    keys: Vec<(KeyId, Mac)>,
    /// The MAC key with which handshake tokens are created. Only this process knows it.
    token_key: Mac,
    ephemerals: Ratchet,
}

pub(super) type Secret = Zeroizing<[u8; 32]>;

/// What one side brings to a key exchange.
#[cfg_attr(not(feature = "encryption"), expect(dead_code))]
pub(super) struct NoiseInputs {
    pub(super) psk: Secret,
    pub(super) prologue: HandshakeDatagram,
    pub(super) ephemeral: Secret,
}

impl Secrets {
    pub(super) fn new(ring: &KeyRing, label: Label, secret: &[u8; 32]) -> Self {
        let token_key = erasing_stack(|| Mac::new(secret));
        let ephemerals = erasing_stack(|| Ratchet::new(secret));
        let mut secrets = Self { label, keys: Vec::new(), token_key, ephemerals };
        secrets.set_keys(ring, Encryption::Require);
        secrets
    }

    pub(super) fn set_keys(&mut self, ring: &KeyRing, stage: Encryption) {
        let label = self.label.as_str().as_bytes();
        let bound = |root: Mac| Mac::new(&Secret::new(root.sign(&[b"label", label]))[..]);
        self.keys = ring.keys().iter().map(|key| (key.id(), bound(key.root()))).collect();
        let none = (NO_KEY, bound(Mac::new(b"no key")));
        match stage {
            Encryption::Allow => self.keys.insert(0, none),
            Encryption::Require if !self.keys.is_empty() => {}
            Encryption::Prefer | Encryption::Require => self.keys.push(none),
        }
    }

    pub(super) fn can_decrypt(&self) -> bool {
        self.encrypts() || self.keys.len() > 1
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = KeyId> {
        self.keys.iter().map(|(id, _)| *id).filter(|id| *id != NO_KEY || !self.can_decrypt())
    }

    fn noise_inputs(&self, key: KeyId, cookie: Token) -> Result<NoiseInputs, OpenError> {
        if !Self::is_secret(key) {
            return Err(OpenError::NotEncrypted);
        }
        let psk = self.key(key)?.sign(&[b"noise"]).into();
        Ok(NoiseInputs {
            psk,
            prologue: format::prologue(key, cookie),
            ephemeral: self.ephemerals.key(),
        })
    }

    fn key(&self, id: KeyId) -> Result<&Mac, OpenError> {
        self.keys.iter().find(|key| key.0 == id).map(|key| &key.1).ok_or(match id {
            NO_KEY => OpenError::NotEncrypted,
            _ if !self.can_decrypt() => OpenError::Encrypted,
            _ => OpenError::UnknownKey { id },
        })
    }
}

impl Crypto for Secrets {
    type Peer = SocketPeer;
    type Token = Token;
    type Mac = [u8; 32];
    type Cipher = Aead;

    fn active_key(&self) -> KeyId {
        self.keys[0].0
    }

    fn encrypts(&self) -> bool {
        self.active_key() != NO_KEY
    }

    fn accepts_plaintext(&self) -> bool {
        self.keys.iter().any(|(id, _)| *id == NO_KEY)
    }

    fn token(&self, number: u64, bound_to: Option<(Token, SocketPeer)>) -> Token {
        let number = number.to_be_bytes();
        let code = match bound_to {
            None => self.token_key.sign(&[&number]),
            Some((a, peer)) => {
                let address = peer.address();
                let ip = match address.ip() {
                    IpAddr::V4(ip) => ip.to_ipv6_mapped(),
                    IpAddr::V6(ip) => ip,
                };
                self.token_key.sign(&[&number, &a, &ip.octets(), &address.port().to_be_bytes()])
            }
        };
        let mut token = [0; 16];
        token[..8].copy_from_slice(&number);
        token[8..].copy_from_slice(&code[..8]);
        token
    }

    fn number(token: &Token) -> u64 {
        u64::from_be_bytes(*token.first_chunk().expect("it is longer"))
    }

    fn session_id(token: &Token) -> SessionId {
        *token.last_chunk().expect("it is longer")
    }

    fn sign(&self, key: KeyId, message: Message<Token>) -> Packet {
        let (kind, a, b) = fields(message);
        let secret = self.key(key).expect("the key is active, or has verified a packet");
        Packet { key, message, mac: secret.sign(&[&[kind as u8], &a, &b]) }
    }

    fn verify(&self, packet: &Packet) -> Result<(), OpenError> {
        let (kind, a, b) = fields(packet.message);
        if self.key(packet.key)?.verify(&[&[kind as u8], &a, &b], &packet.mac) {
            return Ok(());
        }
        Err(if packet.key == NO_KEY { Malformed::Label.into() } else { OpenError::Forged })
    }

    fn cipher(&self, key: KeyId, [a, b]: [Token; 2]) -> Option<Aead> {
        let key = self.key(key).ok().filter(|_| key != NO_KEY)?;
        Aead::new(&Zeroizing::new(key.sign(&[&[Kind::Sealed as u8], &a, &b])))
    }
}

impl KeyExchange for Secrets {
    type Initiator = nnpsk0::Initiator;
    type First = NoiseMessage;
    type Second = (NoiseMessage, [u8; 16]);

    fn is_secret(key: KeyId) -> bool {
        key != NO_KEY
    }

    fn initiate(
        &mut self,
        key: KeyId,
        cookie: Token,
    ) -> Result<(Self::Initiator, NoiseMessage), OpenError> {
        let inputs = self.noise_inputs(key, cookie)?;
        self.ephemerals.advance();
        nnpsk0::initiate(&inputs).ok_or(OpenError::Encrypted)
    }

    fn respond(&mut self, to: &Initiation) -> Result<(Aead, Self::Second), OpenError> {
        let inputs = self.noise_inputs(to.key, to.cookie)?;
        let (cipher, message) = nnpsk0::respond(&inputs, &to.first).ok_or(OpenError::Forged)?;
        self.ephemerals.advance();
        let mac = self.key(to.key)?.sign(&[&[Kind::Response as u8], &to.first, &message]);
        Ok((cipher, (message, *mac.first_chunk().expect("it is longer"))))
    }

    fn verify_response(
        &self,
        to: &Initiation,
        (message, mac): &Self::Second,
    ) -> Result<(), OpenError> {
        let is_authentic =
            self.key(to.key)?.verify(&[&[Kind::Response as u8], &to.first, message], mac);
        is_authentic.then_some(()).ok_or(OpenError::Forged)
    }

    fn finish(initiator: Self::Initiator, (message, _): &Self::Second) -> Result<Aead, OpenError> {
        nnpsk0::finish(initiator, message).ok_or(OpenError::Forged)
    }
}
