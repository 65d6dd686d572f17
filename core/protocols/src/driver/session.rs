//! Sessions: address validation, encryption and replay protection.
//!
//! Two nodes establish a session with a handshake of three datagrams: Hello, Challenge and Answer.
//! Their *frames* (encoded messages) are queued until it completes. Nodes whose [`Parameters`]
//! differ establish no session.
//!
//! Each session has its own key, derived from the cluster's key, the cluster's label, and a
//! single-use *token* from each node. With [`ForwardSecrecy`], a Noise key exchange of two
//! datagrams replaces the Answer and produces the session key.
//!
//! # Amplification
//!
//! A node sends no frames to an address until the handshake has validated it. Until then, a reply
//! is never longer than the datagram that it answers.
//!
//! # Without a key
//!
//! Nodes without a key use the same handshake, with MACs that any host can compute. So they validate their addresses,
//! and nothing else. Then they send frames in plaintext.

mod aead;
mod backlog;
// `crypto` and `handshake` are public for the model checker. They are not part of the stable API.
#[doc(hidden)]
pub mod crypto;
mod encryption;
mod envelope;
pub mod exchange;
mod format;
#[doc(hidden)]
pub mod handshake;
mod hint;
mod lookup;
#[cfg_attr(not(feature = "encryption"), path = "session/nnpsk0/absent.rs")]
mod nnpsk0;
pub mod noise;
mod opening;
mod outcome;
mod parameters;
mod ratchet;
mod rotation;
mod secrets;
mod translation;

use alloc::vec::Vec;

use backlog::Backlog;
use crypto::{Crypto as _, Extensions};
use format::{HEADER, TAG};
use handshake::{Handshake, Limits, Protection};
use lookup::Lookups;
use noise::Noise;
use rumormill_contract::util::budget;
use rumormill_contract::wire::{self, Label};
use rumormill_contract::{Peer as _, SocketPeer};
use secrets::Secrets;
use translation::Translation;

use super::{DriverConfig, Mismatch};
use crate::keys::KeyRing;

pub use encryption::{Encryption, ForwardSecrecy};
pub(super) use envelope::{Arrival, Envelope};
pub use format::HandshakeDatagram;
pub(super) use lookup::LookupReply;
pub use outcome::{OpenError, Opened, Sealed};
pub use parameters::Parameters;
pub use rotation::KeyState;

/// The encryption overhead of a datagram, in bytes.
pub const OVERHEAD: usize = HEADER + TAG;

/// The limits of the handshake. 8192 peers are more than a member list can hold, and cost a few
/// MiB. The timeout of 16 ticks (1.6 s) allows five transmissions of a Hello.
const LIMITS: Limits = Limits { peers: 8192, timeout: 16 };

/// A node was given keys, and this build cannot encrypt.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("keys were given, but this build cannot encrypt; enable the feature `encryption`")]
#[non_exhaustive]
pub struct EncryptionUnavailable;

/// The sessions of a node with others. It is a state machine without sockets, clocks and randomness.
#[derive(Debug)]
pub struct Sessions {
    ring: KeyRing,
    stage: Encryption,
    handshake: Handshake<Secrets>,
    noise: Noise<Secrets>,
    translation: Translation,
    lookups: Lookups,
    backlog: Backlog,
    /// The mismatch that the latest datagram revealed.
    mismatch: Option<(SocketPeer, Mismatch)>,
    /// The plaintext frames that were accepted although the node has a key.
    pub(super) plaintext_frames: u64,
}

impl Sessions {
    /// Creates the sessions of a node in the cluster named `label`.
    ///
    /// Without keys, the node validates addresses, but encrypts nothing. [`ForwardSecrecy`] is off,
    /// because it needs the clock of a [`Driver`](super::Driver).
    ///
    /// `secret` must be unpredictable, and new for each process. Reusing a secret would reuse
    /// nonces.
    ///
    /// # Errors
    /// When there are keys, and the feature `encryption` is off.
    pub fn new(
        keys: Option<&KeyRing>,
        label: Label,
        secret: &[u8; 32],
    ) -> Result<Self, EncryptionUnavailable> {
        if keys.is_some() && !cfg!(feature = "encryption") {
            return Err(EncryptionUnavailable);
        }
        let none = KeyRing::none();
        let keys = keys.unwrap_or(&none);
        Ok(Self {
            ring: keys.clone(),
            handshake: Handshake::new(Secrets::new(keys, label, secret), LIMITS),
            noise: Noise::default(),
            stage: Encryption::Require,
            translation: Translation::default(),
            lookups: Lookups::new(),
            backlog: Backlog::default(),
            mismatch: None,
            plaintext_frames: 0,
        })
    }

    pub(super) fn from_config(
        config: &DriverConfig,
        secret: &[u8; 32],
    ) -> Result<Self, EncryptionUnavailable> {
        let mut sessions = Self::new(config.keys.as_ref(), config.label, secret)?;
        let extensions = config.parameters.map(Extensions::from).unwrap_or_default();
        let secrecy = config.keys.as_ref().map_or(ForwardSecrecy::Off, |_| config.forward_secrecy);
        sessions.handshake.extensions =
            extensions.with_address(config.advertised).with_forward_secrecy(secrecy);
        sessions.handshake.limits.peers = config.budget.cap(budget::PEERS, LIMITS.peers);
        sessions.backlog.budget = config.budget;
        sessions.translation.address = config.advertised;
        sessions.set_stage(config.encryption);
        Ok(sessions)
    }

    /// Whether the node encrypts with a key.
    #[must_use]
    pub fn has_key(&self) -> bool {
        self.handshake.crypto.encrypts()
    }

    pub(super) fn can_decrypt(&self) -> bool {
        self.handshake.crypto.can_decrypt()
    }

    pub(super) fn accepts_plaintext(&self) -> bool {
        self.handshake.crypto.accepts_plaintext()
    }

    /// Encrypts a frame if the node has a key, and appends the datagram to `out`.
    pub fn seal(&mut self, to: SocketPeer, frame: &[u8], out: &mut Vec<u8>) -> Sealed {
        self.seal_parts(to, [frame, &[], &[]], out)
    }

    /// As [`seal`](Self::seal), for a frame in three parts.
    pub(super) fn seal_parts(
        &mut self,
        peer: SocketPeer,
        frame: [&[u8]; 3],
        out: &mut Vec<u8>,
    ) -> Sealed {
        // Key rotation frames, recognisable by their different magic bytes, must never be sent in
        // plaintext.
        let is_secret = !frame[0].starts_with(&wire::MAGIC) && self.can_decrypt();
        let to = peer.to_contact();
        if self.translation.needs_validation(to) {
            return Sealed::No;
        }
        let is_probe_due = self.translation.is_anonymous() && !self.is_handshaking();
        let protection = match self.handshake.protect(to) {
            Some(Protection::Plain) if is_secret => return Sealed::No,
            Some(protection) => protection,
            None => return Sealed::No,
        };
        let envelope = self.translation.towards(to).inspect(|envelope| envelope.write(out));
        // An envelope is a prefix that tells the peer this node's advertised address, despite NAT.
        // A frame for a contact (a bare address) may reach a process that has started since the
        // last handshake. That process may not understand envelopes, so repeat the handshake to
        // check.
        let mut needs_handshake = envelope.is_some() && peer.is_contact() || is_probe_due;
        match protection {
            Protection::Plain => frame.iter().for_each(|part| out.extend_from_slice(part)),
            Protection::Sealed { id, cipher, nonce, is_stale } => {
                let header = format::encode_header(id, nonce.number);
                let length: usize = frame.iter().map(|part| part.len()).sum();
                out.reserve(OVERHEAD + length);
                out.extend_from_slice(&header);
                let start = out.len();
                frame.iter().for_each(|part| out.extend_from_slice(part));
                let tag = cipher.seal(format::nonce(nonce), &header, &mut out[start..]);
                out.extend_from_slice(&tag);
                needs_handshake |= is_stale;
            }
        }
        if needs_handshake { Sealed::Renew } else { Sealed::Yes }
    }

    /// Begins a handshake, unless one has begun a moment ago. Returns the Hello to send.
    pub fn connect(&mut self, to: SocketPeer) -> Option<HandshakeDatagram> {
        let to = to.to_contact();
        if self.translation.needs_validation(to) && !self.handshake.is_connecting(to) {
            self.handshake.expire(to);
        }
        self.handshake.connect(to).as_ref().map(format::encode)
    }

    /// Queues a frame until the handshake completes. Returns false if no handshake is in progress, or the queue is
    /// full.
    #[must_use]
    pub fn wait(&mut self, to: SocketPeer, frame: &[u8]) -> bool {
        let to = to.to_contact();
        self.handshake.is_connecting(to) && self.backlog.push(to, frame)
    }

    /// Removes the queued frames for this peer that can now be [sent](Self::seal).
    pub fn take_waiting(&mut self, to: SocketPeer) -> Vec<Vec<u8>> {
        let to = to.to_contact();
        if !self.backlog.contains(to) {
            return Vec::new();
        }
        let must_wait = self.translation.needs_validation(to) || self.handshake.is_connecting(to);
        if must_wait { Vec::new() } else { self.backlog.take(to) }
    }

    /// The number of frames queued for handshakes.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.backlog.len()
    }

    /// Whether [`tick`](Self::tick) has something to do.
    #[must_use]
    pub fn is_handshaking(&self) -> bool {
        self.handshake.has_attempts() || self.noise.has_initiated()
    }

    /// Retransmits and times out handshakes. Call it every 100 ms. Returns the number of frames that were dropped
    /// because a peer has not answered.
    pub fn tick(&mut self, mut send: impl FnMut(SocketPeer, HandshakeDatagram)) -> usize {
        let mut dropped = 0;
        for to in self.handshake.tick(|to, packet| send(to, format::encode(packet))) {
            self.follow_timeout(to);
            self.note_silent_backend(to);
            dropped += self.backlog.take(to).len();
        }
        self.noise.tick(&self.handshake, |to, it| send(to, format::encode_initiation(it)));
        dropped
    }

    /// Whether [`age`](Self::age) has something to do.
    pub(super) fn is_ageing(&self) -> bool {
        self.handshake.is_ageing()
    }

    /// Adds one [`exchange::AGEING`] interval to the age of each session with forward secrecy, and
    /// drops the sessions that have expired.
    pub(super) fn age(&mut self) {
        self.noise.age(&mut self.handshake);
    }

    /// Whether the session with this peer has forward secrecy; `None` without a session.
    pub fn has_forward_secrecy(&self, peer: SocketPeer) -> Option<bool> {
        self.handshake.has_forward_secrecy(peer.to_contact())
    }

    /// The peer whose settings prevent a session, if the latest datagram has shown one.
    pub(super) fn take_mismatch(&mut self) -> Option<(SocketPeer, Mismatch)> {
        self.mismatch.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::Key;

    #[test]
    fn keys_need_the_feature_encryption() {
        let keys = KeyRing::new(Key::from_bytes([1; 32]));
        let sessions = Sessions::new(Some(&keys), Label::default(), &[2; 32]);
        let encrypts = sessions.ok().map(|sessions| sessions.has_key());
        assert_eq!(encrypts, cfg!(feature = "encryption").then_some(true));
    }

    /// Two nodes, of which the first has completed a handshake with the second.
    #[cfg(feature = "encryption")]
    fn connected() -> ([Sessions; 2], SocketPeer) {
        let keys = KeyRing::new(Key::from_bytes([1; 32]));
        let new = |secret| Sessions::new(Some(&keys), Label::default(), &[secret; 32]);
        let (mut both, to) =
            ([1, 2].map(|it| new(it).expect("it can encrypt")), ([192, 0, 2, 1], 1));
        let to = SocketPeer::contact(to.into());
        let hello = both[0].connect(to);
        shake_hands(&mut both, to, hello);
        (both, to)
    }

    #[cfg(feature = "encryption")]
    fn shake_hands(both: &mut [Sessions; 2], to: SocketPeer, mut next: Option<HandshakeDatagram>) {
        for receiver in [1, 0, 1] {
            let opened = both[receiver].open(&mut next.expect("a reply"), to.address());
            let Ok(Opened::Handshake { reply }) = opened else { panic!("{opened:?}") };
            next = reply;
        }
    }

    #[cfg(feature = "encryption")]
    #[test]
    fn a_session_stops_sending_at_its_limit_until_a_handshake_succeeds() {
        let (mut both, to) = connected();
        let usable = core::iter::from_fn(|| both[0].handshake.protect(to).map(drop));
        assert_eq!(usable.take(1 << 24).count(), 1 << 23);
        let mut out = Vec::new();
        assert_eq!((both[0].seal(to, b"rm", &mut out), out.len()), (Sealed::No, 0));

        (0..LIMITS.timeout).for_each(|_| _ = both[0].tick(|_, _| {}));
        let hello = both[0].connect(to);
        shake_hands(&mut both, to, hello);
        assert_eq!(both[0].seal(to, b"rm", &mut out), Sealed::Yes);
        assert!(both[1].open(&mut out, to.address()).is_ok());
    }

    #[cfg(feature = "encryption")]
    #[test]
    fn a_frame_of_key_rotation_is_never_sent_in_plaintext() {
        let (mut both, to) = connected();
        (0..LIMITS.timeout).for_each(|_| _ = both[0].tick(|_, _| {}));
        both[0].set_stage(Encryption::Allow);
        both[1].set_stage(Encryption::Prefer);
        let mut hello = None;
        both[0].tick(|_, datagram| hello = Some(datagram));
        shake_hands(&mut both, to, hello);
        let sessions = &mut both[1];
        let mut out = Vec::new();
        let key_frame = crate::driver::rotation::frame::KEY_MAGIC;
        assert_eq!(sessions.seal(to, &key_frame, &mut out), Sealed::No);
        assert_eq!((sessions.seal(to, b"rm", &mut out), &out[..]), (Sealed::Yes, &b"rm"[..]));
    }
}
