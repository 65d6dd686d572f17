//! The JSON types for placements, which assign shards of keys to members: the lookup of a key's
//! owners, and the placement section of the status.

use std::collections::BTreeMap;
use std::num::NonZero;

use rumormill_tokio::cluster::placement::{self, PlacementStatus, ServingStatus};
use serde::{Deserialize, Serialize};

use super::freshness::Staleness;
use super::status::Member;

/// Asks who owns a key.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Locate {
    pub key: String,
    /// The name of the placement. Required if the cluster has several.
    pub placement: Option<String>,
    /// The maximum number of owners to return. The default is 1.
    pub count: Option<NonZero<u8>>,
    /// Whether to fail instead of giving an answer that may be stale.
    #[serde(default)]
    pub refuse_stale: bool,
}

/// The owners of a key, computed from this node's member list.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Owners {
    pub placement: String,
    pub shard: u32,
    /// The primary owner, followed by its successors.
    pub owners: Vec<Member>,
    /// Set if this node's member list may be stale, so that other nodes may compute different
    /// owners.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale: Option<Staleness>,
}

/// The status of a placement that has at least one participant.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Placement {
    pub shards: u32,
    /// Each member's share, by member name.
    pub shares: BTreeMap<String, Share>,
    /// The members that take no part because their name or placement tag is invalid.
    pub refused: Vec<Member>,
    /// Present if this node serves shards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serving: Option<Serving>,
}

/// What a member owns.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Share {
    pub weight: u8,
    pub shards: u32,
    /// Whether the member takes no shards because it has failed repeatedly.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub damped: bool,
}

/// The JSON form of [`ServingStatus`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Serving {
    pub held: u32,
    pub missing: u32,
    pub misplaced: u32,
    pub sending: u32,
    pub oversized: Vec<u32>,
    pub created: u64,
    pub merged: u64,
    pub sent: u64,
    pub sent_bytes: u64,
    pub received: u64,
    pub received_bytes: u64,
    /// A sentence that explains why the node currently may not start shards with empty state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
}

impl Placement {
    pub fn new(mut status: PlacementStatus) -> Self {
        // If two members have the same name, the one with the greater weight is inserted last, and
        // wins.
        status.shares.sort_by_key(|it| it.weight);
        let shares = status.shares.iter();
        Self {
            shards: status.shards,
            shares: shares.map(|it| (it.member.name().into(), Share::new(it))).collect(),
            refused: status.refused.iter().map(|it| Member::new(it, None)).collect(),
            serving: status.serving.map(Serving::new),
        }
    }
}

impl Share {
    fn new(share: &placement::Share) -> Self {
        Self { weight: share.weight, shards: share.shards, damped: share.is_damped }
    }
}

impl Serving {
    fn new(status: ServingStatus) -> Self {
        Self {
            held: status.held,
            missing: status.missing,
            misplaced: status.misplaced,
            sending: status.sending,
            oversized: status.oversized,
            created: status.created,
            merged: status.merged,
            sent: status.sent,
            sent_bytes: status.bytes_sent,
            received: status.received,
            received_bytes: status.bytes_received,
            obstacle: status.obstacle.map(|it| it.to_string()),
        }
    }
}
