//! Symbolic (Dolev-Yao) cryptography, with which the session handshake is model-checked.
//!
//! A token, MAC or key is represented by the inputs from which it would be computed. Two such
//! values are therefore equal only if their inputs are equal.

use rumormill_engine::ModelPeer;
use rumormill_protocols::driver::session::OpenError;
use rumormill_protocols::driver::session::crypto::{Crypto, Message, Packet, SessionId, Signed};
use rumormill_protocols::driver::session::exchange::{InitiationOf, KeyExchange};
use rumormill_protocols::keys::KeyId;
use serde::{Deserialize, Serialize};

/// The secrets of a process.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Symbolic {
    pub(super) key: Key,
    /// Stands for the secret of the process, which changes with each restart.
    pub(super) process: ModelPeer,
    /// The number of ephemeral keys that the process has generated.
    pub(super) ephemerals: u64,
}

/// The real cluster key, or an adversary's guess. Both have the same key id, since ids are public.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Key {
    Cluster,
    Guessed,
}

/// Identifies a token or an ephemeral key: the process that created it, and a sequence number.
type Serial = (ModelPeer, u64);

/// A handshake token. A responder's token also records the initiator's token and address, to which
/// it is bound.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Token(Serial, Option<(Serial, ModelPeer)>);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Cipher {
    /// A session key without forward secrecy: anyone who learns the cluster key can compute it.
    Derived(Key, [Token; 2]),
    /// A session key with forward secrecy: computing it takes one of these ephemeral keys.
    Exchanged([Serial; 2]),
}

/// A Noise message: an ephemeral key, and the pre-shared key that authenticates it.
pub(super) type Share = (Serial, Key);

impl Symbolic {
    fn authenticate(&self, key: Key) -> Result<(), OpenError> {
        if key == self.key { Ok(()) } else { Err(OpenError::Forged) }
    }

    fn ephemeral(&mut self) -> Serial {
        self.ephemerals += 1;
        (self.process, self.ephemerals)
    }
}

impl Crypto for Symbolic {
    type Peer = ModelPeer;
    type Token = Token;
    /// A MAC is represented by its key alone, since no suite moves a MAC to another message.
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
        self.authenticate(packet.mac)
    }

    fn cipher(&self, _: KeyId, tokens: [Token; 2]) -> Option<Cipher> {
        Some(Cipher::Derived(self.key, tokens))
    }
}

impl KeyExchange for Symbolic {
    type Initiator = Serial;
    type First = Share;
    type Second = Share;

    fn is_secret(_: KeyId) -> bool {
        true
    }

    fn initiate(&mut self, _: KeyId, _: Token) -> Result<(Serial, Share), OpenError> {
        let ours = self.ephemeral();
        Ok((ours, (ours, self.key)))
    }

    fn respond(&mut self, to: &InitiationOf<Self>) -> Result<(Cipher, Share), OpenError> {
        let (theirs, key) = to.first;
        self.authenticate(key)?;
        let ours = self.ephemeral();
        Ok((Cipher::Exchanged([theirs, ours]), (ours, key)))
    }

    fn verify_response(&self, _: &InitiationOf<Self>, &(_, key): &Share) -> Result<(), OpenError> {
        self.authenticate(key)
    }

    fn finish(ours: Serial, &(theirs, _): &Share) -> Result<Cipher, OpenError> {
        Ok(Cipher::Exchanged([ours, theirs]))
    }
}
