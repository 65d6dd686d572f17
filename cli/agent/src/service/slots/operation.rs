//! Classifies an *operation*, a finite request to the HTTP server or the control socket.
//!
//! A server limits its running operations with pools of *slots*. Each [`Class`] of operations has its
//! own pool, so that stuck queries cannot block writes, for example.

use std::hash::{DefaultHasher, Hash, Hasher};

/// The size of the longest request that does not count as an [upload](Class::Upload), in bytes.
const SHORT: u64 = 32 << 10;

/// What an operation does. Each class has its own pool of slots.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Class {
    Read,
    Write,
    Broadcast,
    Publication,
    Query,
    /// A client's reply to a query. A reply must not share a pool with the queries that wait for it.
    Reply,
    /// A request larger than `SHORT`, unless it is a `Reply`. All such requests share one pool, which
    /// bounds their total memory.
    Upload,
}

/// Identifies the operations that wait for the same thing, such as the queries of one name. If one
/// operation of a lane is stuck, the others probably are, too.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Lane(u64);

/// A finite request, which may wait for other members or for its client.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Operation {
    pub(super) class: Class,
    pub(super) lane: Lane,
    /// Whether the operation begins before it has a slot.
    pub(super) is_eager: bool,
    /// Whether the operation may wait for a slot.
    pub(super) may_queue: bool,
}

impl Class {
    /// All classes, in the order of their declaration.
    pub(super) const ALL: [Self; Self::Upload as usize + 1] = [
        Self::Read,
        Self::Write,
        Self::Broadcast,
        Self::Publication,
        Self::Query,
        Self::Reply,
        Self::Upload,
    ];

    /// The number of slots, per server, that any lane may take. Uploads get fewer slots, because each
    /// upload can hold 1 MiB while it waits.
    pub(super) fn common_slots(self) -> usize {
        if self == Self::Upload { 48 } else { 128 }
    }

    /// The number of slots in addition to the common slots. Each lane may take only a few of these,
    /// so that one stuck lane cannot block its whole class.
    pub(super) fn reserved_slots(self) -> usize {
        if self == Self::Upload { 8 } else { 32 }
    }

    pub(super) fn plural(self) -> &'static str {
        match self {
            Self::Read => "reads",
            Self::Write => "writes",
            Self::Broadcast => "broadcasts",
            Self::Publication => "publications",
            Self::Query => "queries",
            Self::Reply => "replies",
            Self::Upload => "long requests",
        }
    }
}

impl Lane {
    pub(super) fn of(key: impl Hash) -> Self {
        let mut hasher = DefaultHasher::new();
        key.hash(&mut hasher);
        Self(hasher.finish())
    }
}

impl Operation {
    /// Describes a request of `bytes` bytes. `awaited` identifies what the request waits for, such as
    /// a query's name and recipients. Requests of one class with equal `awaited` form a lane.
    ///
    /// An *atomic* request has no effect until the moment at which it completes. A single local
    /// write is an example. Such a request can begin without a slot, because the
    /// server can still cancel and refuse it at any time before that moment.
    pub(crate) fn new(class: Class, awaited: impl Hash, bytes: u64, is_atomic: bool) -> Self {
        let is_short = bytes <= SHORT;
        Self {
            class: if is_short || class == Class::Reply { class } else { Class::Upload },
            lane: Lane::of((class, awaited, is_atomic)),
            is_eager: is_atomic && is_short,
            may_queue: true,
        }
    }

    /// Marks a request that the server has already read in full. If it is long, it may not queue,
    /// because the queue would hold too much memory.
    #[cfg(unix)]
    pub(crate) fn buffered(self) -> Self {
        Self { may_queue: self.class != Class::Upload, ..self }
    }
}
