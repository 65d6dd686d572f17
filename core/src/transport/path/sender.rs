//! The sending end of a path: it cuts chunks, and retransmits those that are lost (RFC 9002, 6).

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::{Bytes, BytesMut};

use super::bulk::{Bulk, Outgoing};
use super::congestion::Congestion;
use super::packet::{Ack, Data, OVERHEAD};
use super::queue::Queue;
use super::{ACK_DELAY, Chunk, Message, Packet, Rtt, WINDOW};
use crate::SocketPeer;
use crate::wire::{Wire, encode_message};

/// Probes are at most this far apart, unless a round trip takes longer.
const LONGEST_BACKOFF: Duration = Duration::from_secs(1);

/// After this number of probe timeouts the window collapses (RFC 9002, 7.6.1).
const PERSISTENT: u8 = 3;

/// After this number of probe timeouts the path is given up. That takes 2 to 8 seconds.
const GIVE_UP: u8 = 8;

/// A path drops large datagrams if they are lost in this many round trips in a row, while small ones
/// arrive. At a loss of 30 %, chance does that once in two million times.
const BLACK_HOLE: u8 = 12;

/// Any path carries chunks of this length.
const SMALL: usize = 400;

/// After this time, chunks of full length are tried again (RFC 8899, 5.1.1).
const RAISE_INTERVAL: Duration = Duration::from_secs(600);

pub(crate) struct Sender {
    pub(crate) rtt: Rtt,
    congestion: Congestion,
    queue: Queue,
    pub(crate) bulk: Outgoing,
    /// Whether the peer is known to support paths. Until then, bulk frames wait.
    pub(crate) is_open: bool,
    /// What is left of a message that is sent in fragments.
    rest: Bytes,

    /// The chunks from the first unacknowledged one on, and its number.
    flight: VecDeque<Sent>,
    floor: u64,
    /// The bytes of those that are in flight, and the number of those that are lost.
    in_flight: usize,
    lost: usize,

    /// The serial of the next transmission.
    serial: u64,
    sent_at: Duration,
    /// A chunk is overtaken if it was sent before this serial, and has a number before this one.
    overtaken: (u64, u64),
    loss_deadline: Option<Duration>,
    /// The probe timeouts since the latest acknowledgement.
    timeouts: u8,
    probe: Option<Probe>,

    /// How often large chunks were lost since one arrived, and the first serial that counts again: a
    /// full queue drops a whole burst.
    large_losses: u8,
    next_round: u64,
    /// The longest chunk on a path that drops larger ones, and until when.
    reduced: Option<(usize, Duration)>,
}

struct Sent {
    chunk: Chunk,
    state: State,
    /// Of the latest transmission.
    serial: u64,
    at: Duration,
    is_repeated: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum State {
    InFlight,
    Lost,
    Acknowledged,
}

/// What a probe timeout sends: the first chunk again, and after that a datagram small enough for any path.
#[derive(Clone, Copy, PartialEq)]
enum Probe {
    Chunk,
    Ping,
}

/// The buffers that all paths share.
#[derive(Default)]
pub(crate) struct Scratch {
    encoded: Vec<u8>,
    /// Chunks are slices of this. It is used again when they are acknowledged.
    memory: BytesMut,
}

impl Scratch {
    /// Encodes a short frame without an allocation of its own. `tail` follows it.
    pub(crate) fn encode(&mut self, frame: &impl Wire, tail: Bytes) -> Bulk {
        self.encoded.clear();
        encode_message(frame, &mut self.encoded);
        Bulk::of(self.freeze(), tail)
    }

    fn freeze(&mut self) -> Bytes {
        if !self.memory.try_reclaim(self.encoded.len()) {
            self.memory = BytesMut::with_capacity(self.encoded.len().max(16 << 10));
        }
        self.memory.extend_from_slice(&self.encoded);
        self.memory.split().freeze()
    }
}

impl Sender {
    /// `first` must exceed the numbers of all earlier paths to the same peer.
    pub(crate) fn new(first: u64, rtt: Rtt, max_datagram: usize) -> Self {
        Self {
            rtt,
            congestion: Congestion::new(max_datagram),
            queue: Queue::default(),
            // No chunk has more than 2¹⁶ bytes.
            bulk: Outgoing::at(first << 16),
            is_open: false,
            rest: Bytes::new(),
            flight: VecDeque::new(),
            floor: first,
            in_flight: 0,
            lost: 0,
            serial: 0,
            sent_at: Duration::ZERO,
            overtaken: (0, 0),
            loss_deadline: None,
            timeouts: 0,
            probe: None,
            large_losses: 0,
            next_round: 0,
            reduced: None,
        }
    }

    pub(crate) fn push(&mut self, message: Message) {
        self.queue.push(message);
    }

    /// The peer needs no segment of this origin before `next`.
    pub(crate) fn cancel(&mut self, origin: SocketPeer, next: u64) {
        self.queue.cancel(origin, next);
    }

    /// The number of messages that wait for the window.
    pub(crate) fn queued(&self) -> usize {
        self.queue.len()
    }

    /// Whether the peer may have failed.
    pub(crate) fn is_stalled(&self) -> bool {
        !self.is_open || self.timeouts >= PERSISTENT
    }

    /// The number of the next new chunk.
    pub(crate) fn next_number(&self) -> u64 {
        self.floor + self.flight.len() as u64
    }

    /// Drops all that is not acknowledged, and frees the memory.
    pub(crate) fn clear(&mut self) {
        self.queue = Queue::default();
        self.bulk.clear();
        self.abandon();
    }

    fn abandon(&mut self) {
        (self.floor, self.flight, self.rest) = (self.next_number(), VecDeque::new(), Bytes::new());
        (self.in_flight, self.lost, self.timeouts, self.large_losses) = (0, 0, 0, 0);
        (self.loss_deadline, self.probe) = (None, None);
    }

    /// When there is something to do; `None` if all is acknowledged.
    pub(crate) fn deadline(&self) -> Option<Duration> {
        self.timer().into_iter().chain(self.release()).min()
    }

    fn timer(&self) -> Option<Duration> {
        let timeout = self.rtt.probe_timeout();
        let backoff = (timeout * (1 << self.timeouts)).min(LONGEST_BACKOFF.max(timeout));
        self.loss_deadline.or((self.in_flight > 0).then_some(self.sent_at + backoff))
    }

    /// When the next chunk may be sent, if there is one and the window allows it.
    fn release(&self) -> Option<Duration> {
        let has_bulk = self.is_open && self.bulk.bytes() > 0;
        let has_new = self.queue.len() > 0 || has_bulk || !self.rest.is_empty();
        let has_chunk = self.lost > 0 || has_new && (self.flight.len() as u64) < WINDOW;
        has_chunk.then(|| self.congestion.release(self.in_flight, self.rtt.smoothed()))?
    }

    /// If the peer has stopped answering, the path is cleared and no longer open.
    pub(crate) fn handle_timeout(&mut self, now: Duration) {
        if self.timer().is_none_or(|deadline| deadline > now) {
            return;
        } else if self.loss_deadline.is_some() {
            return self.detect_losses(now);
        }
        (self.timeouts, self.probe) = (self.timeouts + 1, Some(Probe::Chunk));
        if self.timeouts == PERSISTENT && self.rtt.measured().is_some() {
            self.congestion.on_persistent_congestion();
        }
        if self.timeouts > GIVE_UP {
            self.is_open = false;
            self.clear();
        }
    }

    /// The next packet that may be sent now. `limit` is the most bytes of a packet.
    pub(crate) fn poll(
        &mut self,
        now: Duration,
        limit: usize,
        scratch: &mut Scratch,
    ) -> Option<Packet> {
        let index = match self.probe.take() {
            Some(Probe::Ping) => return Some(self.packet(now, None)),
            Some(Probe::Chunk) => {
                let first = self.flight.front()?;
                let is_suspect = first.is_repeated && first.chunk.bytes.len() > SMALL;
                self.probe = is_suspect.then_some(Probe::Ping);
                0
            }
            None if self.release()? > now => return None,
            None if self.lost > 0 => self.flight.iter().position(|it| it.state == State::Lost)?,
            None => {
                let chunk = self.cut(self.chunk_limit(now, limit), scratch);
                let state = State::Lost;
                self.flight.push_back(Sent {
                    chunk,
                    state,
                    serial: u64::MAX,
                    at: now,
                    is_repeated: false,
                });
                self.lost += 1;
                self.flight.len() - 1
            }
        };
        let sent = &mut self.flight[index];
        if sent.state == State::Lost {
            (self.in_flight, self.lost) = (self.in_flight + sent.chunk.size(), self.lost - 1);
        }
        sent.is_repeated = sent.serial < self.serial;
        (sent.state, sent.serial, sent.at) = (State::InFlight, self.serial, now);
        self.congestion.on_sent(now, sent.chunk.size(), self.rtt.smoothed());
        let (number, chunk) = (self.floor + index as u64, sent.chunk.clone());
        Some(self.packet(now, Some(Data { number, floor: self.floor, chunk })))
    }

    fn packet(&mut self, now: Duration, data: Option<Data>) -> Packet {
        (self.serial, self.sent_at) = (self.serial + 1, now);
        Packet { ack: None, serial: Some(self.serial - 1), data }
    }

    fn chunk_limit(&self, now: Duration, limit: usize) -> usize {
        let reduced = self.reduced.filter(|(_, until)| now < *until);
        reduced.map_or(limit - OVERHEAD, |(length, _)| length)
    }

    /// Whether the acknowledgement fits into the packet.
    pub(crate) fn fits(&self, now: Duration, limit: usize, packet: &Packet, ack: &Ack) -> bool {
        let length = packet.data.as_ref().map_or(0, |data| data.chunk.bytes.len());
        length + ack.size() <= self.chunk_limit(now, limit)
    }

    /// As many whole messages as fit, or the next fragment of one that does not.
    fn cut(&mut self, limit: usize, scratch: &mut Scratch) -> Chunk {
        let is_first = self.rest.is_empty();
        if is_first {
            let encoded = &mut scratch.encoded;
            encoded.clear();
            // Messages and bulk frames take turns in coming first.
            if self.next_number().is_multiple_of(2) {
                self.bulk.fill(encoded, limit);
            }
            while self.queue.pop_if(|message| append(message, encoded, limit)) {}
            self.bulk.fill(encoded, limit);
            self.rest = scratch.freeze();
        }
        let length = self.rest.len().min(limit);
        let bytes = if length < self.rest.len() {
            self.rest.split_to(length)
        } else {
            core::mem::take(&mut self.rest)
        };
        Chunk { is_first, is_last: self.rest.is_empty(), bytes }
    }

    /// Returns the sample of the round-trip time, if there is one.
    pub(crate) fn on_ack(&mut self, now: Duration, ack: &Ack) -> Option<Duration> {
        if ack.next > self.next_number() {
            // The peer has had later chunks under this node's name, and would ignore these.
            self.abandon();
            self.floor = ack.next;
        }
        if ack.echo >= self.serial {
            return None;
        }
        let (in_flight, mut sample) = (self.in_flight, None);
        let (floor, end) = (self.floor, self.next_number());
        for range in core::iter::once(&(0..ack.next)).chain(&ack.ranges) {
            for number in range.start.max(floor)..range.end.min(end) {
                let sent = &mut self.flight[(number - floor) as usize];
                match core::mem::replace(&mut sent.state, State::Acknowledged) {
                    State::Acknowledged => continue,
                    State::Lost => self.lost -= 1,
                    State::InFlight => self.in_flight -= sent.chunk.size(),
                }
                self.congestion.on_acknowledged(
                    sent.serial,
                    sent.chunk.size(),
                    in_flight,
                    &self.rtt,
                );
                if sent.chunk.bytes.len() > SMALL {
                    self.large_losses = 0;
                }
                if sent.serial == ack.echo {
                    sample = Some((now - sent.at).saturating_sub(ack.delay.min(2 * ACK_DELAY)));
                }
            }
        }
        while self.flight.pop_front_if(|sent| sent.state == State::Acknowledged).is_some() {
            self.floor += 1;
        }
        sample.inspect(|sample| self.rtt.update(*sample));
        if ack.echo >= self.overtaken.0 {
            let reported = ack.ranges.last().filter(|_| ack.ranges.is_full());
            self.overtaken = (ack.echo, reported.map_or(u64::MAX, |range| range.end));
        }
        (self.timeouts, self.probe) = (0, None);
        self.detect_losses(now);
        sample
    }

    /// A chunk is lost if a later transmission has arrived, and reordering would have ended by now.
    fn detect_losses(&mut self, now: Duration) {
        let ((serial, end), delay) = (self.overtaken, self.rtt.loss_delay());
        self.loss_deadline = None;
        for (sent, _) in self.flight.iter_mut().zip(self.floor..end) {
            if sent.serial >= serial && !sent.is_repeated {
                break;
            } else if sent.serial >= serial || sent.state != State::InFlight {
                continue;
            }
            let deadline = sent.at + delay;
            if deadline > now {
                self.loss_deadline = Some(self.loss_deadline.unwrap_or(deadline).min(deadline));
                continue;
            }
            sent.state = State::Lost;
            (self.in_flight, self.lost) = (self.in_flight - sent.chunk.size(), self.lost + 1);
            self.congestion.on_lost(sent.serial, self.serial);
            if sent.chunk.bytes.len() > SMALL && sent.is_repeated && sent.serial >= self.next_round
            {
                (self.large_losses, self.next_round) =
                    (self.large_losses.saturating_add(1), self.serial);
            }
        }
    }

    /// If the path has turned out to drop large datagrams, switches to smaller ones. Returns the
    /// length of the chunk that does not arrive.
    pub(crate) fn reduce(&mut self, now: Duration) -> Option<usize> {
        if self.large_losses < BLACK_HOLE {
            return None;
        }
        let missing = self.flight.iter().filter(|sent| sent.state != State::Acknowledged);
        let length = missing.map(|sent| sent.chunk.bytes.len()).max()?;
        self.reduced = Some(((length * 9 / 16).max(SMALL), now + RAISE_INTERVAL));
        self.abandon();
        Some(length)
    }
}

/// Appends a message if it fits, or is the first.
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
