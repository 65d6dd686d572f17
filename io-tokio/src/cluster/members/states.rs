//! A typed state for each member, kept in ephemeral entries of the map.

use std::fmt;
use std::sync::Arc;
use std::task::{Poll, Waker};

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Snapshot;
use super::cursor::Cursor;
use super::table::{self, Table};
use crate::cluster::Cluster;
use crate::cluster::map::{PendingWrite, TypedItem, Value, Watch};
use crate::cluster::shared::Shared;
use crate::cluster::stream::impl_stream;

/// A value of type `T` that each member publishes about itself; see [`Cluster::member_state`]. Like a clone of its
/// [`Cluster`], this handle keeps the node running.
pub struct States<T> {
    cluster: Cluster,
    prefix: String,
    own: Value<T>,
}

/// The members' states, as a [`Stream`](futures_core::Stream) of whole snapshots; see [`States::watch`]. The stream
/// ends when the node has stopped, and does not keep the node running.
#[must_use = "a watch does nothing unless it is read"]
pub struct StateWatch<T> {
    shared: Arc<Shared>,
    members: Cursor,
    entries: Watch,
    table: Table<T>,
}

impl Cluster {
    /// A handle to the members' states of this name. An application can have several kinds of state, each with its
    /// own name and type.
    ///
    /// A state is JSON of up to 1 MiB, in an [ephemeral](PendingWrite::ephemeral) entry of the map with the prefix
    /// `member-state/NAME/`. A client and a node of an overlay have no such entries, so they cannot set a state, and
    /// their snapshots are empty.
    #[must_use]
    pub fn member_state<T>(&self, name: &str) -> States<T> {
        let prefix = format!("member-state/{name}/");
        let own = self.map().value(table::key(&prefix, self.id()));
        States { cluster: self.clone(), prefix, own }
    }
}

impl<T: Serialize> States<T> {
    /// Replaces this node's state. The state lasts while this process is a live member.
    ///
    /// The call returns at once, even in a partition, unless you add a [confirmation](PendingWrite::confirmed_by).
    /// Calls that overlap may take effect in any order.
    pub fn set(&self, state: &T) -> PendingWrite {
        self.own.set(state).ephemeral()
    }
}

impl<T: DeserializeOwned> States<T> {
    /// Watches the states of all live members, including this node. The first snapshot comes at once, and a further one
    /// follows each change of a state, of the members, or of the freshness.
    ///
    /// A slow reader skips to the latest snapshot, and blocks no write. Only changed states are decoded, and
    /// consecutive snapshots share the rest.
    pub fn watch(&self) -> StateWatch<T> {
        let shared = Arc::clone(&self.cluster.shared);
        StateWatch {
            members: Cursor::new(&shared),
            entries: self.cluster.map().watch(&self.prefix).with_freshness(),
            table: Table::new(self.prefix.clone(), |item| TypedItem::from(item).value),
            shared,
        }
    }

    /// The current snapshot. Each call decodes all states, so frequent readers should use a [watch](Self::watch).
    #[must_use]
    pub fn snapshot(&self) -> Snapshot<T> {
        let mut watch = self.watch();
        watch.catch_up(Waker::noop());
        watch.table.into_snapshot()
    }
}

impl<T> StateWatch<T> {
    fn pop(&mut self, waker: &Waker) -> Poll<Option<Snapshot<T>>> {
        if !self.catch_up(waker) {
            return Poll::Ready(None);
        }
        self.table.take_changed().map_or(Poll::Pending, |snapshot| Poll::Ready(Some(snapshot)))
    }

    /// Applies all changes, and returns whether the node still runs. The members, the entries and the freshness are
    /// read under one lock, so that they agree. The values are decoded outside the lock.
    fn catch_up(&mut self, waker: &Waker) -> bool {
        let mut state = self.shared.lock_current();
        let is_running = !state.is_closed();
        let members = self.members.advance(&mut state, waker);
        let changes = self.entries.drain(&mut state, waker);
        drop(state);

        for change in changes {
            self.table.on_change(change);
        }
        if let Some(members) = members {
            self.table.on_members(members);
        }
        is_running
    }
}

impl_stream!(StateWatch<T>, Snapshot<T>, "snapshot", try_next);

impl<T> Clone for States<T> {
    fn clone(&self) -> Self {
        Self { cluster: self.cluster.clone(), prefix: self.prefix.clone(), own: self.own.clone() }
    }
}

impl<T> fmt::Debug for States<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("States").field(&self.own).finish()
    }
}
