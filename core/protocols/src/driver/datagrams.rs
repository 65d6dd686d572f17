//! Turns frames into datagrams and back. This layer runs the handshake, encryption and key
//! rotation.
//!
//! A *frame* is an encoded message with its header. A datagram carries either one frame, possibly
//! encrypted, or a handshake message. It may begin with an *envelope*, which states the sender's
//! advertised address in case NAT has changed the source address.
//!
//! A *path* is the reliable, congestion-controlled channel to one peer, which is built on this
//! layer. Each *packet* of a path travels in one frame.

use core::net::SocketAddr;
use core::ops::Range;
use core::time::Duration;

use bytes::{Bytes, BytesMut};
use rumormill_contract::util::buffer::copy_into;
use rumormill_contract::wire::{DEFAULT_MAX_DATAGRAM, Header, MAGIC, Wire, Writer};
use rumormill_contract::{Peer, SocketPeer};

use super::mismatch::Mismatches;
use super::outbound::Outbound;
use super::rotation::frame::KEY_MAGIC;
use super::rotation::{Keys, RotationHost};
use super::session::exchange::AGEING;
use super::session::{Arrival, Encryption, LookupReply, OpenError, Opened, Sessions};
use super::transmit::Transmits;
use super::{
    Counters, DriverConfig, DriverError, FrameFilter, Mismatch, Refused, SendFailure, Transmit,
    Work,
};
use crate::keys::KeyRing;
use crate::protocols::key_rotation;

/// The time between two calls of [`Sessions::tick`].
const HANDSHAKE_TICK: Duration = Duration::from_millis(100);

/// The size of the buffers into which received frames are copied. Short frames share a buffer, and
/// a longer frame gets its own. If the application keeps a payload, its whole buffer stays
/// allocated, so the buffers are small.
const SHARED: usize = DEFAULT_MAX_DATAGRAM;

/// Why a datagram did not reach the state machine.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Dropped {
    /// The session layer rejected the datagram.
    #[error(transparent)]
    Session(OpenError),
    /// The datagram contains no valid frame for this node.
    #[error(transparent)]
    Frame(Refused),
}

/// The layer between a node's protocols and its socket.
///
/// Several methods take the node's `neighbors`, because key rotation reports how many of them still
/// use an old key.
pub struct Datagrams {
    me: SocketPeer,
    sessions: Sessions,
    /// When handshakes are retransmitted, if any are under way.
    handshake_deadline: Option<Duration>,
    /// When the age of the sessions is next incremented. `None` if no session has a limited
    /// lifetime.
    ageing_deadline: Option<Duration>,
    gate: FrameFilter,
    /// The size limit for a frame that carries a path's packet. It exceeds `max_datagram` only if
    /// path MTU discovery is on.
    pub max_packet: usize,
    /// The memory that the payloads of received frames share.
    frames: BytesMut,
    outbound: Outbound,
    /// The peers whose settings differ from this node's.
    pub mismatches: Mismatches,
    /// Why the latest datagram was dropped, if it was.
    pub dropped: Option<Dropped>,
    /// A seed, and the node that has just answered its [lookup](Self::look_up).
    pub lookup_answer: Option<(SocketPeer, SocketPeer)>,
    counters: Counters,
    rotation: RotationHost,
}

impl Datagrams {
    /// Starts without sessions. Fails if the settings are invalid.
    pub fn new(
        config: &DriverConfig,
        me: SocketPeer,
        secret: &[u8; 32],
    ) -> Result<Self, DriverError> {
        let DriverConfig { label, max_datagram, .. } = config;
        let epoch = me.epoch();
        config.validate(epoch)?;
        let gate = FrameFilter { label: *label, epoch, max_datagram: *max_datagram };
        Ok(Self {
            me,
            sessions: Sessions::from_config(config, secret)?,
            handshake_deadline: None,
            ageing_deadline: None,
            gate,
            max_packet: *max_datagram,
            frames: BytesMut::new(),
            outbound: Outbound::new(config, epoch),
            mismatches: Mismatches::default(),
            dropped: None,
            lookup_answer: None,
            counters: Counters::default(),
            rotation: RotationHost::new(me, config.keys.as_ref()),
        })
    }

    /// Begins a handshake without a message.
    pub fn connect(&mut self, now: Duration, to: SocketPeer) {
        self.outbound.connect(&mut self.sessions, to);
        self.arm_handshake_timer(now);
    }

    /// Asks the node at a seed's address for the address that it advertises.
    ///
    /// A balancer sends all datagrams from one port to the same backend, so a virtual seed is looked
    /// up from a new port. An unanswered lookup is repeated from both a new port and the node's own:
    /// the seed may be a balancer with a dead backend, or a firewall may block other ports.
    pub fn look_up(&mut self, seed: SocketPeer, is_virtual: bool) {
        let is_repeated = !self.sessions.begin_lookup(seed);
        if is_virtual || is_repeated {
            let position = self.outbound.queue.end();
            self.outbound.push_lookup(&self.sessions, seed);
            self.outbound.queue.prefer_new_port(position);
        }
        if !is_virtual || is_repeated {
            self.outbound.push_lookup(&self.sessions, seed);
        }
    }

    /// Whether the node behind a virtual seed has not answered at the address that it advertises.
    pub fn has_silent_backend(&self, seed: SocketPeer) -> bool {
        self.sessions.has_silent_backend(seed)
    }

    /// Ends the lookups of addresses that are no longer seeds.
    pub fn retain_lookups(&mut self, is_seed: impl Fn(&SocketPeer) -> bool) {
        self.sessions.retain_lookups(is_seed);
    }

    /// Encodes a message once, and queues it for each destination.
    pub fn send(&mut self, now: Duration, to: &[SocketPeer], message: &impl Wire) {
        self.age_sessions(now);
        self.outbound.send(&mut self.sessions, MAGIC, to, message, &mut self.counters.outgoing);
        self.arm_handshake_timer(now);
    }

    /// Sends a packet of a path: the bytes that `encode` writes, followed by the slice that it
    /// returns. The slice is copied only once.
    pub fn send_with<'a>(
        &mut self,
        now: Duration,
        to: &[SocketPeer],
        is_paced: bool,
        encode: impl FnOnce(&mut Writer<'_>) -> &'a [u8],
    ) {
        self.age_sessions(now);
        let first = self.outbound.queue.end();
        let tail = encode(&mut self.outbound.begin(MAGIC));
        self.outbound.finish(
            &mut self.sessions,
            to,
            tail,
            self.max_packet,
            &mut self.counters.outgoing,
        );
        if is_paced {
            self.outbound.queue.mark_paced(first);
        }
        self.arm_handshake_timer(now);
    }

    /// Handles the timers of handshakes and of key rotation that are due.
    pub fn handle_timeout(&mut self, now: Duration, neighbors: &[SocketPeer]) {
        self.age_sessions(now);
        if self.handshake_deadline.take_if(|deadline| *deadline <= now).is_some() {
            self.outbound.retransmit_handshakes(&mut self.sessions, &mut self.counters.outgoing);
            self.arm_handshake_timer(now);
        }
        self.with_keys(now, neighbors, |keys| keys.handle_timeout());
    }

    /// When [`handle_timeout`](Self::handle_timeout) is due next.
    pub fn deadline(&self) -> Option<Duration> {
        self.rotation
            .deadline()
            .into_iter()
            .chain(self.handshake_deadline)
            .chain(self.ageing_deadline)
            .min()
    }

    /// Takes up to `max_datagrams` datagrams for one destination.
    pub fn poll_transmit(&mut self, max_datagrams: usize) -> Option<Transmit<'_>> {
        self.outbound.queue.pop(max_datagrams, &mut self.counters.outgoing)
    }

    /// The transmit queue hands out its datagrams in batches called *rounds*. Frees the current
    /// round if all its datagrams have been polled, and returns `false` if some remain.
    pub fn end_round(&mut self) -> bool {
        self.outbound.queue.end_round()
    }

    /// Moves the queued datagrams to `transmits`. Returns whether there are any to send.
    pub fn take_transmits(&mut self, transmits: &mut Transmits) -> bool {
        transmits.refill(&mut self.outbound.queue, &mut self.counters.outgoing)
    }

    /// Whether a datagram is queued.
    pub fn has_transmit(&self) -> bool {
        !self.outbound.queue.is_empty()
    }

    /// Whether so many datagrams are queued that the caller should send them before it handles more input.
    pub fn should_transmit(&self) -> bool {
        self.outbound.queue.is_above_high_water()
    }

    /// Counts a failure to send the latest transmit.
    pub fn transmit_failed(&mut self, failure: SendFailure) {
        self.outbound.queue.fail(failure, &mut self.counters.outgoing);
    }

    /// Counts a failure to receive from the socket.
    pub fn receive_failed(&mut self) {
        self.counters.incoming.failures += 1;
    }

    /// The number of frames above `max_datagram` that were queued for sending.
    pub fn large_frames(&self) -> u64 {
        self.outbound.large_frames
    }

    /// The number of frames that wait for a session.
    pub fn waiting(&self) -> usize {
        self.sessions.waiting()
    }

    /// Whether the node encrypts the sessions that it initiates.
    pub fn is_encrypted(&self) -> bool {
        self.sessions.has_key()
    }

    /// Whether the session with this peer lacks forward secrecy, or the peer was refused for lacking it.
    pub fn lacks_forward_secrecy(&self, peer: SocketPeer) -> bool {
        let was_refused =
            || self.mismatches.contains(peer.address(), Mismatch::ForwardSecrecy { ours: true });
        self.sessions.has_forward_secrecy(peer).map_or_else(was_refused, |has| !has)
    }

    /// The node's keys, if it has any.
    pub fn key_ring(&self) -> Option<&KeyRing> {
        self.sessions.can_decrypt().then(|| self.sessions.key_ring())
    }

    /// Moves on to another stage of encryption.
    pub fn set_encryption(&mut self, now: Duration, stage: Encryption) {
        self.sessions.set_stage(stage);
        self.arm_handshake_timer(now);
    }

    /// The frames that were accepted in plaintext although the node has a key.
    pub fn plaintext_frames(&self) -> u64 {
        self.sessions.plaintext_frames
    }

    /// Takes a peer's report that it cannot reach this node's advertised address. Returns the
    /// address from which that peer sees this node's datagrams arrive.
    pub fn poll_unreachable(&mut self) -> Option<SocketAddr> {
        self.sessions.take_unreachable()
    }

    /// Lets `act` read or change the keys. Returns `None` if the node has none.
    pub fn with_keys<T>(
        &mut self,
        now: Duration,
        neighbors: &[SocketPeer],
        act: impl FnOnce(&mut Keys<'_>) -> T,
    ) -> Option<T> {
        self.age_sessions(now);
        let Self { rotation, sessions, outbound, counters, .. } = self;
        let result = sessions
            .can_decrypt()
            .then(|| act(&mut Keys { now, rotation, sessions, outbound, counters, neighbors }));
        self.arm_handshake_timer(now);
        result
    }

    /// Takes the next notice of key rotation.
    pub fn poll_key_notice(&mut self) -> Option<key_rotation::Notice<SocketPeer>> {
        self.rotation.notices.pop_front()
    }

    /// Returns this layer's counters, combined with the state machine's `work` counters.
    pub fn counters(&self, work: Work) -> Counters {
        Counters {
            work: Work { missed: work.missed + self.counters.work.missed, ..work },
            ..self.counters
        }
    }

    /// Returns the message in a datagram, which is decrypted in place, and its sender.
    pub(crate) fn receive<M: Wire>(
        &mut self,
        now: Duration,
        neighbors: &[SocketPeer],
        source: SocketAddr,
        datagram: &mut [u8],
    ) -> Option<(SocketPeer, M)> {
        let (source, frame) = self.extract(now, neighbors, source, datagram)?;
        let frame = self.copy(frame);
        self.accept(now, source.address(), &frame)
    }

    /// The first half of `receive`: decrypts a datagram, and returns its sender as a contact, and its
    /// frame.
    pub fn extract<'a>(
        &mut self,
        now: Duration,
        neighbors: &[SocketPeer],
        source: SocketAddr,
        datagram: &'a mut [u8],
    ) -> Option<(SocketPeer, &'a [u8])> {
        self.age_sessions(now);
        self.dropped = None;
        let (source, opened) = match Arrival::read(source, datagram) {
            Ok((arrival, start)) => {
                let opened = self.open(now, &arrival, &mut datagram[start..]);
                let shift = |frame: Range<usize>| start + frame.start..start + frame.end;
                // Only an accepted datagram is known to come from the address in its envelope.
                let sender = if opened.is_ok() { arrival.sender() } else { arrival.source };
                (sender, opened.map(|frame| frame.map(shift)))
            }
            Err(error) => (SocketPeer::contact(source), Err(error.into())),
        };
        let Some(opened) = opened.transpose() else {
            self.counters.incoming.greetings += 1;
            return None;
        };
        self.counters.incoming.datagrams += 1;
        self.counters.incoming.bytes += datagram.len() as u64;
        let frame =
            opened.map_err(|why| self.reject(now, source.address(), Dropped::Session(why))).ok()?;
        let frame = &mut datagram[frame];
        if self.is_encrypted() && frame.starts_with(&KEY_MAGIC) {
            frame[..MAGIC.len()].copy_from_slice(&MAGIC);
            let (from, frame) =
                self.admit(now, self.gate, source.address(), &Bytes::copy_from_slice(frame))?;
            self.with_keys(now, neighbors, |keys| keys.handle_frame(from, frame));
            return None;
        }
        Some((source, frame))
    }

    /// Copies received bytes into a small buffer.
    pub fn copy(&mut self, bytes: &[u8]) -> Bytes {
        copy_into(&mut self.frames, SHARED, bytes)
    }

    /// The first byte of the message in a frame.
    pub fn tag(&self, frame: &Bytes) -> Option<u8> {
        rumormill_contract::wire::decode_header(&self.gate.label, frame).ok()?.1.byte().ok()
    }

    /// The header of a peer's frames to this node.
    pub fn header_from(&self, peer: SocketPeer) -> Header {
        Header { label: self.gate.label, from: peer.epoch(), to: self.gate.epoch }
    }

    /// Counts a frame that the caller has accepted without decoding it.
    pub fn count_accepted(&mut self) {
        self.counters.incoming.accepted += 1;
    }

    /// The second half of `receive`: decodes a frame.
    pub fn accept<M: Wire>(
        &mut self,
        now: Duration,
        source: SocketAddr,
        frame: &Bytes,
    ) -> Option<(SocketPeer, M)> {
        self.admit(now, self.gate, source, frame)
    }

    /// Like `accept`, for a frame that carries a path's packet. The size limit is then
    /// `max_packet`.
    pub fn accept_packet<M: Wire>(
        &mut self,
        now: Duration,
        source: SocketAddr,
        frame: &Bytes,
    ) -> Option<(SocketPeer, M)> {
        let gate = FrameFilter { max_datagram: self.max_packet, ..self.gate };
        self.admit(now, gate, source, frame)
    }

    /// Returns the position of the frame in a datagram, or `None` for a handshake datagram.
    fn open(
        &mut self,
        now: Duration,
        arrival: &Arrival,
        datagram: &mut [u8],
    ) -> Result<Option<Range<usize>>, OpenError> {
        if let Some((seed, reply)) = self.sessions.on_lookup_reply(datagram, arrival) {
            self.follow_lookup(now, seed, reply);
            return Ok(None);
        }
        let from = arrival.sender();
        let is_own = from == self.me.to_contact();
        if from.is_nowhere() || is_own && !self.sessions.may_end_own_check(datagram) {
            return Err(OpenError::Source);
        }
        let (reply, opened) = match self.sessions.open_arrived(datagram, arrival) {
            Ok(Opened::Frame(frame)) => return Ok(Some(frame)),
            Ok(Opened::Handshake { reply }) => (reply, Ok(None)),
            Err(error) => (Sessions::error_reply(datagram, error), Err(error)),
        };
        if let Some((peer, mismatch)) = self.sessions.take_mismatch() {
            self.mismatches.report(now, peer.address(), mismatch);
        }
        // Send an error reply to the datagram's source address, not to the address in its envelope.
        // Anybody can forge an envelope, and could otherwise direct the reply at a third host.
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
        self.arm_ageing_timer(now);
        opened
    }

    fn follow_lookup(&mut self, now: Duration, seed: SocketPeer, reply: LookupReply) {
        match reply {
            LookupReply::Node(node) => {
                if node != seed && !self.has_silent_backend(seed) {
                    self.counters.outgoing.unanswered += self.sessions.abandon(seed) as u64;
                }
                self.lookup_answer = Some((seed, node));
            }
            LookupReply::Duplicate => {}
            LookupReply::Mismatch(mismatch) => {
                self.mismatches.report(now, seed.address(), mismatch)
            }
        }
    }

    /// Validates and decodes a frame with `gate`, and counts the frame as accepted or refused.
    fn admit<M: Wire>(
        &mut self,
        now: Duration,
        gate: FrameFilter,
        source: SocketAddr,
        frame: &Bytes,
    ) -> Option<(SocketPeer, M)> {
        let admitted = gate.admit(frame, source);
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

    /// Brings the age of the sessions up to date. Call this before each use of a session. After the
    /// process was paused, a datagram may be handled before the overdue timer, and must not use an
    /// expired session.
    #[inline]
    fn age_sessions(&mut self, now: Duration) {
        while let Some(due) = self.ageing_deadline.take_if(|deadline| *deadline <= now) {
            self.sessions.age();
            self.arm_ageing_timer(due);
        }
    }

    fn arm_ageing_timer(&mut self, now: Duration) {
        if self.ageing_deadline.is_none() && self.sessions.is_ageing() {
            self.ageing_deadline = Some(now.saturating_add(AGEING));
        }
    }

    fn arm_handshake_timer(&mut self, now: Duration) {
        if self.handshake_deadline.is_none() && self.sessions.is_handshaking() {
            self.handshake_deadline = Some(now.saturating_add(HANDSHAKE_TICK));
        }
    }
}
