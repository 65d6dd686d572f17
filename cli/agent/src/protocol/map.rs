//! The requests and responses by which local clients use the replicated map.
//!
//! A node answers from its own copy of the map, its *replica*. The replica is *stale* if it may
//! lack recent writes, for example during a partition. A *watch* first sends the current entries
//! (the *snapshot*), and then each change.

mod entry;
pub mod import;

use std::num::NonZeroU64;
use std::ops::Not;

use rumormill_tokio::cluster::map;
use serde::{Deserialize, Serialize};

use super::confirmation::{Confirmation, Proof};
use super::freshness::{MapMark, Staleness};
pub use entry::Entry;

/// Why an export of the whole map fails if it has no entry. It would replace a good backup.
pub const EMPTY_EXPORT: &str =
    "the map is empty, perhaps because all nodes have restarted without a data directory";

/// Reads a key.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Get {
    pub key: String,
    /// Whether to fail instead of giving an answer that may be stale.
    #[serde(default)]
    pub refuse_stale: bool,
    /// Whether to answer even from a replica that has never been synchronized.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub allow_stale: bool,
}

/// Lists the keys with a prefix.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Prefix {
    pub prefix: String,
    /// Whether to fail instead of giving an answer that may be stale.
    pub refuse_stale: bool,
    #[serde(skip_serializing_if = "Not::not")]
    pub allow_stale: bool,
}

/// Watches the keys with a prefix.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Watch {
    pub prefix: String,
    /// Whether to add the events `start_of_snapshot`, `stale` and `fresh`.
    pub freshness: bool,
    /// If set, the request fails if the map is stale. If the map becomes stale later, the watch
    /// ends with a `stale` event.
    pub refuse_stale: bool,
    #[serde(skip_serializing_if = "Not::not")]
    pub allow_stale: bool,
}

/// Sets the value of a key.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Put {
    #[serde(flatten)]
    pub entry: Entry,
    /// Whether the value disappears when the node fails, leaves or restarts.
    #[serde(default)]
    pub ephemeral: bool,
    /// The time to live, which implies `ephemeral`.
    pub ttl_ms: Option<NonZeroU64>,
    /// Whether the node answers as soon as its own replica has the write.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub local: bool,
    /// The delivery requirement. If `None`, the node answers once the write would outlive it.
    pub wanted: Option<Confirmation>,
}

/// Deletes a key.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Delete {
    pub key: String,
    #[serde(default, skip_serializing_if = "Not::not")]
    pub local: bool,
    pub wanted: Option<Confirmation>,
}

/// Deletes the keys with a prefix.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DeletePrefix {
    pub prefix: String,
    /// Whether to delete all keys. Without this flag an empty prefix is refused, because it may
    /// come from an unset shell variable.
    pub everything: bool,
    #[serde(skip_serializing_if = "Not::not")]
    pub allow_stale: bool,
    #[serde(skip_serializing_if = "Not::not")]
    pub local: bool,
    pub wanted: Option<Confirmation>,
}

impl DeletePrefix {
    /// Checks that the request has either a valid, non-empty prefix or `everything`, but not both.
    pub fn check(&self) -> Result<(), String> {
        match (self.prefix.is_empty(), self.everything) {
            (true, true) => Ok(()),
            (false, false) => {
                map::Write::delete(&self.prefix).validate().map(drop).map_err(|it| it.to_string())
            }
            _ => Err("give either a `prefix` that is not empty, or `everything`".into()),
        }
    }
}

/// Sets the values of several keys.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Import {
    pub entries: Vec<Entry>,
    #[serde(default, skip_serializing_if = "Not::not")]
    pub local: bool,
    /// The delivery requirement. Confirming this import also confirms all earlier writes of the
    /// node.
    pub wanted: Option<Confirmation>,
}

/// The response to a read of one key.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Lookup {
    /// `None` if the replica lacks the key.
    pub item: Option<Item>,
    #[serde(flatten)]
    pub mark: MapMark,
}

/// The response to writes that the node has applied.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Written {
    /// The number of keys.
    pub writes: usize,
    /// The node's number of neighbours. If it is 0, the writes spread once the node has a
    /// neighbour.
    pub neighbors: usize,
    /// Whether the replica was fresh. Set only when deleting a prefix: the node deletes only
    /// the keys that it knows, so a stale replica may miss some.
    #[serde(flatten)]
    pub mark: Option<MapMark>,
    /// The outcome, if there was a requirement.
    #[serde(flatten)]
    pub proof: Option<Proof>,
}

/// An entry of the replica.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Item {
    #[serde(flatten)]
    pub entry: Entry,
    /// When the entry was written, in Unix milliseconds on the writer's clock.
    pub timestamp: u64,
    /// The writer of an ephemeral entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
}

/// A line of the response to `list` or `watch`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum Change {
    Put(Item),
    Delete {
        key: String,
    },
    /// All current entries have been sent. A `list` ends here, and a `watch` continues with the
    /// changes.
    EndOfSnapshot(MapMark),
    /// The first line of a watch that has set `freshness`. The client should clear its cache.
    StartOfSnapshot,
    /// The replica is stale from here on.
    Stale(Staleness),
    /// The replica is fresh again. A client that has applied all lines so far is up to date
    /// too.
    Fresh,
    /// The last line of a watch: the node has shut down.
    End,
}

impl From<map::Item> for Item {
    fn from(item: map::Item) -> Self {
        Self {
            entry: Entry::from(&item),
            timestamp: item.timestamp().as_millis() as u64,
            owner: item.owner().map(|owner| owner.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::protocol::request::Request;

    #[test]
    fn an_unknown_condition_is_refused() {
        for (line, reason) in [
            (r#"{"put":{"key":"a","text":"b","stored":true}}"#, "unknown field `stored`"),
            (r#"{"put":{"key":"a"}}"#, "either"),
            (r#"{"put":{"key":"","text":"b"}}"#, "the key is empty"),
            (r#"{"delete":{"key":"a","text":"b"}}"#, "unknown field `text`"),
            (r#"{"import":{"entries":[{"key":"a","text":"b","owner":"c"}]}}"#, "unknown field"),
            (r#"{"list":{"key":"a"}}"#, "unknown field `key`"),
        ] {
            let error = serde_json::from_str::<Request>(line).expect_err(line).to_string();
            assert!(error.contains(reason), "{error}");
        }
    }
}
