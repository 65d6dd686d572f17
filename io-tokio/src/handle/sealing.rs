//! Sessions: the handshake and the encryption of [`rumormill_core::driver::session`], with a secret from the
//! operating system.
//!
//! Kept for compatibility. New code uses [`Sessions`] directly.

use std::net::SocketAddr;

use rumormill_core::SocketPeer;
use rumormill_core::driver::session::{Due, Sessions};
use rumormill_core::wire::Label;

use crate::storage::keys::{Key, KeyId, KeyRing};
use crate::system::random;

pub use rumormill_core::driver::session::{
    HandshakeDatagram, KeyState, OVERHEAD, OpenError, Opened, Sealed,
};
#[doc(hidden)]
pub use rumormill_core::driver::session::{HandshakeDatagram as Greeting, OpenError as Barred};
pub use rumormill_core::keys::KeyRefused;

/// A wrapper of [`Sessions`], kept for compatibility.
#[derive(Debug)]
pub struct Sealing(Sessions);

impl Sealing {
    /// A node of this cluster that has these keys.
    #[must_use]
    pub fn new(keys: &KeyRing, label: Label) -> Self {
        Self::with_secret(keys, label, &random())
    }

    /// As [`new`](Self::new), with a given secret, which must be unpredictable and never reused.
    #[must_use]
    pub fn with_secret(keys: &KeyRing, label: Label, secret: &[u8; 32]) -> Self {
        Self(Sessions::new(Some(&keys.0), label, secret).expect("this crate enables encryption"))
    }

    /// A node of this cluster without a key. It validates the addresses of others, and encrypts nothing.
    #[must_use]
    pub fn without_key(label: Label) -> Self {
        Self(Sessions::new(None, label, &random()).expect("it needs no encryption"))
    }

    /// What to send back for a datagram with [`OpenError::NoSession`].
    #[must_use]
    pub fn unknown(datagram: &[u8]) -> Option<HandshakeDatagram> {
        Sessions::error_reply(datagram, OpenError::NoSession)
    }

    /// See [`Sessions::has_key`].
    #[must_use]
    pub fn has_key(&self) -> bool {
        self.0.has_key()
    }

    /// See [`Sessions::seal`].
    pub fn seal(&mut self, to: SocketPeer, frame: &[u8], out: &mut Vec<u8>) -> Sealed {
        self.0.seal(to, frame, out)
    }

    /// See [`Sessions::connect`].
    pub fn greet(&mut self, to: SocketPeer) -> Option<HandshakeDatagram> {
        self.0.connect(to)
    }

    /// See [`Sessions::wait`].
    #[must_use]
    pub fn wait(&mut self, to: SocketPeer, frame: &[u8]) -> bool {
        self.0.wait(to, frame)
    }

    /// See [`Sessions::take_waiting`].
    pub fn take_waiting(&mut self, to: SocketPeer) -> Vec<Vec<u8>> {
        self.0.take_waiting(to)
    }

    /// See [`Sessions::waiting`].
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.0.waiting()
    }

    /// See [`Sessions::is_handshaking`].
    #[must_use]
    pub fn is_greeting(&self) -> bool {
        self.0.is_handshaking()
    }

    /// See [`Sessions::tick`].
    pub fn tick(&mut self, mut send: impl FnMut(SocketPeer, &HandshakeDatagram)) -> usize {
        self.0.tick(|to, due| {
            if let Due::Handshake(datagram) = due {
                send(to, datagram);
            }
        })
    }

    /// See [`Sessions::open`].
    pub fn open(&mut self, datagram: &mut [u8], source: SocketAddr) -> Result<Opened, OpenError> {
        self.0.open(datagram, source)
    }

    /// See [`Sessions::keys`].
    #[must_use]
    pub fn keys(&self) -> Vec<KeyState> {
        self.0.keys()
    }

    /// See [`Sessions::install`].
    pub fn install(&mut self, key: &Key) -> Result<(), KeyRefused> {
        self.0.install(key)
    }

    /// See [`Sessions::activate`].
    pub fn activate(&mut self, id: KeyId) -> Result<(), KeyRefused> {
        self.0.activate(id)
    }

    /// See [`Sessions::retire`].
    pub fn retire(&mut self, id: KeyId) -> Result<(), KeyRefused> {
        self.0.retire(id)
    }

    /// See [`Sessions::replace`].
    pub fn replace(&mut self, keys: &KeyRing) {
        self.0.replace(&keys.0);
    }
}
