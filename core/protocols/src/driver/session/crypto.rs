//! The handshake messages, and a trait for the cryptography that the handshake needs. A running
//! node implements the trait with real cryptography, and the model checker with symbolic values.

use core::fmt::Debug;

use serde::{Deserialize, Serialize};

use super::OpenError;
pub use super::parameters::Extensions;
use rumormill_contract::Peer;

use crate::keys::KeyId;

/// The cryptographic operations of the handshake. An implementation holds the cluster keys and a
/// secret that is unique to the process.
pub trait Crypto {
    /// The address of a node.
    type Peer: Peer;
    /// A single-use value that a node contributes to the key of a session. It consists of a serial
    /// number and a MAC under the secret of the process.
    type Token: Copy + Eq + Debug;
    /// A message authentication code.
    type Mac: Copy + Debug;
    /// The key of a session.
    type Cipher;

    /// The key with which this node begins handshakes.
    fn active_key(&self) -> KeyId;

    /// Whether the handshakes of this node lead to encrypted sessions.
    fn encrypts(&self) -> bool;

    /// Whether this node exchanges plaintext frames with peers that completed the handshake without
    /// a key.
    fn accepts_plaintext(&self) -> bool {
        !self.encrypts()
    }

    /// Creates a token that only this process can make. A responder's token is bound to the
    /// initiator's token and address.
    fn token(&self, number: u64, bound_to: Option<(Self::Token, Self::Peer)>) -> Self::Token;

    /// Extracts the number from a token, without verifying the token.
    fn number(token: &Self::Token) -> u64;

    /// Derives the session id from the responder's token.
    fn session_id(token: &Self::Token) -> SessionId;

    /// Authenticates a message with `key`, which must be the active key or the key of a packet that
    /// was just verified.
    fn sign(&self, key: KeyId, message: Message<Self::Token>) -> Signed<Self>;

    /// Checks that a packet was signed with one of the keys.
    ///
    /// # Errors
    /// When the key is unknown, or the MAC is wrong.
    fn verify(&self, packet: &Signed<Self>) -> Result<(), OpenError>;

    /// Derives the key of a session, if frames are encrypted.
    fn cipher(&self, key: KeyId, tokens: [Self::Token; 2]) -> Option<Self::Cipher>;
}

/// The identifier of a session between two nodes.
pub type SessionId = [u8; 4];

/// A message of the handshake. The first token is the initiator's, the second the responder's.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Message<T> {
    /// Begins a handshake, with the initiator's parameters.
    Hello(T, Extensions),
    /// Asks the initiator to prove its address.
    Challenge(T, T),
    /// Proves the initiator's address.
    Answer(T, T),
    /// Refuses a Hello, with the responder's parameters.
    Reject(T, Extensions),
}

/// A handshake message with its MAC.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Packet<T, M> {
    /// The id of the key that signed it.
    pub key: KeyId,
    /// The message.
    pub message: Message<T>,
    /// The message authentication code.
    pub mac: M,
}

/// A packet with the tokens and MACs of `C`.
pub type Signed<C> = Packet<<C as Crypto>::Token, <C as Crypto>::Mac>;

/// The role of a node in the handshake of a session.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Side {
    /// The node sent the Hello.
    Initiator,
    /// The node sent the Challenge.
    Responder,
}

/// The nonce of a datagram, unique within its session.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Nonce {
    /// The sender.
    pub side: Side,
    /// The packet number: how many datagrams the sender has sent before.
    pub number: u64,
}
