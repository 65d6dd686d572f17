//! Symbolic (Dolev-Yao) cryptography: a token, a MAC or a key is the term that it was made from, so
//! two are equal only if their inputs are.

use rumormill_core::endpoint::session::OpenError;
use rumormill_core::endpoint::session::crypto::{Crypto, Message, Packet, SessionId, Signed};
use rumormill_core::keys::KeyId;
use rumormill_models::ModelPeer;
use serde::{Deserialize, Serialize};

/// The secrets of a process.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Symbolic {
    pub(super) key: Key,
    /// Stands for the secret of the process, which changes with each restart.
    pub(super) process: ModelPeer,
}

/// Both have the same id, since that is public.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Key {
    Cluster,
    Guessed,
}

/// The process that made a token, and its number.
type Serial = (ModelPeer, u64);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Token(Serial, Option<(Serial, ModelPeer)>);

pub(super) type Cipher = (Key, [Token; 2]);

impl Crypto for Symbolic {
    type Peer = ModelPeer;
    type Token = Token;
    /// No model moves a MAC to another message, so its key is enough.
    type Mac = Key;
    type Cipher = Cipher;

    fn active_key(&self) -> KeyId {
        [1; 4].into()
    }

    fn encrypts(&self) -> bool {
        true
    }

    fn token(&self, number: u64, bound_to: Option<(Token, ModelPeer)>) -> Token {
        Token((self.process, number), bound_to.map(|(a, address)| (a.0, address)))
    }

    fn number(&Token((_, number), _): &Token) -> u64 {
        number
    }

    fn session_id(&Token((process, number), _): &Token) -> SessionId {
        [0, 0, process.0, number as u8]
    }

    fn sign(&self, key: KeyId, message: Message<Token>) -> Signed<Self> {
        Packet { key, message, mac: self.key }
    }

    fn verify(&self, packet: &Signed<Self>) -> Result<(), OpenError> {
        if packet.mac == self.key { Ok(()) } else { Err(OpenError::Forged) }
    }

    fn cipher(&self, _: KeyId, tokens: [Token; 2]) -> Option<Cipher> {
        Some((self.key, tokens))
    }
}
