//! Frames of any length on a path. They travel in fragments that fill the chunks, so a long frame
//! does not delay the segments of a broadcast.
//!
//! Each fragment carries its position among all bytes of the path's frames. A receiver that finds a
//! gap, because the path was given up, drops the incomplete frame.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::rumor::MAX_PAYLOAD;
use crate::wire::{Malformed, Reader, Wire, encode_message};

/// Begins a fragment within a chunk. No message of the broadcast begins with it.
pub(crate) const FRAGMENT: u8 = 0x40;

/// The longest frame. Our choice: the longest value of the map, behind a batch of others.
const MAX_FRAME: usize = 2 << 20;

/// The most bytes of a fragment besides its content.
const OVERHEAD: usize = 1 + 1 + 10 + 3;

/// An encoded frame. It may end with a payload that it shares with other frames.
#[derive(Clone)]
pub(crate) struct Bulk {
    head: Bytes,
    tail: Bytes,
    source: Source,
}

/// What limits the frames of a kind.
#[derive(Clone, Copy, PartialEq)]
enum Source {
    /// Only the length of the queue.
    Any,
    /// It is slowed down while the path is backlogged, as a writer of the map is.
    Paced,
    /// It has a window of its own.
    Windowed,
}

impl Bulk {
    pub(crate) fn new(frame: &impl Wire) -> Self {
        let mut bytes = Vec::new();
        encode_message(frame, &mut bytes);
        Self::of(bytes.into(), Bytes::new())
    }

    pub(super) fn of(head: Bytes, tail: Bytes) -> Self {
        Self { head, tail, source: Source::Any }
    }

    pub(crate) fn paced(self) -> Self {
        Self { source: Source::Paced, ..self }
    }

    pub(crate) fn windowed(self) -> Self {
        Self { source: Source::Windowed, ..self }
    }

    pub(crate) fn is_windowed(&self) -> bool {
        self.source == Source::Windowed
    }

    pub(crate) fn len(&self) -> usize {
        self.head.len() + self.tail.len()
    }

    fn paced_len(&self) -> usize {
        if self.source == Source::Paced { self.len() } else { 0 }
    }

    /// The bytes from `start` to before `end`.
    fn slices(&self, start: usize, end: usize) -> [&[u8]; 2] {
        let split = self.head.len();
        [
            &self.head[start.min(split)..end.min(split)],
            &self.tail[start.saturating_sub(split)..end.saturating_sub(split)],
        ]
    }
}

/// The tag, the flags, the position and the length of a fragment. Its bytes follow.
#[derive(Serialize, Deserialize)]
struct Header(u8, u8, u64, u64);

crate::wire_by_serde!(Header);

pub(crate) struct Fragment {
    position: u64,
    is_first: bool,
    is_last: bool,
    bytes: Bytes,
}

/// The frames that wait for the congestion window.
#[derive(Default)]
pub(crate) struct Outgoing {
    frames: VecDeque<Bulk>,
    /// How much of the first has been sent.
    offset: usize,
    position: u64,
    /// The length of all, and of the paced ones.
    bytes: usize,
    paced: usize,
}

impl Outgoing {
    /// `position` must differ from those of all earlier paths to the same peer.
    pub(super) fn at(position: u64) -> Self {
        Self { position, ..Self::default() }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn paced_bytes(&self) -> usize {
        self.paced
    }

    pub(crate) fn push(&mut self, frame: Bulk) {
        (self.bytes, self.paced) = (self.bytes + frame.len(), self.paced + frame.paced_len());
        self.frames.push_back(frame);
    }

    pub(super) fn clear(&mut self) {
        *self = Self::at(self.position);
    }

    /// Fills a chunk up to `limit`.
    pub(super) fn fill(&mut self, chunk: &mut Vec<u8>, limit: usize) {
        while let Some(frame) = self.frames.front()
            && chunk.len() + 2 * OVERHEAD <= limit
        {
            let end = frame.len().min(self.offset + limit - chunk.len() - OVERHEAD);
            let (is_first, is_last, length) =
                (self.offset == 0, end == frame.len(), end - self.offset);
            let flags = u8::from(is_first) | u8::from(is_last) << 1;
            encode_message(&Header(FRAGMENT, flags, self.position, length as u64), chunk);
            frame.slices(self.offset, end).into_iter().for_each(|it| chunk.extend_from_slice(it));
            (self.position, self.offset) = (self.position.wrapping_add(length as u64), end);
            if is_last {
                (self.bytes, self.paced) = (self.bytes - end, self.paced - frame.paced_len());
                self.offset = 0;
                self.frames.pop_front();
            }
        }
    }
}

/// The beginning of a frame.
#[derive(Default)]
pub(crate) struct Incoming {
    bytes: Vec<u8>,
    /// The position of the fragment that continues it.
    next: u64,
}

impl Incoming {
    pub(crate) fn buffered(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the frame that a fragment completes. Unless `may_wait`, an incomplete one is dropped.
    pub(crate) fn join(&mut self, fragment: Fragment, may_wait: bool) -> Option<Bytes> {
        let Fragment { position, is_first, is_last, bytes } = fragment;
        let mut frame = mem::take(&mut self.bytes);
        if is_first && is_last {
            return Some(bytes);
        } else if is_first {
            frame.clear();
        } else if frame.is_empty() || position != self.next || frame.len() + bytes.len() > MAX_FRAME
        {
            return None;
        }
        frame.extend_from_slice(&bytes);
        if is_last {
            return Some(frame.into());
        } else if may_wait {
            (self.bytes, self.next) = (frame, position.wrapping_add(bytes.len() as u64));
        }
        None
    }
}

impl Fragment {
    /// Begins after the tag.
    pub(crate) fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let flags = Some(frame.byte()?).filter(|flags| *flags < 4).ok_or(Malformed::Garbled)?;
        let (position, bytes) = (frame.number()?, frame.payload(MAX_PAYLOAD)?);
        Ok(Self { position, is_first: flags & 1 != 0, is_last: flags & 2 != 0, bytes })
    }
}
