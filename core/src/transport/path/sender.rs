//! The sending end of a *path*, the reliable channel to one peer. It packs queued data into
//! *chunks*, one per datagram, decides when to send them, and detects losses (RFC 9002, 6).
//!
//! Data comes from three kinds of queue: broadcast messages, the services' *bulk* frames, and one
//! *lane* for each hosted protocol. A chunk keeps its *number* when it is retransmitted, whereas
//! each transmission gets a new *serial*.
//!
//! If acknowledgements stop, the sender asks for one with a *probe* after each *probe timeout*. On
//! a path with a large MTU, one datagram carries a *bundle* of several chunks.

use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use bytes::{Bytes, BytesMut};
use rumormill_contract::SocketPeer;
use rumormill_contract::util::budget::MemoryBudget;
use rumormill_contract::util::buffer::copy_into;
use rumormill_contract::wire::{Wire, encode_message};
use rumormill_protocols::protocols::path::{
    Ack, Bulk, Data, OVERHEAD, Outgoing, Packet, SMALL, SendBuffer, Timer,
};

use super::congestion::Congestion;
use super::flows::Flows;
use super::lanes::Lanes;
use super::mtu::Mtu;
use super::queue::SendQueue;
use super::{Message, MtuMessage, PathStats, Rtt};

/// Probes are at most this far apart, unless a round trip takes longer.
const LONGEST_BACKOFF: Duration = Duration::from_secs(1);

/// After this number of probe timeouts the peer may have failed, and the window collapses.
///
/// RFC 9002 (7.6.1) uses a duration instead, because each packet of a trickle restarts the probe timer. Here
/// such a trickle only postpones the collapse until the window is full. If the link returns earlier, the losses
/// reduce the window as usual. In return, one count also tells the services that a path is stalled.
const PERSISTENT: u8 = 3;

/// After this number of probe timeouts the path is given up. That takes 2 to 8 seconds.
const GIVE_UP: u8 = 8;

/// How long chunks stay reduced in size after the path has dropped large datagrams. Then the full
/// size is tried again (RFC 8899, 5.1.1).
const RAISE_INTERVAL: Duration = Duration::from_secs(600);

pub(crate) struct Sender {
    pub(crate) rtt: Rtt,
    congestion: Congestion,
    pub(crate) mtu: Mtu,
    /// No new chunk is sent while this many bytes are in flight, even if the congestion window
    /// would allow it.
    pub(crate) max_in_flight: usize,
    queue: SendQueue,
    pub(crate) bulk: Outgoing,
    pub(crate) lanes: Lanes,
    /// Whether the peer is known to support paths. Until then, bulk frames wait.
    pub(crate) is_open: bool,
    buffer: SendBuffer<Transmission>,
    sent_at: Duration,
    /// If a later chunk is acknowledged first, the earlier chunk is declared lost after a short
    /// wait. This is when the next such wait ends, or `Duration::MAX` if there is none.
    loss_deadline: Duration,
    /// The reduced chunk length on a path that drops large datagrams, and when the reduction
    /// expires.
    reduced: Option<(usize, Duration)>,
    sent_packets: u64,
    retransmissions: u64,
}

/// What the sender remembers about the latest transmission of a chunk.
#[derive(Clone, Copy, Default)]
struct Transmission {
    at: Duration,
    /// Whether the packets around this one met a full queue. `None` until a later packet has
    /// overtaken this one.
    was_in_spike: Option<bool>,
    /// Whether the packet was sent with a size that was on [trial](super::mtu).
    was_on_trial: bool,
}

/// What all paths of a node share.
#[derive(Default)]
pub(crate) struct Scratch {
    encoded: Vec<u8>,
    /// The arena from which chunks are sliced. It is reused once they are acknowledged.
    memory: BytesMut,
    budget: MemoryBudget,
    flows: Flows,
}

impl Scratch {
    pub(crate) fn new(budget: MemoryBudget) -> Self {
        Self { budget, ..Self::default() }
    }

    /// Encodes a short frame using the shared buffers. The payload `tail` is attached to the end of
    /// the frame without being copied.
    pub(crate) fn encode(&mut self, frame: &impl Wire, tail: Bytes) -> Bulk {
        self.encoded.clear();
        encode_message(frame, &mut self.encoded);
        Bulk::of(self.freeze(), tail)
    }

    fn freeze(&mut self) -> Bytes {
        // With a memory limit, copy the bytes: a slice would keep the whole arena in memory.
        if self.budget.is_limited() {
            return Bytes::copy_from_slice(&mem::take(&mut self.encoded));
        }
        copy_into(&mut self.memory, self.encoded.len().max(16 << 10), &self.encoded)
    }
}

impl Sender {
    /// Creates a sender whose first chunk has the number `first`. That must exceed the chunk
    /// numbers of all earlier paths to the same peer.
    pub(crate) fn new(first: u64, rtt: Rtt, max_datagram: usize) -> Self {
        Self {
            rtt,
            congestion: Congestion::new(max_datagram),
            mtu: Mtu::default(),
            max_in_flight: usize::MAX,
            queue: SendQueue::default(),
            bulk: Outgoing::new(first),
            lanes: Lanes::default(),
            is_open: false,
            buffer: SendBuffer::new(first),
            sent_at: Duration::ZERO,
            loss_deadline: Duration::MAX,
            reduced: None,
            sent_packets: 0,
            retransmissions: 0,
        }
    }

    pub(crate) fn stats(&self) -> PathStats {
        PathStats {
            rtt: self.rtt.measured(),
            min_rtt: self.rtt.least(),
            window: self.congestion.window() as u64,
            in_flight: self.in_flight() as u64,
            sent_packets: self.sent_packets,
            retransmissions: self.retransmissions,
            congestion_events: self.congestion.events,
        }
    }

    /// The bytes that a long path carries in its minimum round trip. 0 for a short path.
    pub(crate) fn bandwidth_delay(&self) -> usize {
        let Some(least) = self.rtt.least().filter(|_| self.rtt.is_long()) else { return 0 };
        let loaded = self.rtt.smoothed().max(least);
        (self.congestion.window() as u128 * least.as_micros() / loaded.as_micros()) as usize
    }

    pub(crate) fn in_flight(&self) -> usize {
        self.buffer.in_flight
    }

    pub(crate) fn push(&mut self, message: Message) {
        self.queue.push(message);
    }

    /// Queues a service's frame. An urgent frame passes a partly sent frame in a lane.
    pub(crate) fn push_frame(&mut self, frame: Bulk) {
        if frame.is_urgent()
            && self.bulk.blocks_urgent()
            && let Some(lane) = self.lanes.for_urgent()
        {
            self.lanes.push(lane, frame, self.next_number());
        } else {
            self.bulk.push(frame);
        }
    }

    /// Drops the queued segments of `origin` before `next`, which the peer no longer needs.
    pub(crate) fn cancel(&mut self, origin: SocketPeer, next: u64) {
        self.queue.cancel(origin, next);
    }

    /// The number of messages that wait for the window.
    pub(crate) fn queued(&self) -> usize {
        self.queue.len()
    }

    /// Estimates how long `bytes` take to send with the current window.
    pub(crate) fn time_to_send(&self, bytes: usize) -> Duration {
        self.rtt.smoothed() * (bytes / self.congestion.window()) as u32
    }

    /// Whether the peer may have failed.
    pub(crate) fn is_stalled(&self) -> bool {
        !self.is_open || self.buffer.timeouts >= PERSISTENT
    }

    /// The number of the next new chunk.
    pub(crate) fn next_number(&self) -> u64 {
        self.buffer.next_number()
    }

    /// Drops all that is not acknowledged, and frees the memory.
    pub(crate) fn clear(&mut self) {
        self.buffer.dropped +=
            (mem::take(&mut self.queue).len() + self.bulk.clear() + self.lanes.clear()) as u64;
        self.buffer.abandon();
    }

    /// The number of messages, frames and chunks that were dropped since the last call.
    pub(crate) fn take_dropped(&mut self) -> u64 {
        mem::take(&mut self.buffer.dropped)
    }

    /// When there is something to do; `None` if all is acknowledged.
    pub(crate) fn deadline(&self) -> Option<Duration> {
        self.timer().into_iter().chain(self.release()).min()
    }

    fn timer(&self) -> Option<Duration> {
        if let Timer::Loss = self.buffer.timer()? {
            return Some(self.loss_deadline);
        }
        let timeout = self.rtt.probe_timeout();
        let backoff = timeout * (1 << self.buffer.timeouts);
        Some(self.sent_at + backoff.min(LONGEST_BACKOFF.max(timeout)))
    }

    /// When the next chunk may be sent, if there is one and the window allows it.
    fn release(&self) -> Option<Duration> {
        let has_frames = self.bulk.bytes() > 0 || !self.lanes.is_empty();
        let has_new = self.queue.len() > 0 || self.is_open && has_frames;
        let release = || self.congestion.release(self.buffer.in_network(), self.rtt.smoothed());
        let fits = self.buffer.in_flight < self.max_in_flight;
        self.buffer.has_chunk(has_new && fits).then(release)?
    }

    /// Whether a chunk may be sent now. If only pacing delays the chunk, records when it is due.
    fn may_send(&mut self, now: Duration) -> bool {
        let Some(due_at) = self.release() else { return false };
        if due_at > now {
            self.congestion.lateness.on_paced(due_at);
        }
        due_at <= now
    }

    /// Fires the loss timer or the probe timer. If the peer has stopped answering, the path is
    /// cleared and closed.
    pub(crate) fn handle_timeout(&mut self, now: Duration) {
        if self.timer().is_none_or(|deadline| deadline > now) {
            return;
        }
        if let Some(Timer::Loss) = self.buffer.timer() {
            self.detect_losses(now);
        } else if self.buffer.on_probe_timeout(GIVE_UP) {
            self.is_open = false;
            self.clear();
        } else if self.buffer.timeouts == PERSISTENT && self.rtt.measured().is_some() {
            self.congestion.on_persistent_congestion();
        }
    }

    /// The next packet that may be sent now. `limit` is the maximum size of a packet with one
    /// chunk, in bytes.
    pub(crate) fn poll(
        &mut self,
        now: Duration,
        limit: usize,
        scratch: &mut Scratch,
    ) -> Option<Packet> {
        self.congestion.on_poll(now, self.buffer.in_flight, &mut scratch.flows);
        let limit = self.congestion.packet_limit(limit);
        // Reserve space for the part of the header that grows with the number of chunks in flight.
        // Full packets then all have the same length, and can be sent as a batch.
        let limit = self.chunk_limit(now, limit) - self.buffer.floor_overhead();
        self.suspect_mtu_if_overdue(now);
        let capacity =
            self.bundle_size().map_or(limit, |it| it - OVERHEAD - self.buffer.floor_overhead());
        let may_bundle = self.bundle_size().is_some();
        let was_on_trial = may_bundle && self.mtu.is_on_trial();
        let sent = Transmission { at: now, was_in_spike: None, was_on_trial };
        let next_number = self.next_number();
        let (serial, data) = match self.buffer.probe(sent) {
            Some(probe) => probe,
            None if !self.may_send(now) => return None,
            None => self.buffer.send(sent, limit, capacity, |number, limit| {
                let shared = match (self.queue.len(), self.bulk.bytes()) {
                    // With a memory limit, always copy: a slice would keep its whole frame in
                    // memory.
                    _ if scratch.budget.is_limited() => None,
                    (0, 0) => self.lanes.share(limit),
                    (0, _) if self.lanes.is_empty() => self.bulk.share(limit),
                    _ => None,
                };
                if let Some(content) = shared {
                    return content;
                }
                let encoded = &mut scratch.encoded;
                encoded.clear();
                self.lanes.fill_urgent(encoded, limit);
                // The lanes, bulk frames and messages take turns in coming first.
                if number.is_multiple_of(3) {
                    self.lanes.rotate();
                    self.lanes.fill(encoded, limit);
                }
                if number.is_multiple_of(2) {
                    self.bulk.fill(encoded, limit);
                }
                while self.queue.pop_if(|message| append(message, encoded, limit)) {}
                self.bulk.fill(encoded, limit);
                self.lanes.fill(encoded, limit);
                scratch.freeze().into()
            }),
        };
        if let Some(data) = &data {
            self.congestion.on_sent(now, data.chunk.size(), self.rtt.smoothed());
            if may_bundle && data.length() > limit {
                self.mtu.on_large_packet();
            }
            self.sent_packets += 1;
            self.retransmissions += u64::from(self.next_number() == next_number);
        }
        if scratch.budget.is_limited() && self.queue.len() == 0 {
            self.queue = SendQueue::default();
        }
        self.sent_at = now;
        Some(Packet { serial: Some(serial), data, ..Packet::default() })
    }

    /// The maximum size of a packet with a bundle, or `None` while chunks are sent singly.
    pub(crate) fn bundle_size(&self) -> Option<usize> {
        self.mtu.size(self.congestion.window())
    }

    /// Takes the MTU probe that should follow the data just sent, if any. `limit` is as for `poll`.
    pub(crate) fn take_mtu_probe(&mut self, now: Duration, limit: usize) -> Option<MtuMessage> {
        Mtu::is_worth_probing(self.congestion.window(), self.buffer.in_flight)
            .then(|| self.mtu.take_probe(now, limit, self.rtt.probe_timeout()))?
    }

    /// Stops sending bundles if an acknowledgement is overdue, since the path's MTU may have
    /// shrunk.
    ///
    /// The probe timer would notice that too late, because each packet restarts it. A steady stream
    /// would first fill the whole congestion window with bundles that the path drops.
    fn suspect_mtu_if_overdue(&mut self, now: Duration) {
        if self.bundle_size().is_some()
            && let Some(first) = self.buffer.first_sent_at()
            && first.at + self.rtt.probe_timeout() <= now
        {
            self.mtu.on_loss(first.was_on_trial);
        }
    }

    fn chunk_limit(&self, now: Duration, limit: usize) -> usize {
        let reduced = self.reduced.filter(|(_, until)| now < *until);
        let full = limit - OVERHEAD;
        reduced.map_or(full, |(length, _)| length.min(full))
    }

    /// Whether the acknowledgement fits into the packet.
    pub(crate) fn fits(&self, now: Duration, limit: usize, packet: &Packet, ack: &Ack) -> bool {
        let length = packet.data.as_ref().map_or(0, Data::length);
        length + ack.size() <= self.chunk_limit(now, limit)
    }

    /// Handles an acknowledgement. Returns its round-trip sample, if it has one.
    pub(crate) fn on_ack(&mut self, now: Duration, ack: &Ack) -> Option<Duration> {
        let in_flight = self.buffer.in_flight;
        let mut sample = None;
        let has_probed = self.buffer.timeouts > 0;
        let is_answer = self.buffer.on_ack(ack, |serial, Transmission { at, .. }, size| {
            self.congestion.on_acknowledged(serial, size, in_flight, &self.rtt);
            if serial == ack.echo {
                sample = Some(self.rtt.adjust(now - at, ack.delay));
            } else if serial > ack.echo && has_probed {
                // The original transmission arrived after all, so the probe was premature. Use a
                // lower bound on the original's round trip as the sample. Otherwise the estimate
                // would never adapt to a slower link, and every chunk would be sent twice.
                let elapsed = self.rtt.probe_timeout() + (now - at);
                sample.get_or_insert(self.rtt.adjust(elapsed, ack.delay));
            }
        });
        if let Some(sample) = sample {
            self.rtt.update(now, sample);
            self.congestion.on_delay(ack.echo, self.buffer.next_serial(), &self.rtt);
        }
        if is_answer {
            self.congestion.on_echo(ack.echo, self.buffer.next_serial());
            self.detect_losses(now);
        }
        sample
    }

    /// Declares a chunk lost if a later transmission has been acknowledged. The chunk must also be
    /// older than the loss delay, since it might otherwise just be reordered.
    fn detect_losses(&mut self, now: Duration) {
        self.loss_deadline = Duration::MAX;
        let loss_delay = self.rtt.loss_delay(self.congestion.reordering.window(&self.rtt));
        self.buffer.detect_losses(|sent, serial, next| {
            let losses = &self.congestion.losses;
            let was_in_spike = *sent.was_in_spike.get_or_insert_with(|| losses.is_in_spike());
            let deadline = sent.at + loss_delay;
            match deadline <= now {
                true => {
                    // Like a lost MTU probe, a failed trial is no sign of congestion (RFC 8899, 3).
                    if !sent.was_on_trial || self.rtt.shows_queue() {
                        self.congestion.on_lost(serial, next, was_in_spike, &self.rtt);
                    }
                    self.mtu.on_loss(sent.was_on_trial);
                }
                false => self.loss_deadline = self.loss_deadline.min(deadline),
            }
            deadline <= now
        });
    }

    /// If the path has turned out to drop large datagrams, switches to smaller ones and returns the
    /// length of the chunk that did not arrive. Otherwise returns `None`.
    pub(crate) fn reduce(&mut self, now: Duration) -> Option<usize> {
        let length = self.buffer.black_hole()?;
        self.reduced = Some(((length * 9 / 16).max(SMALL), now + RAISE_INTERVAL));
        self.buffer.abandon();
        Some(length)
    }
}

/// Appends a message to the chunk in `encoded` if it fits within `limit`, and returns whether it
/// was appended. An empty chunk accepts a message of any length.
fn append(message: &Message, encoded: &mut Vec<u8>, limit: usize) -> bool {
    let before = encoded.len();
    if let Message::Part { part, .. } = message
        && before > 0
        && before + part.bytes().len() > limit
    {
        return false;
    }
    encode_message(message, encoded);
    if before > 0 && encoded.len() > limit {
        encoded.truncate(before);
    }
    encoded.len() > before
}
