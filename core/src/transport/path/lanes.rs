//! Each hosted protocol has its own send queue, or *lane*, on the path to a peer. Frames are split
//! into fragments, and the lanes take turns in filling each datagram's payload (a *chunk*). As with
//! QUIC streams, a long queue or frame in one lane therefore does not block the others.
//!
//! The services' *urgent* frames borrow an idle lane to pass a partly sent bulk frame.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;

use rumormill_protocols::protocols::negotiation::MAX_PROTOCOLS;
use rumormill_protocols::protocols::path::{Bulk, Content, FRAGMENT, Outgoing};

/// Identifies a lane by the tag byte that begins each of its fragments. The sender assigns lanes to
/// protocols.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Lane(u8);

impl Lane {
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        (1..=MAX_PROTOCOLS as u8).map(|index| Self(FRAGMENT + index))
    }

    pub(crate) fn of(tag: u8) -> Option<Self> {
        (FRAGMENT < tag && tag <= FRAGMENT + MAX_PROTOCOLS as u8).then_some(Self(tag))
    }
}

/// The lanes in which frames wait, in the order of their turns.
#[derive(Default)]
pub(crate) struct Lanes(VecDeque<(Lane, Outgoing)>);

impl Lanes {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn bytes(&self, lane: Lane) -> usize {
        self.0.iter().find(|it| it.0 == lane).map_or(0, |(_, frames)| frames.bytes())
    }

    pub(crate) fn push(&mut self, lane: Lane, frame: Bulk, next_chunk: u64) {
        let index = self.0.iter().position(|it| it.0 == lane).unwrap_or_else(|| {
            self.0.push_back((lane, Outgoing::new(next_chunk)));
            self.0.len() - 1
        });
        self.0[index].1.push(frame);
    }

    pub(crate) fn urgent_bytes(&self) -> usize {
        self.0.iter().map(|(_, frames)| frames.urgent_bytes()).sum()
    }

    /// The lane for the next urgent frame: the lane in which earlier ones wait, or else an idle one.
    pub(super) fn for_urgent(&self) -> Option<Lane> {
        let borrowed = self.borrowed().map(|index| self.0[index].0);
        borrowed.or_else(|| Lane::all().filter(|lane| self.bytes(*lane) == 0).last())
    }

    /// Fills a chunk from the lane with urgent frames. This must come first in each chunk, so that
    /// no later frame overtakes them.
    pub(super) fn fill_urgent(&mut self, chunk: &mut Vec<u8>, limit: usize) {
        if let Some(index) = self.borrowed() {
            let (Lane(tag), frames) = &mut self.0[index];
            frames.fill_tagged(*tag, chunk, limit);
            self.0.retain(|(_, frames)| frames.bytes() > 0);
        }
    }

    fn borrowed(&self) -> Option<usize> {
        self.0.iter().position(|(_, frames)| frames.urgent_bytes() > 0)
    }

    /// Moves the first lane to the end of the round-robin order.
    pub(super) fn rotate(&mut self) {
        self.0.rotate_left(self.0.len().min(1));
    }

    pub(super) fn fill(&mut self, chunk: &mut Vec<u8>, limit: usize) {
        self.0.retain_mut(|(Lane(tag), frames)| {
            frames.fill_tagged(*tag, chunk, limit);
            frames.bytes() > 0
        });
    }

    /// Takes the next chunk as a slice of its frame, without copying. Returns `None` if that is not
    /// possible, in particular if several lanes have frames waiting.
    pub(super) fn share(&mut self, limit: usize) -> Option<Content> {
        let [(Lane(tag), frames)] = self.0.make_contiguous() else { return None };
        frames.share_tagged(*tag, limit)
    }

    /// Drops all frames, and returns their number.
    pub(super) fn clear(&mut self) -> usize {
        mem::take(&mut self.0).iter_mut().map(|(_, frames)| frames.clear()).sum()
    }
}
