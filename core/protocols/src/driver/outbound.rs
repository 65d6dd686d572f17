//! Turns messages into datagrams: framing, injected loss and encryption.

use alloc::vec::Vec;

use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use rumormill_contract::wire::{Wire, Writer, encode_addressee, encode_sender};
use rumormill_contract::{Bias, Epoch, FromRng, Peer as _, SocketPeer};

use super::session::{Sealed, Sessions};
use super::transmit::TransmitQueue;
use super::{DriverConfig, Loss, Outgoing};

/// Encodes and queues the frames of a node.
pub(super) struct Outbound {
    /// The part of the header that all frames share.
    sender: Vec<u8>,
    max_datagram: usize,
    loss: Lossy,
    message: Vec<u8>,
    header: Vec<u8>,
    /// The addressee in `header`, which consecutive frames often share.
    addressee: Option<Epoch>,
    pub(super) queue: TransmitQueue,
    /// The number of queued frames that exceeded `max_datagram`.
    pub(super) large_frames: u64,
}

impl Outbound {
    pub(super) fn new(config: &DriverConfig, epoch: Epoch) -> Self {
        let mut sender = Vec::new();
        encode_sender(&config.label, epoch, &mut sender);
        Self {
            sender,
            max_datagram: config.max_datagram,
            loss: Lossy::new(config.loss),
            message: Vec::new(),
            header: Vec::new(),
            addressee: None,
            queue: TransmitQueue::default(),
            large_frames: 0,
        }
    }

    /// Queues the message for each peer in `to`, in frames that begin with `magic`.
    ///
    /// The message is encoded once, but each destination gets its own header and, if the node has a
    /// key, its own encryption. Otherwise a datagram sent to one node could be replayed to another.
    pub(super) fn send<M: Wire>(
        &mut self,
        sessions: &mut Sessions,
        magic: [u8; 2],
        to: &[SocketPeer],
        message: &M,
        count: &mut Outgoing,
    ) {
        message.encode(&mut self.begin(magic));
        self.finish(sessions, to, &[], self.max_datagram, count);
    }

    /// Begins a message.
    pub(super) fn begin(&mut self, magic: [u8; 2]) -> Writer<'_> {
        if !self.sender.starts_with(&magic) {
            self.sender[..magic.len()].copy_from_slice(&magic);
            self.addressee = None;
        }
        self.message.clear();
        Writer::new(&mut self.message)
    }

    /// Queues the message written since `begin`, followed by `tail`, for each of `to`. A frame of
    /// more than `limit` bytes is dropped.
    pub(super) fn finish(
        &mut self,
        sessions: &mut Sessions,
        to: &[SocketPeer],
        tail: &[u8],
        limit: usize,
        count: &mut Outgoing,
    ) {
        for peer in to {
            self.write_header(peer.epoch());
            if self.header.len() + self.message.len() + tail.len() > limit {
                count.too_long += 1;
            } else if self.loss.happens() {
                count.lost += 1;
            } else if self.queue.is_full() {
                count.failures.no_room += 1;
            } else {
                self.seal(sessions, *peer, tail, count);
            }
        }
    }

    /// Queues the frame, encrypted if the node has a key. If there is no session yet, starts a
    /// handshake and holds the frame until it completes.
    fn seal(&mut self, sessions: &mut Sessions, to: SocketPeer, tail: &[u8], count: &mut Outgoing) {
        let frame = [&self.header[..], &self.message, tail];
        let position = self.queue.end();
        let sealed = self.queue.push(to, |out| sessions.seal_parts(to, frame, out));
        self.mark_if_large(position, frame.iter().map(|part| part.len()).sum());
        if sealed == Sealed::Yes {
            return;
        }
        self.connect(sessions, to);
        if sealed == Sealed::No
            && !sessions.wait(to, &[&self.header[..], &self.message, tail].concat())
        {
            count.unanswered += 1;
        }
    }

    /// Starts a handshake by queueing its first message, unless a handshake with `to` has only just
    /// begun.
    pub(super) fn connect(&mut self, sessions: &mut Sessions, to: SocketPeer) {
        if let Some(hello) = sessions.connect(to) {
            self.push_handshake(sessions, to, &hello);
        }
    }

    /// Queues the unanswered lookup of this seed, if there is one.
    pub(super) fn push_lookup(&mut self, sessions: &Sessions, seed: SocketPeer) {
        if let Some((envelope, hello)) = sessions.lookup(seed) {
            self.queue.push_handshake(seed, Some(envelope), &hello);
        }
    }

    /// Queues the frames that have waited for a session.
    pub(super) fn send_waiting(&mut self, sessions: &mut Sessions, to: SocketPeer) {
        for frame in sessions.take_waiting(to) {
            let position = self.queue.end();
            self.queue.push(to, |out| sessions.seal(to, &frame, out));
            self.mark_if_large(position, frame.len());
        }
    }

    /// Marks the datagram at `position` in the queue as "don't fragment" if its frame's `length`
    /// exceeds `max_datagram`. Does nothing if no datagram was queued at that position.
    fn mark_if_large(&mut self, position: usize, length: usize) {
        if length > self.max_datagram && position < self.queue.end() {
            self.queue.forbid_fragmentation(position);
            self.large_frames += 1;
        }
    }

    /// Retransmits the handshake datagrams that were not answered.
    pub(super) fn retransmit_handshakes(&mut self, sessions: &mut Sessions, count: &mut Outgoing) {
        let mut due = Vec::new();
        let expired = sessions.tick(|to, datagram| due.push((to, datagram)));
        count.unanswered += expired as u64;
        for (to, datagram) in due {
            // A lookup goes first, so that its answer can prevent a session with a virtual seed.
            self.push_lookup(sessions, to);
            self.push_handshake(sessions, to, &datagram);
            // Frames may still be waiting if the peer answered the handshake from another address.
            self.send_waiting(sessions, to);
        }
    }

    fn push_handshake(&mut self, sessions: &Sessions, to: SocketPeer, datagram: &[u8]) {
        self.queue.push_handshake(to, None, datagram);
        if let Some(envelope) = sessions.probe_envelope(to.to_contact()) {
            self.queue.push_handshake(to, Some(envelope), datagram);
        }
    }

    fn write_header(&mut self, to: Epoch) {
        if self.addressee.replace(to) != Some(to) {
            self.header.clone_from(&self.sender);
            encode_addressee(to, &mut self.header);
        }
    }
}

/// Randomly selects the datagrams to drop when packet loss is injected.
struct Lossy {
    probability: Bias,
    random: FromRng<Xoshiro256PlusPlus>,
}

impl Lossy {
    fn new(loss: Loss) -> Self {
        let random = FromRng(Xoshiro256PlusPlus::seed_from_u64(loss.seed));
        Self { probability: loss.probability, random }
    }

    fn happens(&mut self) -> bool {
        self.probability.happens(&mut self.random)
    }
}
