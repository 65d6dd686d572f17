//! The wire format of a *path*, the reliable connection to one peer. A packet carries at most one
//! numbered *chunk* of data, or one *bundle* of consecutive chunks. All numbers are varints.
//!
//! A chunk keeps its `number` when it is retransmitted, whereas every transmission gets a new
//! `serial`. The `floor` is the lowest chunk number that the sender may still retransmit. In an
//! acknowledgement, `next` is the first missing chunk, and `echo` is the latest serial received.
//! Each `(gap, length)` pair skips `gap` missing chunks and acknowledges the following `length`.
//!
//! ```text
//! flags
//! if flags & 1:  next, echo, delay in µs, list of (gap, length)   an acknowledgement
//! if flags & 2:  serial                                           asks for an acknowledgement
//! if flags & 4:  number, number − floor, fragment flags, bytes    a chunk
//! if flags = 8:  is answer, search, size, padding                 path MTU discovery
//! ```
//!
//! In the fragment flags, bit 0 says that the chunk begins a message, and bit 1 that it ends a
//! message. Bits 2 to 4 hold the number of chunks in a bundle, minus one.

use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::rumor::MAX_PAYLOAD;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use serde::{Deserialize, Serialize};

use super::{Content, MtuMessage, WINDOW};

/// The maximum number of ranges in an acknowledgement.
pub(super) const RANGES: usize = 16;

/// The maximum size of a packet without its payload and acknowledgement: frame tag (1), flags (1),
/// serial (9), chunk number (9), distance to the floor (2), fragment flags (1) and length (3).
pub const OVERHEAD: usize = 1 + 1 + 9 + 9 + 2 + 1 + 3;

/// The maximum number of chunks in a bundle. Eight chunks of the default size fill a jumbo frame.
pub(super) const MAX_SPAN: u8 = 8;

/// The upper bound on chunk numbers and serials. No path sends that many.
const LAST: u64 = 1 << 62;

/// One datagram of a path.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Packet {
    /// Acknowledges chunks of the opposite direction.
    pub ack: Option<Ack>,
    /// The sequence number of this transmission, which the acknowledgement echoes. `None` if the
    /// packet needs no acknowledgement.
    pub serial: Option<u64>,
    /// The chunk. A packet with a chunk also has a serial.
    pub data: Option<Data>,
    /// A message of path MTU discovery. A packet with such a message carries nothing else.
    pub mtu: Option<MtuMessage>,
}

/// An acknowledgement.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Ack {
    /// The chunks before this number have arrived, or were skipped.
    pub(super) next: u64,
    /// The serial of the latest packet received.
    pub echo: u64,
    /// The time since that packet arrived.
    pub delay: Duration,
    /// Selective acknowledgements: half-open ranges of later chunks that have arrived, in order.
    pub(super) ranges: Vec<(u64, u64)>,
}

/// The data in a packet: chunk `number`, or a bundle of consecutive chunks that starts at `number`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Data {
    pub(super) number: u64,
    /// No chunk before this number will be sent again.
    pub(super) floor: u64,
    /// The number of chunks that are joined in `chunk`; more than one for a bundle.
    pub(super) span: u8,
    /// The payload.
    pub chunk: Chunk,
}

/// The payload of a packet: either whole encoded messages, or one fragment of a longer message.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Chunk {
    pub(super) is_first: bool,
    pub(super) is_last: bool,
    pub(crate) content: Content,
}

/// All but the payload of a packet that carries one chunk of whole messages, and nothing else.
#[derive(Clone, Copy, Debug)]
pub struct Head {
    serial: u64,
    number: u64,
    floor: u64,
    length: usize,
}

impl Head {
    /// The head of this packet without its acknowledgement. `None` unless the packet carries one
    /// chunk of whole messages.
    pub fn of(packet: &Packet) -> Option<Self> {
        let Data { number, floor, span, ref chunk } = *packet.data.as_ref()?;
        let head = Self { serial: packet.serial?, number, floor, length: chunk.content.len() };
        (span == 1 && chunk.is_first && chunk.is_last).then_some(head)
    }

    /// The head of the following packet in a burst of equally long chunks.
    pub fn next(self) -> Self {
        Self { serial: self.serial + 1, number: self.number + 1, ..self }
    }

    /// The number of the packet's chunk.
    pub fn number(self) -> u64 {
        self.number
    }

    /// The length of the payload, in bytes.
    pub fn length(self) -> usize {
        self.length
    }

    /// Writes the same bytes as [`Packet::encode_head`].
    pub fn encode(self, frame: &mut Writer<'_>) {
        frame.byte(2 | 4);
        frame.number(self.serial);
        frame.number(self.number);
        frame.number(self.number - self.floor);
        frame.byte(1 | 2);
        frame.number(self.length as u64);
    }

    /// The bundle of `span` chunks of which this packet's is the last.
    pub fn bundle(self, span: u8, chunks: Bytes) -> Packet {
        let number = self.number + 1 - u64::from(span);
        let chunk = Chunk { is_first: true, is_last: true, content: chunks.into() };
        let data = Data { number, floor: self.floor, span, chunk };
        Packet { serial: Some(self.serial), data: Some(data), ..Packet::default() }
    }
}

impl Chunk {
    /// The chunk's approximate size on the wire and in memory, including IP, UDP and frame headers.
    pub fn size(&self) -> usize {
        self.content.len() + 80
    }

    #[inline]
    pub(super) fn new(flags: u8, bytes: Bytes) -> Result<Self, Malformed> {
        let flags = Some(flags).filter(|flags| *flags < 4).ok_or(Malformed::Garbled)?;
        Ok(Self { is_first: flags & 1 != 0, is_last: flags & 2 != 0, content: bytes.into() })
    }
}

impl Ack {
    /// An upper bound on the encoded size. The delay takes at most 5 bytes, the number of ranges 1,
    /// and each range 4.
    pub fn size(&self) -> usize {
        varint_len(self.next) + varint_len(self.echo) + 5 + 1 + 4 * self.ranges.len()
    }

    fn encode(&self, frame: &mut Writer<'_>) {
        let delay = u32::try_from(self.delay.as_micros()).unwrap_or(u32::MAX);
        frame.value(&(self.next, self.echo, delay));
        let mut previous = self.next;
        frame.list(&self.ranges, |frame, &(start, end)| {
            frame.value(&((start - previous) as u16, (end - start) as u16));
            previous = end;
        });
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let next = number(frame)?;
        let echo = number(frame)?;
        let delay = frame.value::<u32>()?;
        let mut end = next;
        let ranges = frame.list(RANGES, |frame| {
            let (gap, length): (u16, u16) = frame.value()?;
            let start = end + u64::from(gap);
            end = start + u64::from(length);
            Ok((start, end))
        })?;
        Ok(Self { next, echo, delay: Duration::from_micros(delay.into()), ranges })
    }
}

impl Data {
    /// The length of the payload, in bytes.
    pub fn length(&self) -> usize {
        self.chunk.content.len()
    }

    /// Splits a bundle into its chunks. Both ends must cut at the same offsets, so this rule is part
    /// of the wire format: the chunks are equally long, except that earlier ones may have one more
    /// byte.
    pub(super) fn split(self) -> impl Iterator<Item = Self> {
        let Self { number, floor, span, chunk: mut rest } = self;
        (number..).zip((1..=usize::from(span)).rev()).map(move |(number, left)| Self {
            number,
            floor,
            span: 1,
            chunk: Self::next_chunk(&mut rest, left),
        })
    }

    /// Cuts the next chunk off `rest`, the remainder of a bundle. `left` is the number of chunks in
    /// `rest`.
    #[inline]
    fn next_chunk(rest: &mut Chunk, left: usize) -> Chunk {
        let content = rest.content.split_to(rest.content.len().div_ceil(left));
        let is_first = mem::take(&mut rest.is_first);
        let is_last = rest.is_last && left == 1;
        Chunk { is_first, is_last, content }
    }

    fn encode_head(&self, frame: &mut Writer<'_>) -> &[u8] {
        frame.number(self.number);
        frame.number(self.number - self.floor);
        let ends = u8::from(self.chunk.is_first) | u8::from(self.chunk.is_last) << 1;
        frame.byte(ends | (self.span - 1) << 2);
        self.chunk.content.encode_head(frame)
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let number = number(frame)?;
        let lead = frame.number()?;
        let flags = frame.byte()?;
        let span = (flags >> 2) + 1;
        if span > MAX_SPAN || lead > number || lead > WINDOW - u64::from(span) {
            return Err(Malformed::Garbled);
        }
        Ok(Self {
            number,
            floor: number - lead,
            span,
            chunk: Chunk::new(flags & 3, frame.payload(MAX_PAYLOAD)?)?,
        })
    }
}

fn number(frame: &mut Reader<'_>) -> Result<u64, Malformed> {
    Some(frame.number()?).filter(|number| *number < LAST).ok_or(Malformed::Garbled)
}

pub(super) fn varint_len(number: u64) -> usize {
    (number.max(1).ilog2() / 7 + 1) as usize
}

impl Packet {
    /// Encodes the packet except for its trailing payload, which it returns.
    pub fn encode_head(&self, frame: &mut Writer<'_>) -> &[u8] {
        let [ack, serial, data] =
            [self.ack.is_some(), self.serial.is_some(), self.data.is_some()].map(u8::from);
        frame.byte(ack | serial << 1 | data << 2 | u8::from(self.mtu.is_some()) << 3);
        self.mtu.iter().for_each(|message| message.encode(frame));
        self.ack.iter().for_each(|ack| ack.encode(frame));
        self.serial.iter().for_each(|serial| frame.number(*serial));
        self.data.as_ref().map_or(&[], |data| data.encode_head(frame))
    }
}

impl Wire for Packet {
    fn encode(&self, frame: &mut Writer<'_>) {
        let tail = self.encode_head(frame);
        frame.tail(tail);
    }

    #[inline]
    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let flags = Some(frame.byte()?).filter(|flags| *flags <= 8).ok_or(Malformed::Garbled)?;
        Ok(Self {
            ack: (flags & 1 != 0).then(|| Ack::decode(frame)).transpose()?,
            serial: (flags & 2 != 0).then(|| number(frame)).transpose()?,
            data: (flags & 4 != 0).then(|| Data::decode(frame)).transpose()?,
            mtu: (flags == 8).then(|| MtuMessage::decode(frame)).transpose()?,
        })
    }
}
