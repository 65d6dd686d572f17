//! What a durable node has to store. The application does the I/O, one commit at a time.
//!
//! Gossip does not wait for the disk: to lose whole commits is as safe as to restore a backup. Only
//! the acknowledgement of a *stored* write does.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;
use core::{fmt, mem};

use super::format::{self, Members, Record, Snapshot};
use crate::cluster::{Endpoint, Warning};
use crate::protocols::map::{Interval, Message, Replica, Seen};
use crate::{Event, SocketPeer};

/// With this many changed keys, writes and repairs wait for the disk. Our choice: a few megabytes.
const BACKLOG: usize = 1 << 15;

/// The time after which a failed commit is tried again.
const RETRY: Duration = Duration::from_secs(1);

/// Changes that must reach the disk together or not at all; see [`Endpoint::poll_commit`].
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
    members: Members,
}

impl Storage {
    pub(super) fn new(snapshot: &Snapshot) -> Self {
        let Snapshot { replica, members, label } = snapshot;
        let checksum = label.is_some().then(|| format::checksum(replica));
        Self {
            changed: Some(BTreeSet::new()),
            has_new_members: false,
            stored: State { seen: replica.seen().clone(), checksum, members: members.clone() },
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

    fn begin(&mut self, label: &str, replica: &Replica, members: Members) -> Commit {
        let keys = self.changed.replace(BTreeSet::new());
        let replaces_all = keys.is_none();
        let record = |key: &[u8]| format::entry(key, replica.get(key));
        let mut records: Vec<_> = match &keys {
            Some(keys) => keys.iter().map(|key| record(key.as_bytes())).collect(),
            None => replica.entries(&[]).map(|entry| record(entry.key())).collect(),
        };
        records.push(format::header(label, replica));
        if replaces_all || self.error.is_some() || members != self.stored.members {
            records.push(format::members(&members));
        }
        let seen = replica.seen().clone();
        let now = BTreeSet::from_iter(seen.intervals().copied());
        let before = self.stored.seen.intervals().copied().filter(|_| !replaces_all).collect();
        self.intervals.extend(now.symmetric_difference(&before));
        records.extend(self.intervals.iter().map(|it| format::interval(it, now.contains(it))));

        let checksum = Some(format::checksum(replica));
        self.committing = Some((keys, State { seen, checksum, members }));
        Commit { replaces_all, records }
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
}

impl Endpoint {
    /// The next changes to store, if the node has [storage](crate::cluster::EndpointBuilder::storage).
    /// Write them in one transaction, flush it to the disk, and call
    /// [`commit_finished`](Self::commit_finished). Until then there is no further commit.
    ///
    /// Poll after each input, and once more after the node has left.
    pub fn poll_commit(&mut self) -> Option<Commit> {
        let is_closed = self.is_closed();
        let is_idle = |it: &&mut Storage| {
            it.committing.is_none() && (it.retry_at <= self.view.now || is_closed)
        };
        let has_new_members =
            mem::take(&mut self.map.storage.as_mut().filter(is_idle)?.has_new_members);
        // The nodes that it has found before that may not be its cluster.
        let members = (has_new_members && !self.standing().is_unjoined())
            .then(|| self.standing().members_to_remember());
        let (storage, replica) = (self.map.storage.as_mut()?, self.map.machine.replica());
        let is_current = storage.error.is_none()
            && storage.stored.checksum == Some(format::checksum(replica))
            && members.as_ref().is_none_or(|members| *members == storage.stored.members);
        if is_current {
            return None;
        }
        let members = members.unwrap_or_else(|| storage.stored.members.clone());
        Some(storage.begin(&self.view.config.label, replica, members))
    }

    /// Reports the result of the latest [commit](Self::poll_commit). After an error the node refuses
    /// writes and tries again every second; its replica stays current in memory.
    pub fn commit_finished(&mut self, now: Duration, result: Result<(), &dyn fmt::Display>) {
        self.view.advance(now);
        let Some(storage) = &mut self.map.storage else { return };
        let Some((keys, state)) = storage.committing.take() else { return };
        let Err(error) = result else {
            (storage.stored, storage.error) = (state, None);
            storage.intervals.clear();
            self.map.askers.note_progress();
            return self.count_own_replica();
        };
        storage.fail(keys);
        (storage.has_new_members, storage.retry_at) = (true, self.view.now + RETRY);
        if storage.error.replace(error.to_string()).is_none() {
            self.events.warn(Warning::StoreFailed(error.to_string()));
        }
    }

    pub(in crate::cluster) fn note_member_change(&mut self) {
        self.map.storage.iter_mut().for_each(|storage| storage.has_new_members = true);
    }

    /// Holds an answer back while the disk is behind, which slows the pass down.
    pub(super) fn defer_answer(
        &mut self,
        from: SocketPeer,
        answer: Message<SocketPeer>,
    ) -> Option<Message<SocketPeer>> {
        let must_wait = |it: &&mut Storage| it.is_behind() && it.deferred.is_none();
        let Some(storage) = self.map.storage.as_mut().filter(must_wait) else {
            return Some(answer);
        };
        storage.deferred =
            Some((from, answer, self.view.now + 4 * self.view.config.gossip_interval));
        None
    }

    pub(super) fn resume_pass(&mut self) {
        let is_due =
            |it: &&mut Storage| it.deadline(self.view.now).is_some_and(|at| at <= self.view.now);
        if let Some((from, message, _)) =
            self.map.storage.as_mut().filter(is_due).and_then(|it| it.deferred.take())
        {
            self.step_map(Event::Message { from, message });
        }
    }
}
