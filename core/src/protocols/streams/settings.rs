//! The settings, requests and notices of streams.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::protocols::streams::message::{HEAD_BYTES, MAX_HEADS, PART_OVERHEAD};
use crate::protocols::streams::part::LENGTH;
use crate::rumor::{PayloadTooLong, Rumor};
use crate::{Peer, Ticks};

/// The credit of a new stream, in parts.
///
/// Our choice: as the initial window of TCP (RFC 6928), rounded up.
const FIRST_CREDIT: u16 = 16;

/// The settings of a process. `max_payload` must be the same in the whole group. `max_message` may
/// differ while the largest [`part`](Self::part) is at most a quarter larger than the smallest.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The `c` in `ln N + c`, in 64ths of a peer: the number of neighbours to which the first part
    /// of a stream is sent.
    pub margin: i16,
    /// For how long short messages are collected, and acknowledgements delayed.
    pub tick: Ticks,
    /// The length of a period. In each, the process compares its streams with one neighbour.
    pub period: Ticks,
    /// How many periods the others wait for a process that makes no progress, and how many periods
    /// a process searches for missing parts before it skips them.
    pub patience: u8,
    /// The most bytes in a message between processes. The frame does not count, nor does the byte
    /// that each enclosing stack adds.
    pub max_message: u32,
    /// The longest message of the application, in bytes.
    pub max_payload: u32,
    /// The most parts that are stored, for all streams together. Each takes at most its origin's
    /// `max_message` bytes. The store should hold the longest message at least four times.
    pub store: u32,
    /// The most parts that a process accepts ahead of its acknowledgement, and that it sends ahead.
    pub credit: u16,
    /// The most subscribers of a stream; at most [`MAX_FANOUT`](crate::MAX_FANOUT).
    pub subscribers: u8,
    /// The most streams; fewer than `store`. Each process that ever sent a message has one.
    pub streams: u16,
    /// Only neighbours get a place while no more than so many are free. So a flood of other origins
    /// does not shut out a new neighbour.
    pub for_neighbors: u16,
    /// After how many periods without a new part a stream may be forgotten, if another one needs
    /// its place; never if `None`. When a forgotten stream goes on, it is a new one: a process that
    /// was silent for half of this time may receive messages again, or miss them without a notice.
    pub forget_after: Option<u16>,
    /// For how many periods a process is young. A young process does not receive the messages that
    /// were sent before its start. With 0, it receives all that are still stored.
    pub young: u8,
}

impl Settings {
    /// The most bytes in the content of a part; at least 3.
    #[must_use]
    pub fn part(&self) -> usize {
        (self.max_message.saturating_sub(PART_OVERHEAD) as usize).max(LENGTH + 1)
    }

    /// How many parts a message of this length takes.
    #[must_use]
    pub fn parts(&self, length: usize) -> u64 {
        if LENGTH + length <= self.part() { 1 } else { length.div_ceil(self.part()) as u64 }
    }

    /// How many pieces the longest message has.
    #[must_use]
    pub fn most_pieces(&self) -> u32 {
        self.parts(self.max_payload as usize) as u32
    }

    /// The credit of a new stream.
    #[must_use]
    pub fn first_credit(&self) -> u16 {
        FIRST_CREDIT.min(self.credit)
    }

    /// How many streams fit into a message.
    #[must_use]
    pub fn heads(&self) -> usize {
        ((self.max_message.saturating_sub(3) / HEAD_BYTES) as usize).clamp(1, MAX_HEADS)
    }
}

/// The timers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// Collected messages and acknowledgements are sent. Armed only if there are any.
    Tick,
    /// The end of a period.
    Period,
}

/// The requests of the application, or of another layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Sends a message to the whole group. Ask [`Streams::has_room`](super::Streams::has_room)
    /// first.
    Broadcast(Bytes),
    /// The same, with a question of the layer above: the others report this key as soon as they have
    /// the message ([`Notice::Has`]).
    Ask {
        /// The message.
        message: Bytes,
        /// The key.
        key: u64,
    },
    /// Sets the number of processes in the group, including this one.
    Size(u32),
    /// Whether the application accepts messages, as it does at first. While it does not, only those
    /// that are under way arrive. The others wait for this process as for any that makes no
    /// progress. Afterwards it requests what is still stored. With
    /// [stability](super::Streams::with_stability), each repetition of `false` says that the
    /// application is still reading, and the origins wait anew.
    Accept(bool),
}

/// What streams report to the layer above.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// The next message of its origin. Each is delivered at most once, and in order.
    Delivered(Rumor<P>),
    /// Messages that this process has missed: no process could send them any more.
    Missed {
        /// Their origin.
        origin: P,
        /// The number of the first.
        first: u64,
        /// The number of the last.
        last: u64,
    },
    /// This process has all messages of `origin` from `first` to before `next`. Only if it
    /// [reports](super::Streams::reporting) this, once for each step in which there are more. For its
    /// own messages it comes before they leave.
    Has {
        /// Their origin.
        origin: P,
        /// The number of the first.
        first: u64,
        /// The number after the last.
        next: u64,
        /// The latest key that came with them ([`Request::Ask`]).
        key: Option<u64>,
    },
    /// A message of this process was not sent.
    NotSent(NotSent),
    /// A part of this stream was refused: the process has no place for another stream, or the
    /// origin has a much greater `max_message`.
    TurnedAway(P),
}

/// Why a message was not sent.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, thiserror::Error)]
pub enum NotSent {
    /// It is too long.
    #[error(transparent)]
    TooLong(PayloadTooLong),
    /// Other processes have not received the earlier messages yet.
    #[error("the group has no room for another message yet; send it again later")]
    NoRoom,
}
