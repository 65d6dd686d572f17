//! Reliable delivery on a *path*, the connection to one peer. Data travels in numbered *chunks*,
//! each the payload of one datagram. Chunks are delivered in order and at most once, and are lost
//! for good only if the sender gives up.
//!
//! There is no handshake. Each chunk carries the *floor*, the lowest number that its sender will still
//! retransmit. Each transmission has a *serial*, which its acknowledgement echoes (RFC 9002, 6).
//!
//! Below, `next` is the number of the chunk that the receiver must deliver next, and `echo` is the
//! echoed serial. An unacknowledged chunk is *overtaken* once a later transmission has arrived.
//!
//! ```text
//!  1: function Send()                  ▷ When the congestion window allows
//!  2:   send(a new serial, number, floor, chunk) for the first lost chunk, or else for a new one
//!  3: function Packet(serial, number, floor, chunk)
//!  4:   keep the chunk, unless number < next
//!  5:   while chunk `next` has arrived, or next < floor do
//!  6:     if it has arrived then append it to its message, else drop the incomplete message
//!  7:     next ← next + 1
//!  8:   send(ACK, next, the numbers of the later chunks that have arrived, serial)
//!  9: function Ack(next, later, echo)
//! 10:   acknowledge the chunks below `next` and in `later`; floor ← the first unacknowledged chunk
//! 11:   unacknowledged chunks sent before `echo` are overtaken
//!       they count as lost if they are still unacknowledged after the loss timeout
//! 12: on a probe timeout
//! 13:   resend the first chunk; after too many timeouts in a row, drop all chunks
//!         and raise the floor past them
//! ```
//!
//! - **Bundles.** On a path with a large MTU, line 2 joins several new chunks into one packet,
//!   a *bundle*. Chunks are always retransmitted singly, so they still arrive if the MTU shrinks.
//! - **The model checker covers** this module and the fragmentation of large messages.
//!   In a real node, `transport::path` drives this code. The model checker's `path-*` suites call
//!   the same methods, but with abstract timers, a fixed window and fewer probes.
//! - **The model checker does not cover** the lengths of timeouts, congestion control, pacing, how
//!   messages are queued and packed, black hole detection, `WINDOW`, the wire format, and the
//!   node's table of paths.
//! - **Discarding a path's state.** A sender may discard an idle path. Its next path to that peer
//!   must continue with higher chunk numbers. A receiver may discard a path once no chunk is in
//!   flight or being retransmitted. If the receiver discards the path earlier, a chunk can be
//!   delivered twice, or be lost without being counted as dropped. A restarted node has lost this
//!   state, so it must use a new peer id.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::wire::DEFAULT_MAX_DATAGRAM;
use serde::{Deserialize, Serialize};

use crate::driver::MAX_DATAGRAM;

mod fragment;
mod mtu;
mod order;
mod packet;

use fragment::Reassembly;
pub use fragment::{Bulk, Content, Fragment, Incoming, Outgoing};
pub use fragment::{Class, FRAGMENT};
pub use mtu::LARGEST;
pub use mtu::{MtuDiscovery, MtuMessage};
pub use order::{Order, Sequence};
pub use packet::{Ack, Data, Packet};
use packet::{Chunk, MAX_SPAN, RANGES, varint_len};
pub use packet::{Head, OVERHEAD};

/// The send window: how far the sender may run ahead of its first unacknowledged chunk, in chunks.
/// The send window has room for the whole flow control windows of four broadcast streams.
const WINDOW: u64 = 1024;

/// The threshold for detecting an MTU black hole: a path that drops large datagrams but delivers
/// small ones. Large datagrams must be lost in this many consecutive round trips. Even at 30 %
/// random loss, the chance of a false alarm is one in two million.
const BLACK_HOLE: u8 = 12;

/// A chunk length that fits the MTU of any path.
pub const SMALL: usize = 400;

/// A packet to send: its serial and its chunk. A packet without a chunk is a *ping*, which only
/// asks for an acknowledgement.
type Transmission = (u64, Option<Data>);

/// The sending end of a path. `T` is the caller's record of a transmission, such as its send time,
/// which this buffer stores but never interprets.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct SendBuffer<T> {
    /// What is left of a message that is sent in fragments.
    rest: Bytes,
    /// The chunks from the first unacknowledged one on.
    flight: VecDeque<Sent<T>>,
    /// The number of the first chunk in `flight`.
    floor: u64,
    /// The bytes of the chunks in flight.
    pub in_flight: usize,
    /// The number of chunks that await retransmission.
    lost: usize,

    /// The serial of the next transmission.
    serial: u64,
    /// The pair `(echo, end)` from the acknowledgement with the highest echoed serial. That
    /// acknowledgement says nothing about chunk numbers from `end` on. An unacknowledged chunk is
    /// overtaken if its serial is below `echo` and its number is below `end`.
    overtaken: (u64, u64),
    /// Whether an overtaken chunk is still in flight.
    is_reordered: bool,
    /// The probe timeouts since the latest acknowledgement.
    pub timeouts: u8,
    probe: Option<Probe>,

    /// The number of round trips with a lost large chunk. It returns to 0 whenever a large chunk is
    /// acknowledged.
    large_losses: u8,
    /// The first serial of the next round trip. Losses count once per round trip, because a full
    /// queue drops a whole burst.
    next_round: u64,
    /// The number of abandoned chunks and unsent message remainders.
    pub dropped: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Sent<T> {
    chunk: Chunk,
    state: State,
    /// The serial of the latest transmission.
    serial: u64,
    at: T,
    is_retransmitted: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum State {
    InFlight,
    Lost,
    Acknowledged,
}

/// The packet to send after a probe timeout. The first unacknowledged chunk is resent. If that
/// chunk is large and was resent before, a small ping follows, to detect an MTU black hole.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Probe {
    Chunk,
    Ping,
}

/// What the sender waits for.
#[derive(Clone, Copy, Debug)]
pub enum Timer {
    /// Waits for overtaken chunks, which may only be reordered. On expiry, call
    /// [`SendBuffer::detect_losses`].
    Loss,
    /// Waits for any acknowledgement. On expiry, call [`SendBuffer::on_probe_timeout`].
    Probe,
}

impl<T: Copy + Default> SendBuffer<T> {
    /// Creates a buffer that numbers its chunks from `first`, which must exceed the numbers of all
    /// earlier paths to the same peer.
    pub fn new(first: u64) -> Self {
        Self { floor: first, ..Self::default() }
    }

    /// The number of the next new chunk.
    pub fn next_number(&self) -> u64 {
        self.floor + self.flight.len() as u64
    }

    /// The serial of the next transmission.
    pub fn next_serial(&self) -> u64 {
        self.serial
    }

    /// The extra header bytes that the next new chunk needs. A packet encodes its distance to the
    /// floor as a varint, and this method counts the bytes of that varint beyond the first.
    pub fn floor_overhead(&self) -> usize {
        varint_len(self.flight.len() as u64) - 1
    }

    /// Whether there is a chunk to send. `has_new` says whether the caller has new data queued.
    pub fn has_chunk(&self, has_new: bool) -> bool {
        self.lost > 0 || (has_new || !self.rest.is_empty()) && (self.flight.len() as u64) < WINDOW
    }

    /// When the first unacknowledged chunk was last sent.
    pub fn first_sent_at(&self) -> Option<T> {
        self.flight.front().map(|sent| sent.at)
    }

    /// Transmits the first lost chunk, or else new data. A chunk has at most `limit` bytes. New data
    /// may take up to `capacity` bytes, and becomes a bundle if it exceeds `limit`.
    ///
    /// `encode` gets the number of the next chunk and the available space. It returns as many whole
    /// messages as fit, or a single longer message, which is then fragmented.
    pub fn send(
        &mut self,
        at: T,
        limit: usize,
        capacity: usize,
        encode: impl FnOnce(u64, usize) -> Content,
    ) -> Transmission {
        if self.lost > 0 {
            let index = self.flight.iter().take_while(|it| it.state != State::Lost).count();
            return self.transmit(index, at);
        }
        let slots = (WINDOW as usize - self.flight.len()).min(MAX_SPAN.into());
        let chunk = self.cut(capacity.min(slots * limit), encode);
        let mut data = Data { number: self.next_number(), floor: self.floor, span: 1, chunk };
        if data.length() <= limit {
            self.keep(data.chunk.clone(), at);
        } else {
            data.span = data.length().div_ceil(limit) as u8;
            data.clone().split().for_each(|it| self.keep(it.chunk, at));
        }
        debug_assert!(self.flight.len() as u64 <= WINDOW);
        self.with_serial(Some(data))
    }

    /// Keeps a new chunk of the next transmission until it is acknowledged.
    #[inline]
    fn keep(&mut self, chunk: Chunk, at: T) {
        let state = State::InFlight;
        let serial = self.serial;
        self.in_flight += chunk.size();
        self.flight.push_back(Sent { chunk, state, serial, at, is_retransmitted: false });
    }

    fn cut(&mut self, limit: usize, encode: impl FnOnce(u64, usize) -> Content) -> Chunk {
        let is_first = self.rest.is_empty();
        if is_first {
            let content = encode(self.next_number(), limit);
            if content.len() <= limit {
                return Chunk { is_first, is_last: true, content };
            }
            self.rest = content.into_bytes();
        }
        let is_last = self.rest.len() <= limit;
        let bytes = if is_last { mem::take(&mut self.rest) } else { self.rest.split_to(limit) };
        Chunk { is_first, is_last, content: bytes.into() }
    }

    /// The next packet of a probe. It does not wait for the congestion window.
    pub fn probe(&mut self, at: T) -> Option<Transmission> {
        if self.probe.take()? == Probe::Ping {
            return Some(self.with_serial(None));
        }
        let first = self.flight.front()?;
        let is_suspect = first.is_retransmitted && first.chunk.content.len() > SMALL;
        self.probe = is_suspect.then_some(Probe::Ping);
        Some(self.transmit(0, at))
    }

    fn transmit(&mut self, index: usize, at: T) -> Transmission {
        let sent = &mut self.flight[index];
        debug_assert!(sent.state != State::Acknowledged);
        if sent.state == State::Lost {
            self.in_flight += sent.chunk.size();
            self.lost -= 1;
        }
        sent.is_retransmitted = true;
        sent.state = State::InFlight;
        sent.serial = self.serial;
        sent.at = at;
        let number = self.floor + index as u64;
        let chunk = sent.chunk.clone();
        self.with_serial(Some(Data { number, floor: self.floor, span: 1, chunk }))
    }

    fn with_serial(&mut self, data: Option<Data>) -> Transmission {
        self.serial += 1;
        (self.serial - 1, data)
    }

    /// Handles an acknowledgement, and passes the serial, time and size of each newly acknowledged
    /// chunk to `on_acknowledged`. Returns whether the acknowledgement answers a packet of this
    /// path. If so, the caller must run loss detection.
    pub fn on_ack(&mut self, ack: &Ack, mut on_acknowledged: impl FnMut(u64, T, usize)) -> bool {
        if ack.next > self.next_number() {
            // The peer acknowledges numbers that this path has not used yet, so an earlier sender
            // with this node's identity has used them. The peer would discard our chunks as
            // duplicates, so skip ahead to the number that it expects.
            self.abandon();
            self.floor = ack.next;
        }
        if ack.echo >= self.serial {
            return false;
        }
        let floor = self.floor;
        let next_number = self.next_number();
        for &(start, end) in core::iter::once(&(0, ack.next)).chain(&ack.ranges) {
            for number in start.max(floor)..end.min(next_number) {
                let sent = &mut self.flight[(number - floor) as usize];
                match mem::replace(&mut sent.state, State::Acknowledged) {
                    State::Acknowledged => continue,
                    State::Lost => self.lost -= 1,
                    State::InFlight => self.in_flight -= sent.chunk.size(),
                }
                if sent.chunk.content.len() > SMALL {
                    self.large_losses = 0;
                }
                on_acknowledged(sent.serial, sent.at, sent.chunk.size());
            }
        }
        while self.flight.pop_front_if(|sent| sent.state == State::Acknowledged).is_some() {
            self.floor += 1;
        }
        debug_assert_eq!(self.flight.is_empty(), self.in_flight == 0 && self.lost == 0);
        if ack.echo >= self.overtaken.0 {
            // An acknowledgement with the maximum number of ranges may be truncated, so it says
            // nothing about chunks beyond its last range.
            let reported = ack.ranges.last().filter(|_| ack.ranges.len() == RANGES);
            self.overtaken = (ack.echo, reported.map_or(u64::MAX, |(_, end)| *end));
        }
        self.timeouts = 0;
        self.probe = None;
        true
    }

    /// The bytes that count against the congestion window.
    ///
    /// An acknowledgement holds a limited number of ranges, so it may not report the chunks beyond
    /// its last range. If it echoes a later transmission, those chunks have either arrived or been
    /// lost, and no longer occupy the network. They are excluded here, since they could otherwise
    /// fill the window and block retransmissions.
    pub fn in_network(&self) -> usize {
        let (echo, reported) = self.overtaken;
        if self.lost == 0 || reported >= self.next_number() {
            return self.in_flight;
        }
        let beyond = self.flight.range(reported.saturating_sub(self.floor) as usize..);
        let gone = beyond.filter(|it| it.state == State::InFlight && it.serial <= echo);
        self.in_flight - gone.map(|it| it.chunk.size()).sum::<usize>()
    }

    /// The timer that must be armed, if any.
    pub fn timer(&self) -> Option<Timer> {
        (self.in_flight > 0).then_some(if self.is_reordered { Timer::Loss } else { Timer::Probe })
    }

    /// Marks overtaken chunks as lost if they are overdue. `is_overdue` gets a chunk's record,
    /// its serial, and the serial of the next transmission.
    pub fn detect_losses(&mut self, mut is_overdue: impl FnMut(&mut T, u64, u64) -> bool) {
        let (serial, end) = self.overtaken;
        self.is_reordered = false;
        for (sent, _) in self.flight.iter_mut().zip(self.floor..end) {
            if sent.serial >= serial && !sent.is_retransmitted {
                break;
            } else if sent.serial >= serial || sent.state != State::InFlight {
                continue;
            } else if !is_overdue(&mut sent.at, sent.serial, self.serial) {
                self.is_reordered = true;
                continue;
            }
            sent.state = State::Lost;
            self.in_flight -= sent.chunk.size();
            self.lost += 1;
            let is_suspect = sent.is_retransmitted && sent.chunk.content.len() > SMALL;
            if is_suspect && sent.serial >= self.next_round {
                self.large_losses = self.large_losses.saturating_add(1);
                self.next_round = self.serial;
            }
        }
    }

    /// Schedules a probe, or abandons all chunks after `most` probes in a row. Returns whether it
    /// gave up.
    pub fn on_probe_timeout(&mut self, most: u8) -> bool {
        debug_assert_eq!(
            self.in_flight,
            self.chunks(State::InFlight).map(Chunk::size).sum::<usize>()
        );
        debug_assert_eq!(self.lost, self.chunks(State::Lost).count());
        self.timeouts += 1;
        self.probe = Some(Probe::Chunk);
        let gives_up = self.timeouts > most;
        if gives_up {
            self.abandon();
        }
        gives_up
    }

    fn chunks(&self, state: State) -> impl Iterator<Item = &Chunk> {
        self.flight.iter().filter(move |sent| sent.state == state).map(|sent| &sent.chunk)
    }

    /// If the path has turned out to drop large datagrams, returns the length of the longest
    /// unacknowledged chunk.
    pub fn black_hole(&self) -> Option<usize> {
        let missing = self.flight.iter().filter(|sent| sent.state != State::Acknowledged);
        let lengths = missing.map(|sent| sent.chunk.content.len());
        (self.large_losses >= BLACK_HOLE).then(|| lengths.max())?
    }

    /// Drops all chunks from the floor on, and frees their memory. Acknowledged chunks among them
    /// count as dropped, too, since the receiver may be holding them behind a gap.
    pub fn abandon(&mut self) {
        self.dropped += self.flight.len() as u64 + u64::from(!self.rest.is_empty());
        self.floor = self.next_number();
        self.flight = VecDeque::new();
        self.rest = Bytes::new();
        self.in_flight = 0;
        self.lost = 0;
        self.timeouts = 0;
        self.large_losses = 0;
        self.is_reordered = false;
        self.probe = None;
    }
}

/// The receiving end: it orders the chunks, and reassembles messages.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct ReceiveBuffer {
    next: u64,
    /// The chunks before this number are not waited for.
    floor: u64,
    /// The chunks that have not been read, and the sum of their lengths.
    chunks: BTreeMap<u64, Chunk>,
    buffered: usize,
    message: Reassembly,
    expects_bundles: bool,
}

impl ReceiveBuffer {
    /// An empty buffer, for a peer that may or may not send bundles.
    pub fn new(expects_bundles: bool) -> Self {
        Self { expects_bundles, ..Self::default() }
    }

    /// Whether this is a single chunk that is next to be delivered, and no other chunk is buffered.
    pub fn is_in_order(&self, data: &Data) -> bool {
        data.span == 1 && data.number == self.next.max(data.floor) && self.chunks.is_empty()
    }

    /// Handles a packet's chunk or bundle, if it has one, and delivers the encoded messages that
    /// are now complete.
    ///
    /// `may_wait` says whether data may be buffered. If it is false, an out-of-order chunk is
    /// ignored, and a long incomplete message is dropped.
    pub fn receive(&mut self, data: Option<Data>, may_wait: bool, mut deliver: impl FnMut(Bytes)) {
        match data {
            // Split an out-of-order bundle before buffering it. Its chunks may also arrive singly
            // as retransmissions, and duplicates are detected per chunk.
            Some(bundle) if bundle.span > 1 && !self.is_next(bundle.number) => {
                bundle.split().for_each(|it| self.accept(Some(it), may_wait, &mut deliver));
            }
            _ => self.accept(data, may_wait, &mut deliver),
        }
        // A lost bundle is retransmitted as single chunks, which look like the fragments of a long
        // message. So always allow reassembly up to the size of one packet, even if `may_wait` is
        // false.
        let longest = if self.expects_bundles { LARGEST } else { DEFAULT_MAX_DATAGRAM };
        if !may_wait && self.message.bytes.len() > longest {
            self.message.discard();
        }
    }

    fn accept(&mut self, data: Option<Data>, may_wait: bool, deliver: &mut impl FnMut(Bytes)) {
        let mut next = data.and_then(|data| self.insert(data, may_wait));
        while let Some(chunk) = next.take().or_else(|| self.pop()) {
            if let Some(messages) = self.message.join(chunk, MAX_DATAGRAM) {
                deliver(messages);
            }
        }
    }

    /// Whether this chunk is the next to be delivered, and no other chunk is buffered.
    pub fn is_next(&self, number: u64) -> bool {
        number == self.next && self.chunks.is_empty()
    }

    /// Buffers a chunk, unless it is a duplicate, or is out of order while `may_wait` is false. As
    /// a fast path, returns the chunk instead if it is next and nothing is buffered.
    fn insert(&mut self, data: Data, may_wait: bool) -> Option<Chunk> {
        let Data { number, floor, span, chunk } = data;
        self.floor = self.floor.max(floor);
        if self.is_next(number) {
            self.next += u64::from(span);
            return Some(chunk);
        }
        if number >= self.next && (may_wait || number <= self.next.max(floor)) {
            self.buffered += chunk.size();
            self.buffered -= self.chunks.insert(number, chunk).map_or(0, |old| old.size());
        }
        None
    }

    /// The next chunk in order.
    fn pop(&mut self) -> Option<Chunk> {
        let first = self.chunks.first_key_value().map_or(u64::MAX, |(number, _)| *number);
        if self.next < first.min(self.floor) {
            self.next = first.min(self.floor);
            self.message.discard();
        }
        let chunk = self.chunks.remove(&self.next)?;
        self.next += 1;
        self.buffered -= chunk.size();
        debug_assert_eq!(self.chunks.is_empty(), self.buffered == 0);
        Some(chunk)
    }

    /// The number of incomplete messages that were dropped since the last call.
    pub fn take_dropped(&mut self) -> u64 {
        mem::take(&mut self.message.dropped)
    }

    /// The bytes that wait for other chunks.
    pub fn buffered(&self) -> usize {
        self.buffered + self.message.bytes.len()
    }

    /// Builds an acknowledgement of the received chunks. The latest packet had the serial `echo`,
    /// and arrived `delay` ago.
    pub fn ack(&self, echo: u64, delay: Duration) -> Ack {
        let mut ranges = Vec::<(u64, u64)>::new();
        for &number in self.chunks.keys() {
            if let Some((_, end)) = ranges.last_mut().filter(|(_, end)| *end == number) {
                *end += 1;
            } else if ranges.len() < RANGES {
                ranges.push((number, number + 1));
            } else {
                break;
            }
        }
        Ack { next: self.next, echo, delay, ranges }
    }
}
