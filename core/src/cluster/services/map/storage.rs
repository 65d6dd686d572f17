//! Tracks the changes to the map that a durable node has to store. The application does the I/O,
//! one commit at a time.
//!
//! If a write was made with `Write::stored`, its acknowledgement waits for the commit. Nothing else
//! waits for an individual commit. In particular, changes are gossiped at once: losing the latest
//! commits in a crash is equivalent to restoring a backup, which is safe.

pub(super) mod format;

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;
use core::{fmt, mem};

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::map::{Interval, Message, Replica, Seen};

use self::format::{Record, Snapshot};
use super::Machine;
use crate::cluster::Warning;
use crate::cluster::context::Cx;
use crate::cluster::event::ANSWER_TIMEOUT;
use crate::cluster::event::sink::{EventSink, WarningKey};
use crate::cluster::hosting::ProtocolCommit;
use crate::cluster::lifecycle::{LifecycleView, StoredMembers};
use crate::cluster::view::NodeView;

/// Writes and repairs wait for the disk when this many changed keys are unstored. Tracking this
/// many keys takes a few megabytes.
const BACKLOG: usize = 1 << 15;

/// The time after which a failed commit is tried again.
const RETRY: Duration = Duration::from_secs(1);

/// Changes that must reach the disk together or not at all; see [`Output::Commit`](crate::cluster::Output::Commit).
pub struct Commit {
    replaces_all: bool,
    records: Vec<Record>,
}

impl Commit {
    /// Whether all other records must be removed, in the same transaction.
    #[must_use]
    pub fn replaces_all(&self) -> bool {
        self.replaces_all
    }

    /// The keys, each with its new value; `None` removes a key.
    pub fn records(&self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        self.records.iter().map(|(key, value)| (&key[..], value.as_deref()))
    }
}

/// Converts a commit of the hosted protocols' state, so that the code that stores the map can store
/// it too. The store must keep these records separate from the map's records.
impl From<ProtocolCommit> for Commit {
    fn from(commit: ProtocolCommit) -> Self {
        let records = commit.records.into_iter().map(|(name, it)| (name.into(), Some(it.into())));
        Self { replaces_all: false, records: records.collect() }
    }
}

impl fmt::Debug for Commit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Commit").field("records", &self.records.len()).finish_non_exhaustive()
    }
}

pub(super) struct Storage {
    /// The keys that have changed since the latest commit began. `None` means that the next commit
    /// must rewrite the whole map.
    changed: Option<BTreeSet<String>>,
    /// Whether the members that the node stores for its next start may have changed since the
    /// latest commit began.
    has_new_members: bool,
    /// Whether the last `review` found that the members to store depend only on the member list. If
    /// not, as during a join, each `review` has them recomputed.
    is_settled: bool,
    stored: State,
    /// The commit in progress: its keys, and the stored state if it succeeds.
    committing: Option<(Option<BTreeSet<String>>, State)>,
    /// The ranges of seen write ids that were added or removed since the last successful commit.
    intervals: BTreeSet<Interval>,
    pub(super) error: Option<String>,
    retry_at: Duration,
    /// The [running time](NodeView::running_time) since which a commit has been due or in progress.
    waiting_since: Option<Duration>,
    /// An anti-entropy answer that waits for the disk, with its sender and its deadline.
    deferred: Option<(SocketPeer, Message<SocketPeer>, Duration)>,
}

/// A summary of what is on disk.
struct State {
    seen: Seen,
    /// `None` before the first commit.
    checksum: Option<u128>,
    members: StoredMembers,
    is_complete: bool,
}

impl Storage {
    pub(super) fn new(snapshot: &Snapshot) -> Self {
        let Snapshot { replica, members, label, is_complete } = snapshot;
        let checksum = label.is_some().then(|| format::checksum(replica));
        Self {
            changed: Some(BTreeSet::new()),
            is_settled: false,
            has_new_members: false,
            stored: State {
                seen: replica.seen().clone(),
                checksum,
                members: members.clone(),
                is_complete: *is_complete,
            },
            committing: None,
            intervals: BTreeSet::new(),
            error: None,
            retry_at: Duration::ZERO,
            waiting_since: None,
            deferred: None,
        }
    }

    /// The number of writes by `writer` that are on disk, counted from its first write up to the
    /// first gap.
    pub(super) fn prefix(&self, writer: u128) -> u64 {
        self.stored.seen.prefix(writer)
    }

    /// Whether the stored replica has been synchronized, in this run or an earlier one.
    pub(super) fn is_complete(&self) -> bool {
        self.stored.is_complete
    }

    pub(super) fn unstored(&self, replica: &Replica) -> usize {
        let all = [&self.changed].into_iter().chain(self.committing.as_ref().map(|(keys, _)| keys));
        all.map(|keys| keys.as_ref().map_or(replica.values(), BTreeSet::len)).sum()
    }

    pub(super) fn is_behind(&self) -> bool {
        self.error.is_none() && self.changed.as_ref().is_none_or(|keys| keys.len() >= BACKLOG)
    }

    pub(super) fn deadline(&self, now: Duration) -> Option<Duration> {
        let (.., latest) = self.deferred.as_ref()?;
        Some(if self.is_behind() { *latest } else { now })
    }

    /// Marks a key as changed. While the disk fails, the set of changed keys can grow without
    /// bound, because it includes deleted keys. If the set gets too large, it is dropped, and the
    /// next commit rewrites the whole map.
    pub(super) fn on_change(&mut self, key: &str, replica: &Replica) {
        let most = 2 * (BACKLOG + replica.values() + replica.tombstones());
        self.changed.take_if(|keys| keys.insert(key.into()) && keys.len() > most);
    }

    fn begin(
        &mut self,
        label: &str,
        replica: &Replica,
        members: StoredMembers,
        is_complete: bool,
    ) -> Commit {
        let keys = self.changed.replace(BTreeSet::new());
        let replaces_all = keys.is_none();
        let record = |key: &[u8]| format::entry(key, replica.get(key));
        let mut records: Vec<_> = match &keys {
            Some(keys) => keys.iter().map(|key| record(key.as_bytes())).collect(),
            None => replica.entries(&[]).map(|entry| record(entry.key())).collect(),
        };
        records.push(format::header(label, replica, is_complete));
        // An adopted store still has the members of its former cluster.
        let is_first = self.stored.checksum.is_none();
        if is_first || replaces_all || self.error.is_some() || members != self.stored.members {
            records.push(format::members(&members));
        }
        let seen = replica.seen().clone();
        let now = BTreeSet::from_iter(seen.intervals().copied());
        let before = self.stored.seen.intervals().copied().filter(|_| !replaces_all).collect();
        self.intervals.extend(now.symmetric_difference(&before));
        records.extend(self.intervals.iter().map(|it| format::interval(it, now.contains(it))));

        let checksum = Some(format::checksum(replica));
        self.committing = Some((keys, State { seen, checksum, members, is_complete }));
        Commit { replaces_all, records }
    }

    /// Returns all records, for rebuilding a lost store.
    ///
    /// The records show the current replica, so they may include changes made after the current
    /// commit began. This is safe, because the next commit writes those keys again. An outdated
    /// range of seen write ids may stay on disk. That is harmless too, because an id that was seen
    /// once stays seen.
    pub(super) fn image(&self, label: &str, replica: &Replica) -> Commit {
        let State { members, is_complete, .. } =
            self.committing.as_ref().map_or(&self.stored, |it| &it.1);
        let entries = replica.entries(&[]).map(|entry| format::entry(entry.key(), Some(entry)));
        let intervals = replica.seen().intervals().map(|it| format::interval(it, true));
        let others = [format::header(label, replica, *is_complete), format::members(members)];
        Commit { replaces_all: true, records: entries.chain(others).chain(intervals).collect() }
    }

    /// Marks the keys of a failed commit as changed again, since they may not have reached the
    /// disk.
    fn fail(&mut self, keys: Option<BTreeSet<String>>) {
        match (&mut self.changed, keys) {
            (Some(changed), Some(mut keys)) if self.intervals.len() < BACKLOG => {
                changed.append(&mut keys)
            }
            _ => {
                self.changed = None;
                self.intervals = BTreeSet::new();
            }
        }
    }

    pub(super) fn note_members(&mut self) {
        self.has_new_members = true;
    }

    pub(super) fn is_overdue(&self, view: &NodeView) -> bool {
        self.waiting_since.is_some_and(|since| view.running_time > since + ANSWER_TIMEOUT)
    }

    pub(super) fn review(&mut self, cx: &mut Cx<'_>, replica: &Replica) {
        let was_settled = mem::replace(&mut self.is_settled, cx.lifecycle.is_settled());
        self.has_new_members |= !(was_settled && self.is_settled);
        // A driver whose disk hangs may not even poll for the next commit.
        let is_due = self.stored.checksum != Some(format::checksum(replica));
        if is_due || self.committing.is_some() {
            self.waiting_since.get_or_insert(cx.view.running_time);
        } else {
            self.waiting_since = None;
        }
        if self.is_overdue(cx.view) {
            cx.events.warn_about(cx.now, WarningKey::Commit, Warning::CommitOverdue);
        }
    }

    pub(super) fn poll(&mut self, lifecycle: LifecycleView<'_>, map: &Machine) -> Option<Commit> {
        let view = lifecycle.view;
        let replica = map.replica();
        if self.committing.is_some()
            || view.now < self.retry_at && !lifecycle.machine.leaving.is_closed()
        {
            return None;
        }
        // Before the node has joined, the members that it sees may not be its cluster.
        let has_new_members = mem::take(&mut self.has_new_members) && !lifecycle.is_unjoined();
        let members = has_new_members.then(|| lifecycle.members_to_remember());
        // A replica that was stored as complete stays complete while it synchronizes after a
        // restart.
        let is_complete = !map.is_full() && (map.is_synchronized() || self.stored.is_complete);
        let is_current = self.error.is_none()
            && self.stored.is_complete == is_complete
            && self.stored.checksum == Some(format::checksum(replica))
            && members.as_ref().is_none_or(|members| *members == self.stored.members);
        if is_current {
            return None;
        }
        let members = members.unwrap_or_else(|| self.stored.members.clone());
        self.waiting_since.get_or_insert(view.running_time);
        Some(self.begin(&view.config.label, replica, members, is_complete))
    }

    /// Handles the result of the commit in progress. Returns whether a commit has succeeded.
    pub(super) fn finish(
        &mut self,
        now: Duration,
        events: &mut EventSink,
        result: Result<(), &dyn fmt::Display>,
    ) -> bool {
        let committing = self.committing.take();
        self.waiting_since = None;
        let Err(error) = result else {
            let Some((_, state)) = committing else { return false };
            self.stored = state;
            self.error = None;
            self.intervals.clear();
            return true;
        };
        if let Some((keys, _)) = committing {
            self.fail(keys);
        }
        self.has_new_members = true;
        self.retry_at = now + RETRY;
        if self.error.replace(error.to_string()).is_none() {
            events.warn(Warning::StoreFailed(error.to_string()));
        }
        false
    }

    /// Holds back an anti-entropy answer while the disk is behind, which slows the repair down.
    /// Returns the answer if it can be handled now.
    pub(super) fn defer(
        &mut self,
        from: SocketPeer,
        answer: Message<SocketPeer>,
        until: Duration,
    ) -> Option<Message<SocketPeer>> {
        if !self.is_behind() || self.deferred.is_some() {
            return Some(answer);
        }
        self.deferred = Some((from, answer, until));
        None
    }

    pub(super) fn pop_deferred(
        &mut self,
        now: Duration,
    ) -> Option<(SocketPeer, Message<SocketPeer>)> {
        self.deadline(now).filter(|at| *at <= now)?;
        self.deferred.take().map(|(from, answer, _)| (from, answer))
    }
}
