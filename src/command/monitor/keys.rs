//! Questions and orders about the keys of the cluster.

use anyhow::Result;
use rumormill::node::rotation::Progress;
use rumormill::node::{KeyId, KeyRing};
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use super::request::Rotate;
use super::{Ended, Monitor, Order};

/// The keys of all members.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(in crate::command) struct Keys {
    /// The number of members that were asked.
    pub(in crate::command) members: usize,
    /// All keys, the one that most members use first.
    pub(in crate::command) keys: Vec<Use>,
    /// The members that have not answered: their addresses, and their names in parentheses.
    pub(in crate::command) silent: Vec<String>,
    /// The members that count as failed, in the same form.
    pub(in crate::command) failed: Vec<String>,
}

/// How many members have a key.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(in crate::command) struct Use {
    pub(in crate::command) key: KeyId,
    /// So many encrypt with it.
    pub(in crate::command) active: usize,
    pub(in crate::command) accepted: usize,
    /// So many will accept it after a restart.
    pub(in crate::command) stored: usize,
}

/// How far the members have changed to the next key.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(in crate::command) struct Rotation {
    /// The next key.
    pub(in crate::command) key: KeyId,
    /// The number of members.
    pub(in crate::command) members: usize,
    /// How far the last of them has changed.
    pub(in crate::command) progress: Progress,
    /// The members for which the others wait: their addresses, and their names in parentheses.
    pub(in crate::command) waiting: Vec<String>,
    /// Those that were left out. They do not get the key.
    pub(in crate::command) absent: Vec<String>,
    /// A member that has stored the next key, and will use it after a restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::command) stored_by: Option<String>,
}

impl Monitor {
    /// Asks all members for their keys.
    #[cfg(unix)]
    pub(super) async fn keys(&self) -> Result<Keys> {
        let (answer, answered) = oneshot::channel();
        self.order(Order::Keys(answer)).await?;
        answered.await.map_err(|_| Ended)?
    }

    /// Takes the next step to another key.
    #[cfg(unix)]
    pub(super) async fn rotate(&self, rotate: Rotate) -> Result<Rotation> {
        let (answer, answered) = oneshot::channel();
        self.order(Order::Rotate(rotate, answer)).await?;
        answered.await.map_err(|_| Ended)?
    }

    /// Lets the node have these keys from now on. Returns whether it had others.
    pub(in crate::command) async fn replace_keys(&self, keys: KeyRing) -> Result<bool> {
        let (answer, answered) = oneshot::channel();
        self.order(Order::ReplaceKeys(keys, answer)).await?;
        answered.await.map_err(|_| Ended)?
    }
}
