//! The status of a placement, for operators.
//!
//! A node *owns* the shards that the placement assigns to it, and *holds* the shards whose state it
//! currently has. The two sets differ while shards move between members.

use alloc::string::String;
use alloc::vec::Vec;

use super::{Obstacle, Shard};
use crate::cluster::Member;

/// A placement, as one node sees it.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct PlacementStatus {
    /// The placement's name.
    pub name: String,
    /// The number of shards.
    pub shards: u32,
    /// The participants, ordered by name.
    pub shares: Vec<Share>,
    /// The members that have the placement's tag, but lack a name or have different options.
    pub refused: Vec<Member>,
    /// This node's shards and transfers. `None` unless it serves the placement.
    pub serving: Option<ServingStatus>,
}

/// One participant's share of a placement.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Share {
    /// The participant.
    pub member: Member,
    /// The participant's weight, to which its share is proportional. It is 0 while the participant
    /// gives away all its shards.
    pub weight: u8,
    /// The number of shards that the participant owns.
    pub shards: u32,
    /// Whether the participant has [failed repeatedly](super::Problem::Damped), and therefore owns
    /// shards only if no other participant does.
    pub is_damped: bool,
}

/// The shards of this node, and its transfers since it began to serve.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct ServingStatus {
    /// Shards that the node holds.
    pub held: u32,
    /// Shards that the node should serve but does not: they have not arrived, or the application
    /// has not started them.
    pub missing: u32,
    /// Shards that the node holds but does not own.
    pub misplaced: u32,
    /// Shard states that the node is sending.
    pub sending: u32,
    /// The shards whose states are [too large](super::MAX_STATE) to move.
    pub oversized: Vec<Shard>,
    /// What prevents the node from starting empty shards, if anything.
    pub obstacle: Option<Obstacle>,
    /// Shards that the node has started empty, because they were new or lost.
    pub created: u64,
    /// Shards that the node has started with another member's state.
    pub received: u64,
    /// Shard states that the node has sent, and whose receipt has been confirmed.
    pub sent: u64,
    /// States that the node has received from a second holder of the same shard.
    pub merged: u64,
    /// The bytes of the received and the merged states.
    pub bytes_received: u64,
    /// The bytes of the sent states.
    pub bytes_sent: u64,
}
