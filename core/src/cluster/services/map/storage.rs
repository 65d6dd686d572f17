//! What a durable node has to store. The application does the I/O, one commit at a time.
//!
//! Gossip does not wait for the disk: to lose whole commits is as safe as to restore a backup. Only
//! the acknowledgement of a *stored* write does.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;
use core::{fmt, mem};

use super::Machine;
use super::format::{self, Record, Snapshot};
use crate::SocketPeer;
use crate::cluster::Warning;
use crate::cluster::events::Events;
use crate::cluster::hosting::ProtocolCommit;
use crate::cluster::lifecycle::{Standing, StoredMembers};
use crate::protocols::map::{Interval, Message, Replica, Seen};

/// With this many changed keys, writes and repairs wait for the disk. Our choice: a few megabytes.
const BACKLOG: usize = 1 << 15;

/// The time after which a failed commit is tried again.
const RETRY: Duration = Duration::from_secs(1);

/// Changes that must reach the disk together or not at all; see [`Endpoint::poll_commit`](crate::cluster::Endpoint::poll_commit).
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

/// For a store that writes both kinds. Keep these records apart from those of the map.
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
    /// The keys that have changed since the latest commit began; `None` if any may have.
    changed: Option<BTreeSet<String>>,
    /// Whether the members may have changed since then.
    has_new_members: bool,
    /// As of the latest review; see [`Standing::is_settled`].
    is_settled: bool,
    stored: State,
    /// The commit in progress: its keys, and its result.
    committing: Option<(Option<BTreeSet<String>>, State)>,
    /// The intervals that were added or removed since the last successful commit.
    intervals: BTreeSet<Interval>,
    pub(super) error: Option<String>,
    retry_at: Duration,
    /// An answer that waits for the disk, and for how long at most.
    deferred: Option<(SocketPeer, Message<SocketPeer>, Duration)>,
}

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
            deferred: None,
        }
    }

    /// How many of a writer's first writes are stored.
    pub(super) fn prefix(&self, writer: u128) -> u64 {
        self.stored.seen.prefix(writer)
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

    /// Without a working disk, the keys that were deleted meanwhile must not fill the memory.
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
        if replaces_all || self.error.is_some() || members != self.stored.members {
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

    /// All records. They may be newer than the current commit: the next one repeats the keys that have
    /// changed since. It may leave an interval behind, which others cover, since the seen dots only grow.
    pub(super) fn image(&self, label: &str, replica: &Replica) -> Commit {
        let State { members, is_complete, .. } =
            self.committing.as_ref().map_or(&self.stored, |it| &it.1);
        let entries = replica.entries(&[]).map(|entry| format::entry(entry.key(), Some(entry)));
        let intervals = replica.seen().intervals().map(|it| format::interval(it, true));
        let others = [format::header(label, replica, *is_complete), format::members(members)];
        Commit { replaces_all: true, records: entries.chain(others).chain(intervals).collect() }
    }

    /// A failed commit may be on disk or not, so the next one repeats its keys.
    fn fail(&mut self, keys: Option<BTreeSet<String>>) {
        match (&mut self.changed, keys) {
            (Some(changed), Some(mut keys)) if self.intervals.len() < BACKLOG => {
                changed.append(&mut keys)
            }
            _ => (self.changed, self.intervals) = (None, BTreeSet::new()),
        }
    }

    pub(super) fn note_members(&mut self) {
        self.has_new_members = true;
    }

    pub(super) fn review(&mut self, standing: Standing<'_>) {
        let was_settled = mem::replace(&mut self.is_settled, standing.is_settled());
        self.has_new_members |= !(was_settled && self.is_settled);
    }

    pub(super) fn poll(&mut self, standing: Standing<'_>, map: &Machine) -> Option<Commit> {
        let (view, replica) = (standing.view, map.replica());
        if self.committing.is_some()
            || view.now < self.retry_at && !standing.machine.leaving.is_closed()
        {
            return None;
        }
        // The nodes that it has found before it has joined may not be its cluster.
        let has_new_members = mem::take(&mut self.has_new_members) && !standing.is_unjoined();
        let members = has_new_members.then(|| standing.members_to_remember());
        // A restart loses nothing, although the map has to synchronise again.
        let is_complete = !map.is_full() && (map.is_synchronized() || self.stored.is_complete);
        let is_current = self.error.is_none()
            && self.stored.is_complete == is_complete
            && self.stored.checksum == Some(format::checksum(replica))
            && members.as_ref().is_none_or(|members| *members == self.stored.members);
        if is_current {
            return None;
        }
        let members = members.unwrap_or_else(|| self.stored.members.clone());
        Some(self.begin(&view.config.label, replica, members, is_complete))
    }

    /// Takes the result of a commit. Returns whether more is stored now.
    pub(super) fn finish(
        &mut self,
        now: Duration,
        events: &mut Events,
        result: Result<(), &dyn fmt::Display>,
    ) -> bool {
        let committing = self.committing.take();
        let Err(error) = result else {
            let Some((_, state)) = committing else { return false };
            (self.stored, self.error) = (state, None);
            self.intervals.clear();
            return true;
        };
        if let Some((keys, _)) = committing {
            self.fail(keys);
        }
        (self.has_new_members, self.retry_at) = (true, now + RETRY);
        if self.error.replace(error.to_string()).is_none() {
            events.warn(Warning::StoreFailed(error.to_string()));
        }
        false
    }

    /// Holds an answer back while the disk is behind, which slows the pass down. Otherwise returns it.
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
