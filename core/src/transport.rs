//! Carries the [frames](frame) of a node to its peers, and counts the frames that it drops.
//!
//! A [path] is a reliable, congestion-controlled channel to one peer. It packs frames into
//! *chunks*, and sends one chunk per datagram. Frames travel as follows:
//!
//! - Messages of the broadcast trees are sent on the path.
//! - Service frames are sent on the path as *bulk* frames, which may span several chunks. The
//!   service chooses their [`Class`].
//! - Each hosted protocol has its own queue on the path, called a [`Lane`].
//! - Probes, confirmations, polls, digests and life cycle messages bypass the path. Each is sent at
//!   once in its own datagram. So are the copies of a handover's overdue `Check` and `Checked`.
//!
//! A path opens when its peer joins, or answers a [`hello`]. Until then, broadcast messages are sent to
//! that peer as plain datagrams.
//! These are subject to the broadcast's flow control, but not to congestion control.
//!
//! # Which frames may overtake which
//!
//! Bulk frames for one peer wait in one queue, which can take minutes to drain on a slow link. A
//! control message in that queue would make a healthy node look silent. Control messages are
//! therefore *urgent*: they overtake the queue. No service frame overtakes an urgent frame, so
//! urgent frames keep their order among themselves.
//!
//! | frames | may overtake | why that is safe |
//! |---|---|---|
//! | topics: `Change`, `Table`, `Ack`, `Repair`, `Pause` | all frames that are not urgent | The suites `topics-overtaking-2` and `topics-duplex-2` check it. |
//! | topics: `Ask` | the same, unless the node's own publication, `Lost` or `Ask` is among them | `Ask` still follows all that it asks about. |
//! | queries with up to 1 KiB of payload, and their other short messages | a long queue without frames of queries, with up to half of the link | The protocol's messages keep their order. |
//! | gauges, negotiation, reachability | all frames that are not urgent | Each protocol's messages keep their order. |
//! | handover: all but `Give` and `Poll` | all frames that are not urgent | The `handover-*` suites reorder all messages. |
//! | `WritesAck`, `LeavingAck` | all frames that are not urgent | They concern only writes that travel in the opposite direction. |
//! | `MapSkipped` | all frames that are not urgent | It only makes a replica mark itself sooner. |
//! | publications, `Lost`, long queries and answers, `Give`, `Poll`, the map, `WritesAsk`, collecting | nothing | |
//!
//! Nothing is inserted into a partly sent frame (`path-overtaking-2`). An urgent frame passes such
//! a frame in an idle lane, which the receiver reassembles separately. If no lane is idle, the urgent
//! frame waits for the end of the partly sent frame.

pub(crate) mod frame;
mod order;
pub(crate) mod path;
mod probes;
mod recycling;
mod run;
mod table;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::net::{Ipv4Addr, SocketAddr};
use core::time::Duration;

use bytes::{Buf, Bytes};
use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use rumormill_contract::SocketPeer;
use rumormill_contract::util::budget::MemoryBudget;
use rumormill_contract::wire::{
    DEFAULT_MAX_DATAGRAM, MAX_LABEL, MAX_OVERHEAD, Malformed, Reader, Wire,
};
use rumormill_protocols::driver::Datagrams;
use rumormill_protocols::protocols::membership::Kind;
use rumormill_protocols::protocols::path::Head;
use rumormill_protocols::protocols::streams::{self, ANY};
use rumormill_protocols::stacks::{delivery, provider, standard};

use self::frame::{ANNOUNCEMENT, Extension, Frame, PathFrame, Receipt};
use self::path::{Bulk, Class, FRAGMENT, Fragment, LARGEST, Lane, MtuMessage, Packet};
use self::probes::Probes;
use self::run::Run;
use self::table::Paths;

/// The paths should be *flushed*, turning their queued data into datagrams, once this many
/// broadcast messages have been queued. That is about enough to fill the transmit queue.
const HIGH_WATER: usize = 256;

/// The number of members through which an acknowledgement request is relayed. Two suffice, because
/// unanswered requests are repeated.
const RELAYS: usize = 2;

/// The maximum number of silent members that are asked through relays at once. If more are silent,
/// the cause is not a single broken link, and relays are unlikely to help.
const RELAYED: usize = 64;

/// The frame size limit with path MTU discovery. It fits the largest MTU probe: the frame header,
/// 10 bytes of probe fields, and the padding.
const LARGEST_FRAME: usize = MAX_OVERHEAD + 10 + LARGEST;

pub(crate) struct Transport {
    pub(crate) datagrams: Datagrams,
    pub(crate) paths: Paths,
    /// The next decoded frame.
    arrived: Option<Frame>,
    /// The received chunks that are not decoded yet. They are decoded one frame at a time, since a
    /// decoded frame takes more memory than its bytes.
    chunks: VecDeque<Bytes>,
    /// Whether the latest packet has completed a *bundle*: several chunks that were sent in one
    /// large datagram, or joined in a [run]. These chunks share one large buffer.
    has_bundle: bool,
    /// The sender and the head of the latest packet, if a run can follow that packet.
    latest: Option<(SocketPeer, Head)>,
    run: Run,
    /// The messages that were queued since the latest flush.
    unflushed: usize,
    pub(crate) probes: Probes,
    /// Chooses the members through which acknowledgement requests are relayed.
    random: Xoshiro256PlusPlus,
    /// The chunks and bulk frames that could not be decoded.
    pub(crate) garbled: u64,
    /// The bytes of the map's anti-entropy that were sent.
    pub(crate) repair_bytes: u64,
}

impl Transport {
    pub(crate) fn new(
        datagrams: Datagrams,
        max_datagram: usize,
        label: &str,
        budget: MemoryBudget,
        seed: u64,
    ) -> Self {
        let paths = Paths::new(
            max_datagram,
            max_datagram - (MAX_OVERHEAD - MAX_LABEL + label.len()),
            budget,
        );
        Self {
            datagrams,
            paths,
            arrived: None,
            chunks: VecDeque::new(),
            has_bundle: false,
            latest: None,
            run: Run::default(),
            unflushed: 0,
            probes: Probes::default(),
            random: SeedableRng::seed_from_u64(seed),
            garbled: 0,
            repair_bytes: 0,
        }
    }

    /// Turns on path MTU discovery. The packets of paths may then exceed `max_datagram`, in both
    /// directions.
    pub(crate) fn discover_mtu(&mut self) {
        self.paths.discovers_mtu = true;
        self.datagrams.max_packet = self.datagrams.max_packet.max(LARGEST_FRAME);
    }

    /// Sends the MTU probes that are due after a flush, to the peers that take part in discovery.
    pub(crate) fn probe_mtus(&mut self, now: Duration, takes_part: impl Fn(SocketPeer) -> bool) {
        while let Some((to, probe)) = self.paths.mtu_probes.pop() {
            if takes_part(to) {
                self.send_mtu_message(now, to, probe);
            }
        }
    }

    /// Sends a frame in a datagram of its own. Messages of the broadcast trees are the exception:
    /// they are queued on the path to each peer.
    pub(crate) fn send(&mut self, now: Duration, to: &[SocketPeer], frame: Frame) {
        if let Frame::Machine(standard::Message::Delivery(delivery::Message::Streams(message))) =
            &frame
            && message.is_of_tree()
        {
            return to.iter().for_each(|peer| self.enqueue(now, *peer, message.clone()));
        }
        if let (Some(Kind::Ping { number, prober: None }), &[to]) = (probe(&frame), to)
            && number != ANNOUNCEMENT
        {
            self.probes.on_sent(now, to, number);
        }
        self.datagrams.send(now, to, &frame);
    }

    /// Sends a frame on the path to each peer. The frame is lost if the peer stops answering, or is far
    /// behind.
    pub(crate) fn send_bulk(&mut self, now: Duration, to: &[SocketPeer], class: Class, bulk: Bulk) {
        if class == Class::Repair {
            self.repair_bytes += bulk.len() as u64;
        }
        let bulk = bulk.in_class(class);
        for &peer in to {
            self.send_hello(now, peer);
            self.paths.push_bulk(now, peer, &bulk);
        }
    }

    /// Like [`send_bulk`](Self::send_bulk), for an urgent frame.
    pub(crate) fn send_urgent(&mut self, now: Duration, to: &[SocketPeer], bulk: &Bulk) {
        for &peer in to {
            self.send_hello(now, peer);
            self.paths.push_urgent(now, peer, bulk);
        }
    }

    /// Sends a frame in a lane, or returns `false` if the lane is full.
    pub(crate) fn send_in_lane(
        &mut self,
        now: Duration,
        to: SocketPeer,
        lane: Lane,
        bulk: &Bulk,
    ) -> bool {
        self.send_hello(now, to);
        self.paths.push_in_lane(now, to, lane, bulk)
    }

    /// Sends acknowledgement requests (`Receipt`) to the `silent` members, which have not answered
    /// directly. Each request travels through random neighbours.
    ///
    /// The silent member itself may be chosen as a relay. This is intended: it lets that member
    /// answer a client behind NAT.
    pub(crate) fn relay(
        &mut self,
        now: Duration,
        neighbors: &[SocketPeer],
        mut silent: Vec<(SocketPeer, Receipt)>,
    ) {
        let first = self.random.random_range(0..=silent.len());
        silent.rotate_left(first);
        for (to, receipt) in silent.into_iter().take(RELAYED) {
            let draw =
                |_| neighbors.get(self.random.random_range(0..neighbors.len().max(1))).copied();
            let mut relays = Vec::from_iter((0..RELAYS).filter_map(draw));
            relays.dedup();
            self.send(now, &relays, Frame::Extension(Extension::Relay { to, receipt }));
        }
    }

    /// Handles the frame of a datagram, and returns its sender if it is valid.
    /// [`poll_frame`](Self::poll_frame) then yields the frames that it has completed. If
    /// `accepts_chunks` is `false`, chunks go unacknowledged, which slows their sender.
    pub(crate) fn receive(
        &mut self,
        now: Duration,
        source: SocketAddr,
        frame: &[u8],
        accepts_chunks: bool,
    ) -> Option<SocketPeer> {
        self.latest = None;
        let frame = self.datagrams.copy(frame);
        if self.datagrams.tag(&frame) != Some(frame::PATH) {
            let (from, frame) = self.datagrams.accept(now, source, &frame)?;
            self.arrived = Some(frame);
            return Some(from);
        }
        let (from, PathFrame(mut packet)) = self.datagrams.accept_packet(now, source, &frame)?;
        if let Some(message) = packet.mtu.filter(|_| self.paths.discovers_mtu)
            && let Some(answer) = self.paths.on_mtu_message(now, from, message)
        {
            self.send_mtu_message(now, from, answer);
        }
        packet.serial = packet.serial.filter(|_| accepts_chunks);
        self.latest = Head::of(&packet).map(|head| (from, head));
        self.paths.on_packet(now, from, packet, |chunk| self.chunks.push_back(chunk));
        self.has_bundle = self.chunks.iter().any(|it| it.len() > self.paths.max_datagram);
        Some(from)
    }

    /// Begins a [run] if the latest frame was a packet that its path has received in order. A node
    /// with a memory limit has no buffer for runs.
    pub(crate) fn begin_run(&mut self) {
        if let Some((from, head)) = self.latest.take().filter(|_| !self.paths.budget.is_limited())
            && self.paths.expects(from, head.next().number())
        {
            self.run.begin(from, &self.datagrams.header_from(from), head);
        }
    }

    /// Adds the frame of a datagram to the run, and returns whether it fits there.
    pub(crate) fn extend_run(&mut self, source: SocketPeer, frame: &[u8]) -> bool {
        let fits = self.run.extend(source, frame);
        if fits {
            self.datagrams.count_accepted();
        }
        fits
    }

    /// Handles the run, and returns its sender unless it is empty. [`poll_frame`](Self::poll_frame)
    /// then yields the frames that it has completed.
    pub(crate) fn end_run(&mut self, now: Duration) -> Option<SocketPeer> {
        let (from, packet) = self.run.end()?;
        self.paths.on_packet(now, from, packet, |chunk| self.chunks.push_back(chunk));
        self.has_bundle = true;
        Some(from)
    }

    pub(crate) fn poll_frame(&mut self, now: Duration, from: SocketPeer) -> Option<Frame> {
        loop {
            while self.arrived.is_none() {
                let chunk = self.chunks.pop_front()?;
                self.garbled += u64::from(self.unpack(from, chunk).is_err());
            }
            let mut frame = self.arrived.take()?;
            self.limit_credit(from, &mut frame);
            if self.observe(now, from, &frame) {
                return Some(frame);
            }
        }
    }

    /// Copies a short segment of broadcast data out of the latest packet, if that may be a large
    /// one. The store budgets only the default datagram size for the segment, but a slice would
    /// keep the whole packet in memory.
    pub(crate) fn detach(&mut self, segment: &mut streams::Part) {
        if (self.has_bundle || self.paths.max_datagram > DEFAULT_MAX_DATAGRAM)
            && segment.bytes().len() < DEFAULT_MAX_DATAGRAM
        {
            segment.detach(|bytes| self.datagrams.copy(bytes));
        }
    }

    pub(crate) fn deadline(&self) -> Option<Duration> {
        self.datagrams.deadline().into_iter().chain(self.paths.deadline()).min()
    }

    /// Whether enough is queued that it should be flushed and transmitted before the next input.
    pub(crate) fn should_transmit(&self) -> bool {
        self.datagrams.should_transmit() || self.unflushed >= HIGH_WATER
    }

    /// Transmits as much as congestion control allows on each path. If a path turns out to drop
    /// large datagrams, calls `on_black_hole` with the peer and the length that did not arrive.
    pub(crate) fn flush(&mut self, now: Duration, on_black_hole: impl FnMut(SocketPeer, usize)) {
        self.flush_while(now, |_, _| true, on_black_hole);
    }

    /// Like [`flush`](Self::flush), but queues only one batch of datagrams (a *round*) at a time,
    /// so that the transmit queue stays in the processor's cache. With a memory limit, a round ends
    /// as soon as there is something to send.
    pub(crate) fn flush_lazily(
        &mut self,
        now: Duration,
        on_black_hole: impl FnMut(SocketPeer, usize),
    ) {
        if self.datagrams.end_round() {
            let most = if self.paths.budget.is_limited() { 0 } else { self.paths.ready() };
            let wants_more = |queue: &Datagrams, turns| {
                !queue.has_transmit() || turns < most && !queue.should_transmit()
            };
            self.flush_while(now, wants_more, on_black_hole);
        }
    }

    /// Flushes the paths that have something to send, in round-robin order, as long as `wants_more`
    /// returns `true`. Its arguments are the transmit queue and the number of paths flushed so far.
    fn flush_while(
        &mut self,
        now: Duration,
        wants_more: impl Fn(&Datagrams, usize) -> bool,
        mut on_black_hole: impl FnMut(SocketPeer, usize),
    ) {
        self.unflushed = 0;
        let mut turns = 0;
        while wants_more(&self.datagrams, turns)
            && let Some(to) = self.paths.pop_ready()
        {
            let send = |packet: &Packet| {
                let is_paced = packet.serial.is_some();
                self.datagrams.send_with(now, &[to], is_paced, |it| frame::encode_head(packet, it))
            };
            if let Some(bytes) = self.paths.flush_path(now, to, send) {
                on_black_hole(to, bytes);
            }
            turns += 1;
        }
    }

    /// Frees idle memory, and forgets the paths to former neighbours.
    pub(crate) fn review(&mut self, now: Duration, is_neighbor: impl Fn(&SocketPeer) -> bool) {
        self.chunks.shrink_to(HIGH_WATER);
        self.run = Run::default();
        self.paths.review(now, is_neighbor);
    }

    fn enqueue(&mut self, now: Duration, to: SocketPeer, message: path::Message) {
        self.unflushed += 1;
        if let Err(message) = self.paths.push(now, to, message) {
            self.send_hello(now, to);
            self.datagrams.send(now, &[to], &wrap(message));
        }
    }

    fn send_mtu_message(&mut self, now: Duration, to: SocketPeer, message: MtuMessage) {
        let packet = Packet { mtu: Some(message), ..Packet::default() };
        self.datagrams.send_with(now, &[to], false, |it| frame::encode_head(&packet, it));
    }

    fn send_hello(&mut self, now: Duration, to: SocketPeer) {
        if self.paths.take_hello(now, to) {
            self.datagrams.send(now, &[to], &wrap(hello()));
        }
    }

    /// Takes the next message or fragment from a chunk. If that completes a frame, the frame is
    /// decoded into `arrived`. If the chunk is malformed, the rest of it is dropped.
    fn unpack(&mut self, from: SocketPeer, mut chunk: Bytes) -> Result<(), Malformed> {
        let Some(&tag) = chunk.first() else { return Ok(()) };
        if tag != FRAGMENT && Lane::of(tag).is_none() {
            let reader = &mut Reader::new(&chunk);
            self.arrived = Some(wrap(path::Message::decode(reader)?));
            let read = chunk.len() - reader.remaining();
            chunk.advance(read);
        } else if let Some(mut bytes) =
            self.paths.join(from, Lane::of(tag), Fragment::split_from(&mut chunk)?)
        {
            // Copy a short frame out of its bundle. The frame may wait in a service's queue, where
            // a slice would keep the whole bundle in memory.
            if self.has_bundle && bytes.len() < DEFAULT_MAX_DATAGRAM {
                bytes = self.datagrams.copy(&bytes);
            }
            match Frame::decode(&mut Reader::new(&bytes)) {
                Ok(Frame::Path(_)) | Err(_) => self.garbled += 1,
                Ok(frame) => self.arrived = Some(frame),
            }
        }
        if !chunk.is_empty() {
            self.chunks.push_front(chunk);
        }
        Ok(())
    }

    /// Reduces the credit that a child in a broadcast tree grants to what the path to it needs.
    /// More segments would only wait in queues, and overrun a child that applies backpressure.
    fn limit_credit(&self, from: SocketPeer, frame: &mut Frame) {
        if let Frame::Machine(standard::Message::Delivery(delivery::Message::Streams(message))) =
            frame
            && message.is_of_tree()
            && let streams::Message::Want { credit, .. } = message
        {
            *credit = self.paths.credit(from).min(*credit);
        }
    }

    /// Updates the path to `from` according to an incoming frame:
    ///
    /// - A hello opens the path.
    /// - A `Stop` or `Want` message cancels the queued segments that the peer no longer needs.
    /// - The answer to a probe provides a round-trip sample.
    ///
    /// Returns `false` for a hello, which is not passed on to the protocols.
    fn observe(&mut self, now: Duration, from: SocketPeer, frame: &Frame) -> bool {
        if let Frame::Machine(standard::Message::Delivery(delivery::Message::Streams(message))) =
            frame
        {
            match *message {
                streams::Message::Stop { .. } if *message == hello() => {
                    self.paths.open(now, from);
                    self.datagrams.send(now, &[from], &Frame::Path(Packet::default()));
                    return false;
                }
                streams::Message::Stop { origin } => self.paths.cancel(now, from, origin, ANY),
                streams::Message::Want { origin, next, .. }
                    if next != ANY && message.is_of_tree() =>
                {
                    self.paths.cancel(now, from, origin, next);
                }
                _ => {}
            }
        } else if let Some(Kind::Ack { number, prober: None }) = probe(frame)
            && let Some(sample) = self.probes.on_ack(now, from, number)
        {
            self.paths.measure(now, from, sample);
        }
        true
    }
}

/// The message that asks whether the receiver supports paths. A receiver without paths interprets
/// it as a harmless request to stop an unknown stream.
fn hello() -> path::Message {
    let unspecified = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
    streams::Message::Stop { origin: SocketPeer::contact(unspecified) }
}

fn wrap(message: path::Message) -> Frame {
    Frame::Machine(standard::Message::Delivery(delivery::Message::Streams(message)))
}

fn probe(frame: &Frame) -> Option<Kind<SocketPeer>> {
    match frame {
        Frame::Machine(standard::Message::Neighbors(provider::Message::List(it))) => Some(it.kind),
        _ => None,
    }
}

#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
