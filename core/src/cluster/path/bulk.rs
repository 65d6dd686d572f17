//! Frames of any length on a path. They travel in fragments that fill the chunks, so a long frame
//! does not delay the segments of a broadcast.
//!
//! Each fragment carries its position among all bytes of the path's frames. A receiver that finds a
//! gap, because the path was given up, drops the incomplete frame.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;

use crate::rumor::MAX_PAYLOAD;
use crate::wire::{Malformed, Reader, Wire, Writer, encode_message};

/// Begins a fragment within a chunk. No message of the broadcast begins with it.
pub(in crate::cluster) const FRAGMENT: u8 = 0x40;

/// The longest frame. Our choice: the longest value of the map, behind a batch of others.
const MAX_FRAME: usize = 2 << 20;

/// The most bytes of a fragment besides its content.
const OVERHEAD: usize = 1 + 1 + 10 + 3;

/// An encoded frame.
#[derive(Clone)]
pub(in crate::cluster) struct Bulk {
    pub(in crate::cluster) bytes: Bytes,
    /// Whether its source can be slowed down, as a writer of the map can.
    pub(in crate::cluster) is_paced: bool,
}

impl Bulk {
    pub(in crate::cluster) fn new(frame: &impl Wire) -> Self {
        let mut bytes = Vec::new();
        encode_message(frame, &mut bytes);
        Self { bytes: bytes.into(), is_paced: false }
    }

    pub(in crate::cluster) fn paced(self) -> Self {
        Self { is_paced: true, ..self }
    }
}

pub(in crate::cluster) struct Fragment {
    position: u64,
    is_first: bool,
    is_last: bool,
    bytes: Bytes,
}

/// The frames that wait for the congestion window.
#[derive(Default)]
pub(in crate::cluster) struct Outgoing {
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

    pub(in crate::cluster) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(in crate::cluster) fn paced_bytes(&self) -> usize {
        self.paced
    }

    pub(in crate::cluster) fn push(&mut self, frame: Bulk) {
        self.bytes += frame.bytes.len();
        self.paced += if frame.is_paced { frame.bytes.len() } else { 0 };
        self.frames.push_back(frame);
    }

    pub(super) fn clear(&mut self) {
        *self = Self::at(self.position);
    }

    /// Fills a chunk up to `limit`.
    pub(super) fn fill(&mut self, chunk: &mut Vec<u8>, limit: usize) {
        while let Some(Bulk { bytes, is_paced }) = self.frames.front()
            && chunk.len() + 2 * OVERHEAD <= limit
        {
            let end = bytes.len().min(self.offset + limit - chunk.len() - OVERHEAD);
            let (is_first, is_last) = (self.offset == 0, end == bytes.len());
            let (position, content) = (self.position, bytes.slice(self.offset..end));
            self.position = position.wrapping_add(content.len() as u64);
            encode_message(&Fragment { position, is_first, is_last, bytes: content }, chunk);
            self.offset = end;
            if is_last {
                self.bytes -= end;
                self.paced -= if *is_paced { end } else { 0 };
                self.offset = 0;
                self.frames.pop_front();
            }
        }
    }
}

/// The beginning of a frame.
#[derive(Default)]
pub(in crate::cluster) struct Incoming {
    bytes: Vec<u8>,
    /// The position of the fragment that continues it.
    next: u64,
}

impl Incoming {
    pub(in crate::cluster) fn buffered(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the frame that a fragment completes. Unless `may_wait`, an incomplete one is dropped.
    pub(in crate::cluster) fn join(&mut self, fragment: Fragment, may_wait: bool) -> Option<Bytes> {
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

impl Wire for Fragment {
    fn encode(&self, frame: &mut Writer<'_>) {
        frame.byte(FRAGMENT);
        frame.byte(u8::from(self.is_first) | u8::from(self.is_last) << 1);
        frame.number(self.position);
        frame.payload(&self.bytes);
    }

    /// Begins after the tag.
    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let flags = Some(frame.byte()?).filter(|flags| *flags < 4).ok_or(Malformed::Garbled)?;
        let (position, bytes) = (frame.number()?, frame.payload(MAX_PAYLOAD)?);
        Ok(Self { position, is_first: flags & 1 != 0, is_last: flags & 2 != 0, bytes })
    }
}
