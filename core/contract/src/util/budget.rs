//! How a memory limit is divided among the parts of a node.
//!
//! Each `Share` below limits one buffer or table. The rest of the memory is left for per-member
//! state and container overhead. The values were chosen by hand, and this crate's memory tests
//! check the total.

/// The smallest limit, in bytes.
pub const SMALLEST: usize = 128_000;

/// The memory limit for which the shares below are given, in bytes. It suffices even if all
/// services are busy. A higher limit scales the shares up. A lower limit does not scale them down,
/// so the node stays within such a limit only if some services are idle.
const UNIT: usize = 256_000;

/// The allowance of one buffer or table per `UNIT` of the memory limit. However high the limit
/// is, the buffer never exceeds its default size.
#[derive(Clone, Copy)]
pub struct Share(u64);

/// The number of live members for which memory is planned. Further members cause a warning, but are
/// still accepted. If they were left off the member list, a delivery could be confirmed although
/// they lack the message.
pub const MEMBERS: Share = Share(10);
/// Limits two tables: the peers that have a session, and the former broadcast senders that the
/// duplicate filter remembers.
pub const PEERS: Share = Share(24);

/// The bytes of broadcast data that are stored for retransmission, as datagram-sized *segments*.
pub const STORE: Share = Share(26_400);
/// The number of *origins* (senders of broadcasts) that are tracked. Each occupies at least one
/// stored segment.
pub const ORIGINS: Share = Share(16);
/// The segments in flight from each origin.
pub const CREDIT: Share = Share(4);
/// The maximum size of a broadcast message, in bytes.
pub const MESSAGE: Share = Share(4000);
/// The number of recent messages that are kept for display.
pub const RECENT: Share = Share(1);
/// A separate limit on each of these: confirmations in progress, queries in progress, query
/// handlers, and forwarded searches.
pub const REQUESTS: Share = Share(8);

/// The bytes of the map's entries.
pub const MAP: Share = Share(8000);
/// The number of ranges in which the map records the ids of the writes that it has seen.
pub const INTERVALS: Share = Share(128);

/// The queued bytes at which backpressure begins. The same limit applies to a batch of map entries,
/// to the map's tombstones, and to data that has arrived out of order.
pub const BACKLOG: Share = Share(1500);
/// The bytes at which a queue is full.
pub const QUEUE: Share = Share(4000);
/// The bytes in a subscription's queue, which must hold all messages of a datagram. This also
/// limits the outgoing messages of a hosted protocol.
pub const INBOX: Share = Share(8000);
/// The bytes of publications that wait for one subscriber. All subscribers together get four times
/// as many.
pub const ALLOWANCE: Share = Share(2000);
/// The bytes of unread events. Backpressure stops messages long before this limit.
pub const EVENTS: Share = Share(16_000);

/// The bytes of partly received frames from all peers together. This equals `MAP`, because a copy
/// of the whole map arrives as one frame.
pub const FRAMES: Share = MAP;
/// The maximum encoded size of a map query or of a report of lost publications, in bytes. The limit
/// is low because these frames grow about tenfold when decoded.
pub const DENSE_FRAME: Share = Share(1200);
/// The bytes in flight to all peers together. Above this limit, only one datagram may be in flight
/// to each peer.
pub const IN_FLIGHT: Share = Share(3000);

/// The memory limit of a node, if it has one.
#[derive(Clone, Copy, Debug, Default)]
pub struct MemoryBudget(pub Option<usize>);

impl MemoryBudget {
    /// Whether the node has a memory limit.
    pub fn is_limited(self) -> bool {
        self.0.is_some()
    }

    /// The smaller of `default` and the share scaled to the memory limit. Without a limit,
    /// `default`.
    pub fn cap<T: TryFrom<u64> + Ord + Copy>(self, Share(share): Share, default: T) -> T {
        let Some(limit) = self.0 else { return default };
        let scaled = share.saturating_mul(limit.max(UNIT) as u64) / UNIT as u64;
        T::try_from(scaled).map_or(default, |scaled| scaled.min(default))
    }
}
