//! Splits large messages (*frames*) of up to 2 MiB into fragments, and reassembles them.
//!
//! A *path* is the reliable connection to one peer, and a *chunk* is the payload of one of its
//! datagrams. A chunk is filled with broadcast messages first, and fragments use only the remaining
//! space. So a long frame does not delay broadcasts.
//!
//! Each fragment carries its byte offset in the path's stream of frames. If the sender gives up
//! retransmitting, the receiver sees a gap in the offsets and drops the incomplete frame.
//!
//! An *urgent* frame overtakes the queued frames, except for a partly sent frame and for other
//! urgent frames.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::{iter, mem};

use bytes::{Buf, Bytes};
use rumormill_contract::rumor::MAX_PAYLOAD;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer, encode_message};
use serde::{Deserialize, Serialize};

use super::order::{Order, Overtaking};
use super::packet::{Chunk, varint_len};

/// The tag byte that starts a fragment within a chunk.
///
/// The next `MAX_PROTOCOLS` byte values also start fragments: one value per application-defined
/// protocol, since each has its own stream of frames. No broadcast message begins with any of these
/// values.
pub const FRAGMENT: u8 = 0x40;

/// The maximum frame size: enough for a batch of map entries plus one value of the maximum size, 1
/// MiB.
const MAX_FRAME: usize = 2 << 20;

/// The maximum header size: tag (1), flags (1), varint position (10), varint length (3).
const OVERHEAD: usize = 1 + 1 + 10 + 3;

/// An encoded frame, which consists of `head` followed by `tail`. Several frames can share one
/// large payload as their `tail` without copying it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Bulk {
    head: Bytes,
    tail: Bytes,
    class: Class,
    order: Order,
}

/// The traffic class of a frame, which determines its flow control.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Class {
    /// Limited only by the length of the queue.
    Plain,
    /// Limited like `Plain`, but counted as anti-entropy traffic.
    Repair,
    /// The frame holds writes to the map. Their writer is slowed down while the path is backlogged.
    Paced,
    /// The frame's producer has a send window of its own.
    Windowed,
    /// A query with a long payload. Such frames have a queue limit of their own, so they neither
    /// displace other frames nor are displaced by them.
    Request,
    /// Limited like `Plain`. The frame holds another node's writes to the map.
    Relayed,
}

impl Bulk {
    /// Encodes a frame of the default class and order.
    pub fn new(frame: &impl Wire) -> Self {
        let mut bytes = Vec::new();
        encode_message(frame, &mut bytes);
        Self::of(bytes.into(), Bytes::new())
    }

    /// A frame that is encoded in these two parts.
    pub fn of(head: Bytes, tail: Bytes) -> Self {
        Self { head, tail, class: Class::Plain, order: Order::default() }
    }

    /// Lets this frame overtake the queued frames.
    #[must_use]
    pub fn urgent(self) -> Self {
        self.with_order(Order::URGENT)
    }

    /// Sets how the frame is ordered among the others.
    pub fn with_order(self, order: Order) -> Self {
        Self { order, ..self }
    }

    /// Whether the frame may overtake others.
    pub fn is_urgent(&self) -> bool {
        self.order.is_urgent
    }

    /// Sets the limit under which the frame is queued.
    pub fn in_class(self, class: Class) -> Self {
        Self { class, ..self }
    }

    /// Whether the frame's class is [`Class::Windowed`].
    pub fn is_windowed(&self) -> bool {
        self.class == Class::Windowed
    }

    /// Whether the frame's class is [`Class::Request`].
    pub fn is_request(&self) -> bool {
        self.class == Class::Request
    }

    /// The length of the encoded frame, in bytes.
    #[expect(clippy::len_without_is_empty, reason = "a frame always has its tag")]
    pub fn len(&self) -> usize {
        self.head.len() + self.tail.len()
    }

    fn paced_len(&self) -> usize {
        if self.class == Class::Paced { self.len() } else { 0 }
    }

    fn request_len(&self) -> usize {
        if self.is_request() { self.len() } else { 0 }
    }

    /// The bytes from `start` to before `end`.
    fn slices(&self, start: usize, end: usize) -> [&[u8]; 2] {
        let split = self.head.len();
        [
            &self.head[start.min(split)..end.min(split)],
            &self.tail[start.saturating_sub(split)..end.saturating_sub(split)],
        ]
    }

    /// The bytes `start..end` without a copy, unless they span both `head` and `tail`.
    fn share(&self, start: usize, end: usize) -> Option<Bytes> {
        match self.head.len() {
            split if end <= split => Some(self.head.slice(start..end)),
            split => Some(self.tail.slice(start.checked_sub(split)?..end - split)),
        }
    }
}

/// What precedes the bytes of a fragment.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Header {
    tag: u8,
    flags: u8,
    position: u64,
    length: u16,
}

impl Header {
    fn encode(self, frame: &mut Writer<'_>) {
        frame.byte(self.tag);
        frame.byte(self.flags);
        frame.number(self.position);
        frame.number(self.length.into());
    }

    fn len(self) -> usize {
        2 + varint_len(self.position) + varint_len(self.length.into())
    }
}

/// The bytes of a chunk. If the chunk holds a single fragment, the header may be stored separately,
/// so that `bytes` can share the frame's buffer without a copy.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Content {
    header: Option<Header>,
    bytes: Bytes,
}

impl From<Bytes> for Content {
    fn from(bytes: Bytes) -> Self {
        Self { header: None, bytes }
    }
}

impl Content {
    pub(crate) fn len(&self) -> usize {
        self.header.map_or(0, Header::len) + self.bytes.len()
    }

    /// Takes the first `length` bytes, which must include the whole header.
    #[inline]
    pub(super) fn split_to(&mut self, length: usize) -> Self {
        let header = self.header.take();
        Self { header, bytes: self.bytes.split_to(length - header.map_or(0, Header::len)) }
    }

    /// Encodes the content's length and header, and returns the bytes that must follow them.
    pub(super) fn encode_head(&self, frame: &mut Writer<'_>) -> &[u8] {
        frame.number(self.len() as u64);
        self.header.iter().for_each(|header| header.encode(frame));
        &self.bytes
    }

    #[inline]
    pub(super) fn into_bytes(self) -> Bytes {
        let Some(header) = self.header else { return self.bytes };
        let mut whole = Vec::new();
        header.encode(&mut Writer::new(&mut whole));
        whole.extend_from_slice(&self.bytes);
        whole.into()
    }
}

/// A part of a frame, with its byte offset in the path's stream of frames.
#[derive(Debug, Deserialize)]
pub struct Fragment(u64, Chunk);

/// The frames that wait for the congestion window.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Outgoing {
    frames: VecDeque<Bulk>,
    /// How many bytes of the first frame have been sent.
    offset: usize,
    /// The position of the next fragment among all frame bytes of the path.
    position: u64,
    /// The total length of the frames.
    bytes: usize,
    /// The total length of the paced frames.
    paced: usize,
    /// The total length of the frames of the class `Request`.
    requests: usize,
    /// The number of frames up to and including the last urgent frame.
    ahead: usize,
    overtaking: Overtaking,
}

impl Outgoing {
    /// Creates the queue for a path whose first chunk has the number `first`.
    ///
    /// Byte positions must not repeat those of an earlier path to the same peer. Earlier paths sent
    /// at most `first` chunks of at most 2¹⁶ bytes each, so positions start at `first << 16`.
    pub fn new(first: u64) -> Self {
        Self { position: first << 16, ..Self::default() }
    }

    /// The length of the frames that wait.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The queued bytes of [`Class::Paced`].
    pub fn paced_bytes(&self) -> usize {
        self.paced
    }

    /// The queued bytes of [`Class::Request`].
    pub fn request_bytes(&self) -> usize {
        self.requests
    }

    /// The unsent bytes of the frames of the class `Repair`.
    pub fn repair_bytes(&self) -> usize {
        let sent = iter::once(self.offset).chain(iter::repeat(0));
        let repairs = self.frames.iter().zip(sent).filter(|(it, _)| it.class == Class::Repair);
        repairs.map(|(frame, sent)| frame.len() - sent).sum()
    }

    /// The queued bytes of urgent frames.
    pub fn urgent_bytes(&self) -> usize {
        self.overtaking.urgent_bytes()
    }

    /// Whether only a partly sent frame keeps a new urgent frame from being sent next.
    pub fn blocks_urgent(&self) -> bool {
        self.offset > 0 && self.ahead == 0
    }

    /// Turns an urgent frame into an ordinary one if the frame must not overtake this queue.
    pub fn admit(&mut self, frame: Bulk) -> Bulk {
        let order = self.overtaking.admit(frame.order, frame.len(), self.bytes);
        frame.with_order(order)
    }

    /// Queues a frame.
    pub fn push(&mut self, frame: Bulk) {
        self.bytes += frame.len();
        self.paced += frame.paced_len();
        self.requests += frame.request_len();
        self.overtaking.on_queued(frame.order, frame.len());
        if frame.is_urgent() {
            let partly_sent = usize::from(self.offset > 0);
            let index = self.ahead.max(partly_sent);
            self.frames.insert(index, frame);
            self.ahead = index + 1;
        } else {
            self.frames.push_back(frame);
        }
    }

    /// Drops all frames, and returns their number.
    pub fn clear(&mut self) -> usize {
        mem::replace(self, Self { position: self.position, ..Self::default() }).frames.len()
    }

    /// Drops the writes to the map of which nothing has been sent, and returns the number of their frames.
    pub fn drop_writes(&mut self) -> usize {
        let first = self.ahead.max(usize::from(self.offset > 0));
        let waiting = self.frames.split_off(first);
        let is_write = |frame: &Bulk| matches!(frame.class, Class::Paced | Class::Relayed);
        let (writes, others): (Vec<_>, Vec<_>) = waiting.into_iter().partition(is_write);
        self.frames.extend(others);
        for frame in &writes {
            self.bytes -= frame.len();
            self.paced -= frame.paced_len();
        }
        writes.len()
    }

    /// Appends fragments to a chunk, up to `limit` bytes. It fills the chunk exactly where
    /// possible, because UDP segmentation offload needs datagrams of equal length.
    pub fn fill(&mut self, chunk: &mut Vec<u8>, limit: usize) {
        self.fill_tagged(FRAGMENT, chunk, limit);
    }

    /// Like [`fill`](Self::fill), with this tag in the header of each fragment.
    pub fn fill_tagged(&mut self, tag: u8, chunk: &mut Vec<u8>, limit: usize) {
        while let Some((frame, header, end)) = self.peek(tag, limit.saturating_sub(chunk.len())) {
            header.encode(&mut Writer::new(chunk));
            frame.slices(self.offset, end).into_iter().for_each(|it| chunk.extend_from_slice(it));
            self.advance(end);
        }
    }

    /// A zero-copy version of [`fill`](Self::fill) for an empty chunk. Returns `None` if the next
    /// fragment spans two buffers, or is the last of its frame. The caller must then use `fill`.
    pub fn share(&mut self, limit: usize) -> Option<Content> {
        self.share_tagged(FRAGMENT, limit)
    }

    /// Like [`share`](Self::share), with this tag in the fragment's header.
    pub fn share_tagged(&mut self, tag: u8, limit: usize) -> Option<Content> {
        let (frame, header, end) = self.peek(tag, limit).filter(|(it, _, end)| *end < it.len())?;
        let bytes = frame.share(self.offset, end)?;
        self.advance(end);
        Some(Content { header: Some(header), bytes })
    }

    /// The next fragment for this much space: its frame, its header, and where it ends in the frame.
    fn peek(&self, tag: u8, space: usize) -> Option<(&Bulk, Header, usize)> {
        let frame = self.frames.front().filter(|_| space > OVERHEAD)?;
        let longest = Header { tag, flags: 0, position: self.position, length: space as u16 };
        let end = frame.len().min(self.offset + space - longest.len());
        let flags = u8::from(self.offset == 0) | u8::from(end == frame.len()) << 1;
        Some((frame, Header { flags, length: (end - self.offset) as u16, ..longest }, end))
    }

    /// Records that the first frame has been sent up to offset `end`, and removes it if it is
    /// complete.
    fn advance(&mut self, end: usize) {
        self.position = self.position.wrapping_add((end - self.offset) as u64);
        if self.ahead == 0 {
            self.overtaking.on_bulk_sent(end - self.offset);
        }
        self.offset = end;
        if let Some(frame) = self.frames.pop_front_if(|frame| frame.len() == end) {
            self.bytes -= end;
            self.paced -= frame.paced_len();
            self.requests -= frame.request_len();
            self.overtaking.on_removed(frame.order, end);
            self.ahead = self.ahead.saturating_sub(1);
            self.offset = 0;
        }
        debug_assert!(!self.frames.is_empty() || self.bytes == 0);
        debug_assert!(self.paced + self.requests <= self.bytes);
        debug_assert!(self.urgent_bytes() <= self.bytes);
        debug_assert!(self.ahead <= self.frames.len());
    }
}

/// The reassembly buffer of a message or a frame.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Reassembly {
    pub(super) bytes: Vec<u8>,
    /// The number of messages or frames that were discarded incomplete.
    pub(super) dropped: u64,
}

impl Reassembly {
    /// Appends the next fragment. After the last one, returns the reassembled bytes. Discards data
    /// that would exceed `limit` bytes.
    #[inline]
    pub(super) fn join(&mut self, part: Chunk, limit: usize) -> Option<Bytes> {
        let Chunk { is_first, is_last, content } = part;
        let bytes = content.into_bytes();
        if is_first || self.bytes.len() + bytes.len() > limit {
            self.discard();
        }
        if is_first && is_last {
            return Some(bytes);
        } else if !is_first && self.bytes.is_empty() {
            return None;
        }
        self.bytes.extend_from_slice(&bytes);
        is_last.then(|| mem::take(&mut self.bytes).into())
    }

    pub(super) fn discard(&mut self) {
        self.dropped += u64::from(!mem::take(&mut self.bytes).is_empty());
    }
}

/// The frame that is arriving.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Incoming {
    frame: Reassembly,
    /// The position at which the next fragment must start.
    next: u64,
}

impl Incoming {
    /// The bytes received of the unfinished frame.
    pub fn buffered(&self) -> usize {
        self.frame.bytes.len()
    }

    /// The bytes allocated for the unfinished frame.
    pub fn allocated(&self) -> usize {
        self.frame.bytes.capacity()
    }

    /// Moves the incomplete frame into an empty buffer, which should have capacity for all of it.
    pub fn move_to(&mut self, mut buffer: Vec<u8>) {
        buffer.extend_from_slice(&self.frame.bytes);
        self.frame.bytes = buffer;
    }

    /// What has arrived of the unfinished frame.
    pub fn beginning(&self) -> &[u8] {
        &self.frame.bytes
    }

    /// Drops the incomplete frame, and so ignores its further fragments.
    pub fn refuse(&mut self) {
        self.frame.bytes = Vec::new();
    }

    /// The number of incomplete frames that were dropped since the last call.
    pub fn take_dropped(&mut self) -> u64 {
        mem::take(&mut self.frame.dropped)
    }

    /// Appends a fragment, and returns the frame if it is now complete. If `may_wait` is false, an
    /// incomplete frame is dropped instead of buffered.
    pub fn join(&mut self, Fragment(position, part): Fragment, may_wait: bool) -> Option<Bytes> {
        if position != self.next {
            self.frame.discard();
        }
        self.next = position.wrapping_add(part.content.len() as u64);
        let frame = self.frame.join(part, MAX_FRAME);
        if !may_wait {
            self.frame.discard();
        }
        frame
    }
}

impl Fragment {
    /// Takes a fragment, with its tag, from the front of a chunk.
    #[inline]
    pub fn split_from(chunk: &mut Bytes) -> Result<Self, Malformed> {
        let reader = &mut Reader::new(chunk);
        let _tag = reader.byte()?;
        let flags = reader.byte()?;
        let position = reader.number()?;
        let length = reader.length(MAX_PAYLOAD)?;
        let header = chunk.len() - reader.remaining();
        chunk.advance(header);
        Ok(Self(position, Chunk::new(flags, chunk.split_to(length))?))
    }
}
