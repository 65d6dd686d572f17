//! The queue in which a node stores the *segments* of one sender's broadcasts. A segment is one
//! datagram's worth of messages. The queue is allocated in small blocks.
//!
//! Small blocks avoid heap fragmentation. Evicting a segment frees a datagram-sized hole in the
//! heap. A block can reuse such a hole, whereas one large buffer per stream could not.
//!
//! A long queue copies its segments into larger buffers, called *slabs*. Its segments have left the
//! processor's cache by the time they are evicted, so freeing each of them singly would take a
//! quarter of a busy node's time.

use alloc::collections::VecDeque;
use core::hash::{Hash, Hasher};
use core::{fmt, mem};

use bytes::{Bytes, BytesMut};
use rumormill_contract::util::buffer::copy_into;
use serde::ser::SerializeSeq;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::protocols::streams::part::Part;

/// The maximum number of segments in a block. A full block takes about as much memory as a
/// datagram.
const BLOCK: usize = 16;

/// The size of a slab, in bytes.
const SLAB: usize = 16 << 10;

/// A queue begins to use slabs at this number of segments, and stops at half of it. Normally only
/// two slabs are partly used, which is little beside that many segments.
const LONG: usize = 256;

/// A queue of segments, oldest first. Equality and serialisation ignore the memory layout.
#[derive(Clone, Default)]
pub struct Parts {
    /// The blocks. None is empty, and all but the first and the last are full.
    blocks: VecDeque<VecDeque<Part>>,
    /// An empty block that is kept for reuse, so that a queue of steady length does not allocate.
    spare: VecDeque<Part>,
    /// The unused part of the latest slab. `None` if no segment is in a slab.
    slab: Option<BytesMut>,
    len: usize,
}

impl Parts {
    /// The number of segments.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether the queue is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The number of segments for which memory is allocated.
    #[must_use]
    pub fn capacity(&self) -> usize {
        self.blocks.iter().chain([&self.spare]).map(VecDeque::capacity).sum()
    }

    /// The segment at this index.
    #[must_use]
    pub fn get(&self, index: usize) -> Option<&Part> {
        let first = self.blocks.front()?;
        match index.checked_sub(first.len()) {
            None => first.get(index),
            Some(later) => self.blocks.get(1 + later / BLOCK)?.get(later % BLOCK),
        }
    }

    /// Iterates over the segments, oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Part> {
        self.blocks.iter().flatten()
    }

    /// Whether the queue will copy its next segment, if that has at most the default size. This stays
    /// true if some segments are evicted first.
    #[must_use]
    pub fn copies_next(&self) -> bool {
        self.len >= LONG && self.slab.is_some()
    }

    /// Appends a segment.
    pub fn push(&mut self, mut segment: Part) {
        if (self.len >= LONG || self.slab.is_some()) && segment.bytes().len() <= SLAB / 8 {
            segment.detach(|bytes| copy_into(self.slab.get_or_insert_default(), SLAB, bytes));
        }
        self.len += 1;
        match self.blocks.back_mut() {
            Some(last) if last.len() < BLOCK => last.push_back(segment),
            last => {
                self.spare.reserve_exact(if last.is_some() { BLOCK } else { 1 });
                self.spare.push_back(segment);
                self.blocks.push_back(mem::take(&mut self.spare));
            }
        }
    }

    /// Drops the oldest segment, if there is one.
    pub fn drop_oldest(&mut self) {
        let dropped = self.blocks.front_mut().and_then(VecDeque::pop_front);
        self.len -= usize::from(dropped.is_some());
        if let Some(empty) = self.blocks.pop_front_if(|first| first.is_empty()) {
            self.spare = empty;
        }
        self.on_dropped();
    }

    /// Drops the latest segment, if there is one.
    pub fn drop_latest(&mut self) {
        let dropped = self.blocks.back_mut().and_then(VecDeque::pop_back);
        self.len -= usize::from(dropped.is_some());
        self.blocks.pop_back_if(|last| last.is_empty());
        self.on_dropped();
    }

    /// Copies the segments out of their slabs if the queue has become short.
    fn on_dropped(&mut self) {
        debug_assert_eq!(self.blocks.is_empty(), self.len == 0);
        if self.len <= LONG / 2 && self.slab.take().is_some() {
            self.blocks.iter_mut().flatten().for_each(|it| it.detach(Bytes::copy_from_slice));
        }
    }

    /// Frees unused capacity.
    pub fn shrink(&mut self) {
        self.spare.shrink_to_fit();
        self.blocks.shrink_to_fit();
        if self.len == 1 {
            self.blocks[0].shrink_to_fit();
        }
    }
}

impl FromIterator<Part> for Parts {
    fn from_iter<I: IntoIterator<Item = Part>>(parts: I) -> Self {
        let mut queue = Self::default();
        parts.into_iter().for_each(|segment| queue.push(segment));
        queue
    }
}

impl PartialEq for Parts {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for Parts {}

impl Hash for Parts {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len.hash(state);
        self.iter().for_each(|segment| segment.hash(state));
    }
}

impl fmt::Debug for Parts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl Serialize for Parts {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut parts = serializer.serialize_seq(Some(self.len))?;
        self.iter().try_for_each(|segment| parts.serialize_element(segment))?;
        parts.end()
    }
}

impl<'de> Deserialize<'de> for Parts {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        VecDeque::<Part>::deserialize(deserializer).map(Self::from_iter)
    }
}
