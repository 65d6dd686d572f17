//! The table of the broadcast streams that a node knows.
//!
//! A *stream* is the sequence of *segments* (datagram-sized units) that one node broadcasts, and
//! its *slot* is its index in the table. All streams share one bounded *store* of segments. The
//! table keeps running totals of their usage, so that handling a segment need not visit every
//! stream.
//!
//! The stream that was last borrowed mutably is called *open*. The running totals exclude the open
//! stream, and its current usage is added whenever they are read. So a caller can change that
//! stream freely without making the totals stale.

use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use core::ops::{Deref, Index, IndexMut};
use core::{fmt, mem};

use rumormill_contract::Peer;
use rumormill_contract::util::peer_index::Positions;

use crate::protocols::streams::settings::Settings;
use crate::protocols::streams::stream::Stream;

/// With at most this many streams, eviction always scans all of them for the best victim.
const FEW: usize = 16;

/// All streams of a node. Equality and hashing ignore the cached totals and indexes.
#[derive(Clone)]
pub(super) struct Table<P: Peer> {
    streams: Vec<Stream<P>>,
    positions: Positions<P>,
    open: Option<usize>,
    /// The usage of all streams but the open one.
    closed: Usage,
    /// The slots of the streams that may have work at the next tick.
    touched: Vec<usize>,
    /// For each slot, whether it is in `touched`.
    is_touched: Vec<bool>,
}

/// How much of the store one or several streams use, in segments.
#[derive(Clone, Copy, Default)]
pub(super) struct Usage {
    pub(super) stored: u64,
    /// The segments that must not be evicted, plus the capacity that is reserved for the remaining
    /// fragments of incomplete messages.
    needed: u64,
    /// `needed`, plus the segments that are kept because some member may still lack them.
    pub(super) held: u64,
    /// The stored segments that do not count towards `held`. They are evicted first.
    pub(super) cached: u64,
    /// The sum over all streams of `cached²`. Eviction uses it to recognise a stream with a large
    /// cache without scanning the table.
    squares: u64,
    /// The number of streams with a new segment in this period.
    pub(super) active: u64,
}

impl Usage {
    fn of<P: Peer>(stream: &Stream<P>) -> Self {
        let stored = stream.stored() as u64;
        let needed = stream.needed();
        let held = needed.max(stream.unstable());
        let reserved = u64::from(stream.reserved);
        let cached = stored - held;
        let needed = needed + reserved;
        let held = held + reserved;
        let active = stream.quiet == 0;
        Self { stored, needed, held, cached, squares: cached * cached, active: active.into() }
    }

    /// How many more segments can be stored without evicting one that is needed.
    pub(super) fn free(self, settings: &Settings) -> u64 {
        u64::from(settings.store).saturating_sub(self.needed)
    }

    fn combine(self, other: Self, operator: impl Fn(u64, u64) -> u64) -> Self {
        Self {
            stored: operator(self.stored, other.stored),
            needed: operator(self.needed, other.needed),
            held: operator(self.held, other.held),
            cached: operator(self.cached, other.cached),
            squares: operator(self.squares, other.squares),
            active: operator(self.active, other.active),
        }
    }
}

impl<P: Peer> Table<P> {
    pub(super) fn new(streams: Vec<Stream<P>>) -> Self {
        let mut table = Self {
            streams: Vec::with_capacity(streams.len()),
            positions: Positions::default(),
            open: None,
            closed: Usage::default(),
            touched: Vec::new(),
            is_touched: Vec::new(),
        };
        streams.into_iter().for_each(|stream| table.push(stream));
        table
    }

    pub(super) fn find(&self, origin: P) -> Option<usize> {
        self.positions.find(&self.streams, |stream| stream.origin, origin)
    }

    pub(super) fn push(&mut self, stream: Stream<P>) {
        self.closed = self.closed.combine(Usage::of(&stream), |a, b| a + b);
        self.touched.push(self.streams.len());
        self.is_touched.push(true);
        self.streams.push(stream);
        self.positions.update(&self.streams, |stream| stream.origin);
    }

    pub(super) fn remove(&mut self, slot: usize) {
        self.streams.remove(slot);
        *self = Self::new(mem::take(&mut self.streams));
    }

    /// The usage of all streams together.
    pub(super) fn usage(&self) -> Usage {
        let Some(open) = self.open else { return self.closed };
        self.closed.combine(Usage::of(&self.streams[open]), |a, b| a + b)
    }

    /// Selects the streams that have work at a tick, and returns their number; see [`Self::due`].
    pub(super) fn select(&mut self, is_due: impl Fn(&Stream<P>) -> bool) -> usize {
        let Self { streams, touched, is_touched, open, .. } = self;
        touched.retain(|&slot| {
            is_touched[slot] = *open == Some(slot) || is_due(&streams[slot]);
            is_touched[slot]
        });
        touched.sort_unstable();
        touched.len()
    }

    /// The table index of the `index`th selected stream. The open stream is selected even if it has
    /// no work.
    pub(super) fn due(&self, index: usize) -> usize {
        self.touched[index]
    }

    /// Evicts one segment to make room for the stream at `slot`. Returns `false` if all segments
    /// are needed.
    ///
    /// Prefers streams that no longer appear in digests, and then the stream with the most cached
    /// segments. Segments that some member may still lack are evicted last.
    pub(super) fn evict(&mut self, slot: usize, usage: Usage, settings: &Settings) -> bool {
        let Usage { cached, squares, .. } = usage;
        let spare = |stream: &Stream<P>| match cached {
            0 => stream.spare(),
            _ => Usage::of(stream).cached,
        };
        // Avoid the scan if this stream's own cache is large, meaning at least half of the mean
        // cache size. The mean, `squares / cached`, weights each cache by its size, so that idle
        // streams do not lower it.
        let is_among_largest = || cached > 0 && 2 * spare(&self[slot]) * cached >= squares;
        let chosen = if self.len() > FEW && is_among_largest() {
            Some(slot)
        } else {
            let slots = (0..self.len()).filter(|&slot| spare(&self[slot]) > 0);
            slots.max_by_key(|&slot| (!self[slot].is_told(settings), spare(&self[slot])))
        };
        let drop_one = if cached == 0 { Stream::drop_one } else { Stream::drop_stable };
        chosen.map(|slot| drop_one(&mut self[slot])).is_some()
    }
}

impl<P: Peer> Deref for Table<P> {
    type Target = [Stream<P>];

    fn deref(&self) -> &[Stream<P>] {
        &self.streams
    }
}

impl<P: Peer> Index<usize> for Table<P> {
    type Output = Stream<P>;

    fn index(&self, slot: usize) -> &Stream<P> {
        &self.streams[slot]
    }
}

impl<P: Peer> IndexMut<usize> for Table<P> {
    fn index_mut(&mut self, slot: usize) -> &mut Stream<P> {
        if self.open != Some(slot) {
            self.closed = self.usage().combine(Usage::of(&self.streams[slot]), |a, b| a - b);
            self.open = Some(slot);
            if !mem::replace(&mut self.is_touched[slot], true) {
                self.touched.push(slot);
            }
        }
        &mut self.streams[slot]
    }
}

impl<P: Peer> PartialEq for Table<P> {
    fn eq(&self, other: &Self) -> bool {
        self.streams == other.streams
    }
}

impl<P: Peer> Eq for Table<P> {}

impl<P: Peer> Hash for Table<P> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.streams.hash(state);
    }
}

impl<P: Peer> fmt::Debug for Table<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.streams.fmt(f)
    }
}
