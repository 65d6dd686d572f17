//! What an operator sees of a placement.

use alloc::string::String;
use alloc::vec::Vec;

use super::{Obstacle, Shard};
use crate::cluster::Member;

/// A placement, as one node sees it.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct PlacementStatus {
    /// Its name.
    pub name: String,
    /// Its number of shards.
    pub shards: u32,
    /// The participants, ordered by name.
    pub shares: Vec<Share>,
    /// The members that have its tag, but no name or other options.
    pub refused: Vec<Member>,
    /// `None` unless this node serves it.
    pub serving: Option<ServingStatus>,
}

/// The part of one participant.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Share {
    /// The participant.
    pub member: Member,
    /// Its weight; 0 if it drains.
    pub weight: u8,
    /// The number of shards that it owns.
    pub shards: u32,
}

/// The shards of this node, and its transfers since it began to serve.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct ServingStatus {
    /// The shards that it holds.
    pub held: u32,
    /// The shards that it should serve, and does not: they have not arrived, or the application has not started them.
    pub missing: u32,
    /// The shards that it holds, and does not own.
    pub misplaced: u32,
    /// The states that it is sending.
    pub sending: u32,
    /// The shards whose states are [too large](super::MAX_STATE) to move.
    pub oversized: Vec<Shard>,
    /// Why it would start no empty shard.
    pub obstacle: Option<Obstacle>,
    /// The shards that it has started empty: new or lost ones.
    pub created: u64,
    /// The shards that it has started with the state of another member.
    pub received: u64,
    /// The states whose arrival their receivers have confirmed.
    pub sent: u64,
    /// The states of second holders that it got.
    pub merged: u64,
    /// The bytes of the received and the merged states.
    pub bytes_received: u64,
    /// The bytes of the sent states.
    pub bytes_sent: u64,
}
