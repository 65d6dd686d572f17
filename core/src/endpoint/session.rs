//! Sessions: address validation, encryption and replay protection.
//!
//! Two nodes agree on a session by a handshake of three datagrams (Hello, Challenge, Answer), while their frames wait.
//! Each session has a key of its own, derived from the cluster's key, its label, and a token of each node. Nodes whose
//! [`Parameters`] differ form no session.
//!
//! # Amplification
//!
//! A node sends no frame to an address that has not answered. To datagrams from there it responds with no more bytes
//! than it received. [`DriverConfig::accept_unvalidated`] replaces this rule by a budget.
//!
//! # Without a key
//!
//! Nodes without a key use the same handshake, with MACs that any host can compute. So they validate their addresses,
//! and nothing else. Then they send frames in plaintext.

mod aead;
mod backlog;
// These two are public for the model checker, and no part of the stable API.
#[doc(hidden)]
pub mod crypto;
mod format;
#[doc(hidden)]
pub mod handshake;
mod hint;
mod outcome;
mod parameters;
mod rotation;
mod secrets;
mod unvalidated;

use alloc::vec::Vec;
use core::net::SocketAddr;

use bytes::Bytes;

use super::{DriverConfig, Gate, Mismatch};
use crate::keys::KeyRing;
use crate::wire::{self, Label, Malformed};
use crate::{Peer as _, SocketPeer};
use backlog::Backlog;
use crypto::Crypto as _;
use format::{HEADER, Kind, PREFIX, Packet, TAG};
use handshake::{Handshake, Limits, Protection};
use secrets::Secrets;
use unvalidated::Budget;

pub use format::HandshakeDatagram;
pub use outcome::{Due, OpenError, Opened, Sealed};
pub use parameters::Parameters;
pub use rotation::KeyState;

/// The encryption overhead of a datagram, in bytes.
pub const OVERHEAD: usize = HEADER + TAG;

/// Our choice: more peers than a member list can hold, in a few MiB; five Hellos in 1.6 seconds.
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
    handshake: Handshake<Secrets>,
    backlog: Backlog,
    /// Only a node without a key can have one.
    unvalidated: Option<Budget>,
    /// The mismatch that the latest datagram revealed.
    mismatch: Option<(SocketPeer, Mismatch)>,
}

impl Sessions {
    /// A node of the cluster with this label. Without keys it validates addresses, and encrypts nothing.
    ///
    /// `secret` must be unpredictable, and new for each process: with that of an earlier one, nonces are used twice.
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
            backlog: Backlog::default(),
            unvalidated: None,
            mismatch: None,
        })
    }

    pub(super) fn from_config(
        config: &DriverConfig,
        gate: Gate,
        secret: &[u8; 32],
    ) -> Result<Self, EncryptionUnavailable> {
        let mut sessions = Self::new(config.keys.as_ref(), config.label, secret)?;
        sessions.handshake.extensions = config.parameters.map(Into::into).unwrap_or_default();
        if config.accept_unvalidated && config.keys.is_none() {
            sessions.unvalidated = Some(Budget::new(gate));
        }
        Ok(sessions)
    }

    /// Whether the node has a key.
    #[must_use]
    pub fn has_key(&self) -> bool {
        self.handshake.crypto.encrypts()
    }

    /// Encrypts a frame if the node has a key, and appends the datagram to `out`.
    pub fn seal(&mut self, to: SocketPeer, frame: &[u8], out: &mut Vec<u8>) -> Sealed {
        let to = to.to_contact();
        let on_credit =
            || self.unvalidated.as_mut()?.spend(to, frame.len()).then_some(Protection::Plain);
        match self.handshake.protect(to).or_else(on_credit) {
            None => Sealed::No,
            Some(Protection::Plain) => {
                out.extend_from_slice(frame);
                Sealed::Yes
            }
            Some(Protection::Sealed { id, cipher, nonce, is_stale }) => {
                let header = format::encode_header(id, nonce.number);
                out.reserve(OVERHEAD + frame.len());
                out.extend_from_slice(&header);
                let start = out.len();
                out.extend_from_slice(frame);
                let tag = cipher.seal(format::nonce(nonce), &header, &mut out[start..]);
                out.extend_from_slice(&tag);
                if is_stale { Sealed::Renew } else { Sealed::Yes }
            }
        }
    }

    /// Begins a handshake, unless one has begun a moment ago. Returns the Hello to send.
    pub fn connect(&mut self, to: SocketPeer) -> Option<HandshakeDatagram> {
        self.handshake.connect(to.to_contact()).as_ref().map(format::encode)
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
        match &self.unvalidated {
            _ if !self.backlog.contains(to) => Vec::new(),
            _ if !self.handshake.is_connecting(to) => self.backlog.take(to, usize::MAX),
            Some(budget) => self.backlog.take(to, budget.credit(to)),
            None => Vec::new(),
        }
    }

    /// The number of frames queued for handshakes.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.backlog.len()
    }

    /// Whether [`tick`](Self::tick) has something to do.
    #[must_use]
    pub fn is_handshaking(&self) -> bool {
        self.handshake.has_attempts()
    }

    /// Retransmits and times out handshakes. Call it every 100 ms. Returns the number of frames that were dropped
    /// because a peer has not answered.
    pub fn tick(&mut self, mut send: impl FnMut(SocketPeer, Due<'_>)) -> usize {
        let mut dropped = 0;
        for to in
            self.handshake.tick(|to, packet| send(to, Due::Handshake(&format::encode(packet))))
        {
            if let Some(budget) = &self.unvalidated {
                for frame in self.backlog.take(to, budget.allowance()) {
                    send(to, Due::Frame(&frame));
                }
                if self.backlog.note_timeout(to)
                    && let Some(hello) = self.connect(to)
                {
                    send(to, Due::Handshake(&hello));
                    continue;
                }
            }
            dropped += self.backlog.take(to, usize::MAX).len();
        }
        dropped
    }

    /// Decrypts a datagram in place, if it is encrypted.
    ///
    /// # Errors
    /// If it fails authentication, is not addressed to this process, or is a replay.
    pub fn open(&mut self, datagram: &mut [u8], source: SocketAddr) -> Result<Opened, OpenError> {
        let from = SocketPeer::contact(source);
        let reply = match Kind::of(datagram)? {
            Kind::Sealed if !self.has_key() => return Err(OpenError::Encrypted),
            Kind::Plain if self.has_key() => return Err(OpenError::NotEncrypted),
            Kind::Sealed => return self.open_sealed(datagram, from),
            Kind::Plain => return self.open_plain(datagram, from),
            Kind::Hello | Kind::Challenge | Kind::Answer | Kind::Reject => {
                self.on_packet(datagram, from)?
            }
            Kind::Unknown => self.on_unknown(datagram, from)?,
            Kind::Hint => self.on_hint(datagram).map(|()| None)?,
        };
        Ok(Opened::Greeting { reply: reply.as_ref().map(format::encode) })
    }

    /// What to send back for a datagram that [`open`](Self::open) has refused.
    #[must_use]
    pub fn error_reply(datagram: &[u8], error: OpenError) -> Option<HandshakeDatagram> {
        if error != OpenError::NoSession {
            return hint::encode(datagram, error);
        }
        let is_plain = datagram.starts_with(&wire::MAGIC);
        let session = if is_plain { &[] } else { datagram.get(PREFIX..HEADER)? };
        Some(format::datagram(Kind::Unknown, &[session]))
    }

    /// Gives credit for a valid frame, if its source is not validated. Returns whether it did.
    pub(super) fn credit(&mut self, from: SocketPeer, frame: &Bytes) -> bool {
        let from = from.to_contact();
        let budget = self.unvalidated.as_mut().filter(|_| !self.handshake.is_validated(from));
        budget.map(|budget| budget.earn(from, frame)).is_some()
    }

    /// The peer whose settings prevent a session, if the latest datagram has shown one.
    pub(super) fn take_mismatch(&mut self) -> Option<(SocketPeer, Mismatch)> {
        self.mismatch.take()
    }

    fn open_sealed(&mut self, datagram: &mut [u8], from: SocketPeer) -> Result<Opened, OpenError> {
        let Some((header, body)) = datagram.split_first_chunk_mut() else {
            let is_known = self.handshake.is_validated(from);
            return Err(if is_known { Malformed::Garbled.into() } else { OpenError::NoSession });
        };
        let (id, number) = format::decode_header(header);
        let length = self.handshake.on_sealed(from, id, number, |cipher, nonce| {
            if body.len() < TAG {
                return Err(Malformed::Garbled.into());
            }
            cipher.open(format::nonce(nonce), header, body).ok_or(OpenError::Forged)
        })?;
        Ok(Opened::Frame(HEADER..HEADER + length))
    }

    fn open_plain(&mut self, frame: &[u8], from: SocketPeer) -> Result<Opened, OpenError> {
        if !self.handshake.on_plain(from) && self.unvalidated.is_none() {
            return Err(OpenError::NoSession);
        }
        Ok(Opened::Frame(0..frame.len()))
    }

    fn on_packet(
        &mut self,
        datagram: &[u8],
        from: SocketPeer,
    ) -> Result<Option<Packet>, OpenError> {
        let received = self.handshake.on_packet(from, &format::decode(datagram)?)?;
        let ours = self.handshake.extensions;
        self.mismatch = received
            .conflict
            .and_then(|(peer, theirs)| Some((peer, ours.lasting_mismatch(theirs)?)));
        Ok(received.reply)
    }

    fn on_unknown(
        &mut self,
        datagram: &[u8],
        from: SocketPeer,
    ) -> Result<Option<Packet>, OpenError> {
        if self.has_key() {
            let header = datagram.try_into().map_err(|_| Malformed::Garbled)?;
            return self.handshake.on_unknown(from, Some(format::decode_header(header).0));
        }
        let had_credit = self.unvalidated.as_mut().is_some_and(|budget| budget.revoke(from));
        if had_credit && !self.handshake.is_validated(from) {
            return Ok(None);
        }
        self.handshake.on_unknown(from, None)
    }

    fn on_hint(&mut self, datagram: &[u8]) -> Result<(), OpenError> {
        let (token, mismatch) = hint::decode(datagram, self.handshake.crypto.active_key())?;
        let peer = self.handshake.destination_of(token)?;
        self.mismatch = self.handshake.is_connecting(peer).then_some((peer, mismatch));
        Ok(())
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
}
