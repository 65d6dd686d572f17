//! The settings, requests, notices and timers of the shard handover.
//!
//! The *participants* are the members that share a set of shards (a *placement*). Each shard is
//! assigned to an *owner*, and is served by its current *holder*. To move a shard to its owner, the
//! holder's application *releases* it: it stops serving the shard, and returns the shard's state
//! for transfer.

use alloc::vec::Vec;

use bytes::Bytes;
use rumormill_contract::{Peer, Ticks, as_set};
use serde::{Deserialize, Serialize};

use super::messages::MAX_CHUNK;

/// The number of a shard.
pub type Shard = u32;

/// The maximum number of shards in a placement.
pub const MAX_SHARDS: u32 = 1 << 16;

/// The maximum size of a shard state that can be transferred, in bytes.
pub const MAX_STATE: usize = 64 << 20;

/// The handover settings. The limits apply per receiver, so that a lagging receiver does not delay the
/// others.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The maximum number of state bytes per message; at least 1.
    pub chunk: u32,
    /// The maximum bytes in flight; at least one chunk. No shard is released while this many bytes
    /// are unacknowledged.
    pub window: u32,
    /// No further shard is released while this many transfers are unfinished.
    pub transfers: u32,
    /// The maximum number of shards that the application is asked to release concurrently.
    pub releases: u32,
    /// The delay between additional releases. A node releases only a few shards at a time while
    /// their states are large or of unknown size. If the application is slow to release them, the
    /// link sits idle, so the node starts one more release per `stagger`.
    pub stagger: Ticks,
    /// The maximum size of a transferable state, in bytes. Must be equal at all participants.
    pub max_state: u32,
    /// The delay before a shard with an oversized state is offered again.
    pub retry: Ticks,
    /// The initial delay before unanswered messages are repeated. It doubles with each repetition.
    pub min_backoff: Ticks,
    /// The longest delay between repetitions.
    pub max_backoff: Ticks,
}

/// The defaults assume that a tick is a millisecond. The default `window` fills a quarter of the
/// transport's send queue for one peer.
impl Default for Settings {
    fn default() -> Self {
        Self {
            chunk: MAX_CHUNK,
            window: 1 << 20,
            transfers: 64,
            releases: 16,
            stagger: Ticks(200),
            max_state: MAX_STATE as u32,
            retry: Ticks(60_000),
            min_backoff: Ticks(100),
            max_backoff: Ticks(800),
        }
    }
}

/// The participants and the shard owners, as one node derives them from its member list.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct View<P: Peer> {
    /// The other participants, including draining ones.
    #[serde(serialize_with = "as_set")]
    pub others: Vec<P>,
    /// The owner of each shard. Empty if no participant takes shards.
    pub owners: Vec<P>,
    /// A hash that is equal at two nodes if they agree on the participants and owners.
    pub fingerprint: u64,
    /// Whether this node gives all shards away. It then owns none.
    pub is_draining: bool,
    /// Whether this node may start new or lost shards with an empty state.
    pub may_create: bool,
}

impl<P: Peer> View<P> {
    /// The owner of a shard.
    #[must_use]
    pub fn owner(&self, shard: Shard) -> Option<P> {
        self.owners.get(shard as usize).copied()
    }

    /// Whether the shard number can be valid. The length of `owners` normally gives the number of
    /// shards. If `owners` is empty, that number is unknown, and any shard below `MAX_SHARDS` is
    /// accepted.
    pub(super) fn admits(&self, shard: Shard) -> bool {
        self.owner(shard).is_some() || self.owners.is_empty() && shard < MAX_SHARDS
    }

    pub(super) fn is_foreign(&self, me: P, shard: Shard) -> bool {
        self.owner(shard).is_some_and(|it| it != me)
    }
}

impl<P: Peer> Default for View<P> {
    fn default() -> Self {
        let (others, owners) = Default::default();
        Self { others, owners, fingerprint: 0, is_draining: false, may_create: false }
    }
}

/// The requests.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// The member list has changed.
    View(View<P>),
    /// Answers [`Notice::Release`] with the state.
    Released(Shard, Bytes),
    /// Retries the shards whose states were too large to transfer.
    Retry,
    /// The route to a participant has failed. The node tries another route.
    Reroute {
        /// The participant.
        to: P,
        /// The other members that can relay messages to the participant.
        relays: Vec<P>,
    },
}

/// The notices to the application. A notice that carries a state holds the only copy of it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// Serve this shard.
    Start(Shard, Origin),
    /// Merge this state, which comes from a second holder, into a shard that this node serves.
    Merge(Shard, Bytes),
    /// Stop serving this shard, and answer with [`Request::Released`].
    Release(Shard),
    /// A released state exceeds [`Settings::max_state`], so this node resumes serving the shard.
    TooLarge {
        /// The shard.
        shard: Shard,
        /// The length of its state.
        bytes: u64,
    },
    /// A state has arrived at its receiver.
    Sent {
        /// The shard.
        shard: Shard,
        /// The receiver.
        to: P,
        /// The length of the state.
        bytes: u64,
    },
    /// This participant has recently held these shards. Requests for them can be redirected to it.
    HeldBy(P, Vec<Shard>),
    /// The node has no shard, and none is on its way to it.
    Drained,
}

/// Where the state of a shard comes from.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Origin {
    /// No participant has the shard: it is new, or was lost.
    Empty,
    /// The previous holder sent the state.
    Received(Bytes),
    /// This node released the state, but did not send it.
    Kept(Bytes),
    /// This node sent the state to a receiver that then failed. The state may be outdated, since
    /// the receiver may have served the shard.
    Returned(Bytes),
}

/// The timers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// Repeats unanswered offers, polls and checks. Not armed while the node is idle.
    Repeat,
    /// Retries the oversized shards, like [`Request::Retry`].
    Retry,
    /// Begins one more release for each receiver; see [`Settings::stagger`].
    Stagger,
}
