//! The errors and warnings of placements.
//!
//! A *placement* assigns each shard to an *owner* among its *participants*, in proportion to their
//! *weights*. A node *holds* a shard while it has the shard's state. A shard is *missing* if its
//! owner does not hold it.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::{MAX_OWNERS, MAX_SHARDS, MAX_STATE, Shard};
use crate::cluster::{ConfigError, Member, ServiceError};

/// Why an operation on a placement was refused, or why a drain has not finished. In a *drain*, a
/// node hands all its shards over to other members.
#[derive(Clone, PartialEq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PlacementError {
    /// The name is invalid, or the node has no member list, has not joined or has left.
    #[error(transparent)]
    Service(#[from] ServiceError),
    /// A placement cannot have this number of shards.
    #[error("a placement cannot have {0} shards; give a power of two up to {MAX_SHARDS}")]
    InvalidShards(u32),
    /// This number of owners cannot be looked up.
    #[error("cannot look up {0} owners of a key; give a number from 1 to {MAX_OWNERS}")]
    InvalidOwners(usize),
    /// The node has no name.
    #[error("shards are placed by the names of the members; give this node a name")]
    Unnamed,
    /// The node has a [memory limit](crate::cluster::Config::memory_limit).
    #[error("the states of shards do not fit into a memory_limit; serve them on other nodes")]
    MemoryLimit,
    /// The node cannot announce the tag of the placement.
    #[error("cannot add the tag of the placement: {0}")]
    Tag(#[from] ConfigError),
    /// Another member serves the placement with other options.
    #[error("{0}")]
    Mismatch(Box<Refusal>),
    /// The node serves the placement already.
    #[error("this node serves the placement already; set its weight instead")]
    AlreadyServing,
    /// The node does not serve the placement.
    #[error("this node does not serve the placement")]
    NotServing,
    /// The node still holds or is sending this number of shards. If the number is 0, the node waits
    /// for the other participants to confirm that no shard is on its way to it.
    #[error(
        "the drain has not ended (shards left: {0}); allow more time, and check the handlers and the other participants"
    )]
    Draining(usize),
    /// The node still holds this number of shards, and no live member has a weight above 0 to take
    /// them.
    #[error("no other member takes the shards of this node ({0} in all); start one")]
    NoTaker(usize),
    /// The node has handed over all shards but these, whose states exceed [`MAX_STATE`].
    #[error(
        "the shards {0:?} stay here, since their states exceed {MAX_STATE} bytes; shrink them, and drain again"
    )]
    TooLarge(Vec<Shard>),
}

/// A member that has a placement's tag but cannot take part, since it lacks a name or its options
/// differ.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "{member} has the tag {tag:?}, where a member with a name and a tag like {expected:?} is expected; give all \
     participants names, weights from 0 to 255, and the same number of shards and options"
)]
#[non_exhaustive]
pub struct Refusal {
    /// The member.
    pub member: Member,
    /// The value of the member's tag: its weight, its number of shards and its options.
    pub tag: String,
    /// A tag value that this node would accept.
    pub expected: String,
}

/// Why a node may not start missing shards with an empty state. It still serves the shards that it
/// holds or receives.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Obstacle {
    /// The node's member list may be incomplete. This is the case before the node has joined, and
    /// just after a start or a pause. It is also the case if expected members are missing and the
    /// live members are no majority.
    #[error("this node cannot vouch for its member list; check its seeds and its expected size")]
    UncertainList,
    /// The node sees fewer live participants than this [minimum](super::Options::min_members).
    #[error("fewer than {0} participants are live; start more, or lower min_members")]
    TooFewMembers(u32),
    /// This member is not a known participant, but might still hold shards. The node has asked it,
    /// and is waiting for confirmation that it does not serve the placement.
    #[error("{0} does not answer, or serves the placement with other options")]
    Unconfirmed(Member),
    /// This participant may hold the missing shards, and does not answer. A participant answers only
    /// if its member list agrees with this node's.
    #[error("the participant {0} does not answer; check its links and its member list")]
    Silent(Member),
}

/// The subject of a [warning](crate::cluster::Warning::Placement).
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Problem {
    /// A member has the placement's tag, but cannot take part, and so gets no shards.
    #[error("refuses a member: {0}")]
    Refused(Box<Refusal>),
    /// Shards that this node owns have been missing for five probe intervals, and this obstacle
    /// prevents the node from starting them empty.
    #[error("starts no empty shard: {0}")]
    Waiting(Obstacle),
    /// A state of this number of bytes exceeds [`MAX_STATE`].
    #[error("keeps shard {0} here, since its state has {1} bytes; shrink it to {MAX_STATE}")]
    TooLarge(Shard, u64),
    /// The application has failed to start, merge or stop a shard. The job is repeated after a probe interval.
    #[error("cannot start, merge or stop shard {0}, and keeps trying: {1}")]
    JobFailed(Shard, String),
    /// The node has left the cluster without handing over this number of shards.
    #[error("has left with shards that no member has taken ({0} in all); their states may be lost")]
    Abandoned(usize),
    /// This node is handing over all its shards, and the given participant has held that up for
    /// five probe intervals by not answering.
    #[error("cannot drain, since {0} does not answer; check its links and its member list")]
    DrainBlocked(Box<Member>),
    /// No member on this node's list takes part in the placement. The field names the placements
    /// that the node does know.
    #[error("has no known participant; start one, or check the name against these: {0:?}")]
    NoParticipant(Vec<String>),
    /// This node has repeatedly been declared failed, and announces the weight 0 until it has run
    /// for this long without an outage.
    #[error(
        "has damped this node, which was declared failed repeatedly; the node takes no shards until it has run \
         for {0:?} without being paused or cut off; check its host and its links"
    )]
    Damped(Duration),
    /// This node announces its own weight again. Either it has run long enough without an outage,
    /// or too few other members take shards.
    #[error("no longer damps this node, which has its own weight again")]
    DampingEnded,
    /// More than half of the participants have failed. They may have started this node's shards on the other side
    /// of a partition, so the node refuses all calls.
    #[error(
        "refuses calls, since {0} participants have failed, which is most of them; if they are gone for good, forget them"
    )]
    CutOff(usize),
}
