//! The settings, requests and notices of [`Streams`](super::Streams), the reliable broadcast
//! protocol.
//!
//! Each sender (*origin*) packs its messages into numbered, datagram-sized *segments*, which form
//! its *stream*. Every node keeps recent segments in its *store*, to forward and retransmit them.

use bytes::Bytes;
use rumormill_contract::rumor::{PayloadTooLong, Rumor};
use rumormill_contract::{Peer, Ticks};
use serde::{Deserialize, Serialize};

use crate::protocols::streams::message::{HEAD_BYTES, MAX_HEADS, PART_OVERHEAD};
use crate::protocols::streams::part::LENGTH;

/// The initial credit of a stream: how many segments may be sent before the first acknowledgement.
///
/// This is TCP's initial window of 10 segments (RFC 6928), rounded up to a power of two.
const FIRST_CREDIT: u16 = 16;

/// The settings of [`Streams`](super::Streams).
///
/// `max_payload` must be the same in the whole cluster. `max_message` may differ a little between
/// nodes. It determines a node's [segment size](Self::part), and no node's segment size may exceed
/// another's by more than 25 %.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The safety margin `c`, in units of 1/64. In a cluster of `N` nodes, the first segment of a
    /// stream is flooded with a fanout of `ln N + c`.
    pub margin: i16,
    /// The batching delay: how long short messages are batched, and acknowledgements delayed.
    pub tick: Ticks,
    /// The gossip interval. In each period, the node exchanges digests with one neighbour.
    pub period: Ticks,
    /// The stall timeout, in periods: how long others wait for a node that makes no progress, and
    /// how long a node searches for missing segments before it skips them.
    #[doc(alias = "stall_timeout")]
    pub patience: u8,
    /// The maximum size of a message between nodes, in bytes. This excludes framing, and the byte
    /// that each enclosing stack adds.
    pub max_message: u32,
    /// The longest message of the application, in bytes.
    pub max_payload: u32,
    /// The capacity of the store in segments, for all streams together. Each takes at most its
    /// origin's `max_message` bytes. The store should hold the longest message at least four times.
    pub store: u32,
    /// The maximum window: the number of unacknowledged segments that a node accepts or sends.
    pub credit: u16,
    /// The maximum number of children in a stream's broadcast tree; at most
    /// [`MAX_FANOUT`](rumormill_contract::MAX_FANOUT).
    pub subscribers: u8,
    /// The maximum number of streams that a node tracks; less than `store`. Each origin that has
    /// sent a message takes one of these *stream slots*.
    pub streams: u16,
    /// The number of stream slots that are reserved for this node's neighbours. Without them, other
    /// origins could fill all slots and shut out a new neighbour.
    pub for_neighbors: u16,
    /// The number of idle periods after which a stream may be evicted to free its slot. `None`
    /// disables eviction.
    ///
    /// If an evicted stream resumes, it is treated as a new stream. Eviction therefore weakens the
    /// guarantees for a node that was disconnected for at least `forget_after / 2` periods. Such a
    /// node may receive messages twice, or miss them without a notice.
    pub forget_after: Option<u16>,
    /// The number of periods after its start during which a node counts as *young*. A young node
    /// skips the messages that were sent before it started. If this is 0, a new node receives all
    /// messages that the others still store.
    pub young: u8,
}

impl Settings {
    /// The maximum content size of a segment, in bytes; at least 3.
    #[must_use]
    pub fn part(&self) -> usize {
        (self.max_message.saturating_sub(PART_OVERHEAD) as usize).max(LENGTH + 1)
    }

    /// How many segments a message of this length takes.
    #[must_use]
    pub fn parts(&self, length: usize) -> u64 {
        if LENGTH + length <= self.part() { 1 } else { length.div_ceil(self.part()) as u64 }
    }

    /// How many fragments the longest message has.
    #[must_use]
    pub fn most_pieces(&self) -> u32 {
        self.parts(self.max_payload as usize) as u32
    }

    /// The initial credit of a stream.
    #[must_use]
    pub fn first_credit(&self) -> u16 {
        FIRST_CREDIT.min(self.credit)
    }

    /// How many streams fit into a digest.
    #[must_use]
    pub fn heads(&self) -> usize {
        ((self.max_message.saturating_sub(3) / HEAD_BYTES) as usize).clamp(1, MAX_HEADS)
    }
}

/// The timers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// Sends batched messages and delayed acknowledgements. Armed only if there are any.
    Tick,
    /// The end of a gossip interval.
    Period,
}

/// The requests of the application, or of another layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Sends a message to the whole cluster. Check [`Streams::has_room`](super::Streams::has_room)
    /// first.
    Broadcast(Bytes),
    /// Broadcasts a message and attaches `key` to it. When a receiver has the message, it passes
    /// the key to its upper layer in [`Notice::Has`]. That layer can then acknowledge the message.
    Ask {
        /// The message.
        message: Bytes,
        /// Identifies the acknowledgement request.
        key: u64,
    },
    /// Sets the number of nodes in the cluster, including this one.
    Size(u32),
    /// Sets whether the application accepts messages; initially `true`.
    ///
    /// `false` applies backpressure: only messages in flight still arrive, and the other nodes wait
    /// for this one until the stall timeout. Once the value is `true` again, this node requests the
    /// messages that the others still store.
    ///
    /// If [stability](super::Streams::with_stability) is enabled, origins keep their messages until
    /// every member has them. A slow application can then repeat `Accept(false)` to show that it is
    /// still reading. Each repetition restarts the origins' stall timeout for this node.
    Accept(bool),
    /// Sends the batched messages at once, because a caller awaits them. [`Request::Ask`] implies
    /// this. It has no effect without [stability](super::Streams::with_stability).
    Flush,
}

/// What streams report to the layer above.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// The next message of its origin. Each is delivered at most once, and in order.
    Delivered(Rumor<P>),
    /// Messages that this node has missed, because no node could send them any more.
    Missed {
        /// The origin of the messages.
        origin: P,
        /// The sequence number of the first missed message.
        first: u64,
        /// The sequence number of the last missed message.
        last: u64,
    },
    /// A progress report: this node has the messages `first..next` of `origin`.
    ///
    /// Reports must be [enabled](super::Streams::reporting). One report covers all messages that an
    /// incoming segment makes deliverable. The node's own messages are reported before they are
    /// sent.
    Has {
        /// The origin of the messages.
        origin: P,
        /// The sequence number of the first message.
        first: u64,
        /// The sequence number after the last message.
        next: u64,
        /// The latest key that came with the messages ([`Request::Ask`]).
        key: Option<u64>,
    },
    /// A message of this node was not sent.
    NotSent(NotSent),
    /// A segment of this origin was rejected: the node has no free stream slot, or the origin has a
    /// much greater `max_message`.
    #[doc(alias = "rejected")]
    TurnedAway(P),
}

/// Why a message was not sent.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum NotSent {
    /// The message is too long.
    #[error(transparent)]
    TooLong(PayloadTooLong),
    /// Backpressure: other nodes have not received the earlier messages yet.
    #[doc(alias = "backpressure")]
    #[error("the cluster has no capacity for another message yet; send it again later")]
    NoRoom,
}
