//! The messages of the Noise key exchange, and a trait for the cryptography that it needs. A
//! running node implements the trait with real cryptography, and the model checker with symbolic
//! values.
//!
//! The exchange follows the first two handshake messages: the initiator's Hello and the responder's
//! Challenge. The Challenge carries a *cookie*, which the initiator echoes in its Initiation to
//! prove its address. The responder then sends a Response.

use core::fmt::Debug;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use super::OpenError;
use super::crypto::{Crypto, SessionId};
use crate::keys::KeyId;

/// The unit in which the age of a session is counted.
pub const AGEING: Duration = Duration::from_secs(600);

/// Writes and reads the two messages of the Noise pattern `NNpsk0`.
pub trait KeyExchange: Crypto {
    /// The initiator's state between the messages, with its ephemeral key.
    type Initiator;
    /// The initiator's message: `-> psk, e` in Noise notation.
    type First: Copy + Eq + Debug;
    /// The responder's message (`<- e, ee`), with a MAC.
    type Second: Copy + Debug;

    /// Whether `key` is a secret cluster key. Unencrypted nodes also perform handshakes, but with a
    /// publicly known key. For that key, this returns false.
    fn is_secret(key: KeyId) -> bool;

    /// Writes the first message, with a new ephemeral key.
    ///
    /// # Errors
    /// When the key is unknown.
    fn initiate(
        &mut self,
        key: KeyId,
        cookie: Self::Token,
    ) -> Result<(Self::Initiator, Self::First), OpenError>;

    /// Reads the first message, and writes the second one with a new ephemeral key.
    ///
    /// # Errors
    /// When the message is not authentic. Detecting that costs no curve arithmetic, and changes no
    /// state.
    fn respond(
        &mut self,
        to: &InitiationOf<Self>,
    ) -> Result<(Self::Cipher, Self::Second), OpenError>;

    /// Checks the MAC of the second message. This rejects a forgery cheaply: Noise itself would
    /// notice it only after the expensive elliptic-curve arithmetic.
    ///
    /// # Errors
    /// When the key is unknown, or the MAC is wrong.
    fn verify_response(
        &self,
        to: &InitiationOf<Self>,
        second: &Self::Second,
    ) -> Result<(), OpenError>;

    /// Reads the second message.
    ///
    /// # Errors
    /// When it is not authentic.
    fn finish(initiator: Self::Initiator, second: &Self::Second)
    -> Result<Self::Cipher, OpenError>;
}

/// Proves the initiator's address, and begins the key exchange.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Initiation<T, F> {
    /// The id of the pre-shared key.
    pub key: KeyId,
    /// The responder's token, from its Challenge.
    pub cookie: T,
    /// The first Noise message. It also authenticates `key` and `cookie`, because they are part of
    /// the Noise prologue.
    pub first: F,
}

/// An Initiation with the tokens and messages of `C`.
pub type InitiationOf<C> = Initiation<<C as Crypto>::Token, <C as KeyExchange>::First>;

/// Completes the key exchange.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Response<S> {
    /// The session id, which is derived from the Initiation's cookie.
    pub id: SessionId,
    /// The Noise message.
    pub second: S,
}
