//! The JSON responses for listing and rotating the cluster's encryption keys, as `rumormill keys`
//! does.

use rumormill_protocols::protocols::key_rotation::Progress;
use rumormill_tokio::KeyId;
use rumormill_tokio::cluster::{self, KeyList, KeyUsage, Member};
use serde::{Deserialize, Serialize};

use super::freshness::Staleness;

/// The keys of all members.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Keys {
    /// The number of members that were asked.
    pub members: usize,
    /// All keys, sorted by the number of members that use them, in descending order.
    pub keys: Vec<Use>,
    /// The members that have not answered: their addresses, and their names in parentheses.
    pub silent: Vec<String>,
    /// The failed members, in the same form.
    pub failed: Vec<String>,
    /// Set if this node's member list may be stale, so that some members may not have been asked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale: Option<Staleness>,
}

/// How many members have a key.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Use {
    pub key: KeyId,
    /// The number of members that encrypt with the key.
    pub active: usize,
    pub accepted: usize,
    /// The number of members that will accept the key after a restart.
    pub stored: usize,
}

/// The progress of a key rotation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Rotation {
    /// The id of the new key that the cluster is rotating to.
    pub key: KeyId,
    /// The number of members.
    pub members: usize,
    /// The progress of the slowest member.
    pub progress: Progress,
    /// The members that the rotation is waiting for. Each is given as its address, followed by its
    /// name in parentheses.
    pub waiting: Vec<String>,
    /// The excluded members. They do not get the key.
    pub absent: Vec<String>,
    /// A member that has stored the next key, and will use it after a restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored_by: Option<String>,
}

impl Keys {
    pub fn new(
        KeyList { members, keys, silent, failed, .. }: KeyList,
        stale: Option<Staleness>,
    ) -> Self {
        let usage =
            |KeyUsage { key, active, accepted, stored, .. }| Use { key, active, accepted, stored };
        let keys = keys.into_iter().map(usage).collect();
        Self { members, keys, silent: names(&silent), failed: names(&failed), stale }
    }
}

impl From<cluster::Rotation> for Rotation {
    fn from(rotation: cluster::Rotation) -> Self {
        Self {
            key: rotation.key,
            members: rotation.members,
            progress: rotation.progress,
            waiting: names(&rotation.waiting),
            absent: names(&rotation.absent),
            stored_by: rotation.stored_by.map(|member| member.to_string()),
        }
    }
}

fn names(members: &[Member]) -> Vec<String> {
    members.iter().map(Member::to_string).collect()
}
