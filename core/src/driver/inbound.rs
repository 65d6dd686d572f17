//! Turns datagrams into messages: the handshake, decryption and decoding.

use core::net::SocketAddr;
use core::ops::Range;
use core::time::Duration;

use bytes::{Bytes, BytesMut};

use super::Driver;
use crate::driver::rotation::frame::KEY_MAGIC;
use crate::driver::session::{Arrival, OpenError, Opened, Sessions};
use crate::driver::{Mismatch, Refused};
use crate::wire::{DEFAULT_MAX_DATAGRAM, MAGIC, Wire};
use crate::{Peer, Protocol, SocketPeer};

/// Frames share an allocation of this size, in bytes; a longer frame has its own. So a payload that the
/// application keeps holds no more memory than its frame, or than one of default length.
const SHARED: usize = DEFAULT_MAX_DATAGRAM;

/// Why a datagram did not reach the state machine.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Dropped {
    /// The session layer rejected it.
    #[error(transparent)]
    Session(OpenError),
    /// It contains no valid frame for this node.
    #[error(transparent)]
    Frame(Refused),
}

impl<X: Protocol<SocketPeer, Message: Wire>> Driver<X> {
    /// As [`handle_datagram`](Self::handle_datagram), but returns the message, for a caller that filters messages.
    pub fn receive(
        &mut self,
        now: Duration,
        source: SocketAddr,
        datagram: &mut [u8],
    ) -> Option<(SocketPeer, X::Message)> {
        self.receive_as(now, source, datagram)
    }

    /// As [`receive`](Self::receive), for a caller with messages of its own.
    pub(crate) fn receive_as<M: Wire>(
        &mut self,
        now: Duration,
        source: SocketAddr,
        datagram: &mut [u8],
    ) -> Option<(SocketPeer, M)> {
        self.dropped = None;
        let (source, opened) = match Arrival::read(source, datagram) {
            Ok((arrival, start)) => {
                let opened = self.open(now, &arrival, &mut datagram[start..]);
                let shift = |frame: Range<usize>| start + frame.start..start + frame.end;
                // Only an accepted datagram is known to come from the address in its envelope.
                let sender = if opened.is_ok() { arrival.sender().address() } else { source };
                (sender, opened.map(|frame| frame.map(shift)))
            }
            Err(error) => (source, Err(error.into())),
        };
        let Some(opened) = opened.transpose() else {
            self.counters.incoming.greetings += 1;
            return None;
        };
        self.counters.incoming.datagrams += 1;
        self.counters.incoming.bytes += datagram.len() as u64;
        let frame = opened.map_err(|why| self.reject(now, source, Dropped::Session(why))).ok()?;
        let frame = &mut datagram[frame];
        if self.is_encrypted() && frame.starts_with(&KEY_MAGIC) {
            frame[..MAGIC.len()].copy_from_slice(&MAGIC);
            let (from, frame) = self.admit(now, source, &Bytes::copy_from_slice(frame))?;
            self.with_keys(now, |keys| keys.handle_frame(from, frame));
            return None;
        }
        let frame = copy(frame, &mut self.frames);
        let (from, message) = self.admit(now, source, &frame)?;
        if self.sessions.credit(from, &frame) {
            self.outbound.send_waiting(&mut self.sessions, from);
        }
        Some((from, message))
    }

    /// Returns the position of the frame in a datagram, or `None` for a handshake datagram.
    fn open(
        &mut self,
        now: Duration,
        arrival: &Arrival,
        datagram: &mut [u8],
    ) -> Result<Option<Range<usize>>, OpenError> {
        let from = arrival.sender();
        let is_own = from == self.node.me().to_contact();
        if from.is_nowhere() || is_own && !self.sessions.may_end_own_check(datagram) {
            return Err(OpenError::Source);
        }
        let (reply, opened) = match self.sessions.open_arrived(datagram, arrival) {
            Ok(Opened::Frame(frame)) => return Ok(Some(frame)),
            Ok(Opened::Greeting { reply }) => (reply, Ok(None)),
            Err(error) => (Sessions::error_reply(datagram, error), Err(error)),
        };
        if let Some((peer, mismatch)) = self.sessions.take_mismatch() {
            self.mismatches.report(now, peer.address(), mismatch);
        }
        // An envelope of any host must not direct a reply to a third one.
        let to = if opened.is_ok() { from } else { arrival.source };
        if let Some(reply) = reply.filter(|_| !to.is_nowhere()) {
            let envelope = self.sessions.reply_envelope(arrival);
            self.outbound.queue.push_handshake(to, envelope, &reply);
            if opened == Err(OpenError::NoSession) {
                let spare = datagram.len().saturating_sub(2 * reply.len());
                if let Some(envelope) = self.sessions.unknown_envelope(arrival, spare) {
                    self.outbound.queue.push_handshake(to, Some(envelope), &reply);
                }
            }
        }
        self.outbound.send_waiting(&mut self.sessions, from);
        self.arm_handshake_timer(now);
        opened
    }

    /// Decodes a frame, unless the gate refuses it.
    fn admit<M: Wire>(
        &mut self,
        now: Duration,
        source: SocketAddr,
        frame: &Bytes,
    ) -> Option<(SocketPeer, M)> {
        let admitted = self.gate.admit(frame, source);
        match &admitted {
            Ok(_) => self.counters.incoming.accepted += 1,
            Err(reason) => self.reject(now, source, Dropped::Frame(*reason)),
        }
        admitted.ok()
    }

    fn reject(&mut self, now: Duration, source: SocketAddr, reason: Dropped) {
        let refused = &mut self.counters.incoming.refused;
        match &reason {
            Dropped::Session(reason) => refused.count_unopened(reason),
            Dropped::Frame(reason) => refused.count(reason),
        }
        if let Some(mismatch) = Mismatch::of(reason) {
            self.mismatches.report(now, source, mismatch);
        }
        self.dropped = Some(reason);
    }
}

/// Copies a frame out of the caller's buffer. The memory is used again if nothing of it was kept.
fn copy(frame: &[u8], memory: &mut BytesMut) -> Bytes {
    if frame.len() > SHARED {
        return Bytes::copy_from_slice(frame);
    }
    if !memory.try_reclaim(frame.len()) {
        *memory = BytesMut::with_capacity(SHARED);
    }
    memory.extend_from_slice(frame);
    memory.split().freeze()
}
