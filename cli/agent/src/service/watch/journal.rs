//! A compacted change log of the keys under one prefix, shared by any number of readers.
//!
//! Changes are numbered, and each reader has a cursor: the number of the last change that it has
//! read. A key is queued at most once, so a slow reader skips to its latest value.
//!
//! A new reader first gets a snapshot of the existing keys, and then the queued changes.
//!
//! A deletion matters only to readers that may have seen the key. For example, let change 5 create
//! a key, and change 9 delete it. Only readers with a cursor from 5 to 8 need the deletion. Once
//! there is no such reader, the key is dropped.
//!
//! Values are not copied; they share their bytes with the replicated map.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::ops::RangeBounds;
use std::sync::Arc;

use rumormill_tokio::cluster::Stale;
use rumormill_tokio::cluster::map::{Change, Item};

/// The approximate size of an encoded line without its key and value.
const OVERHEAD: usize = 64;

#[derive(Default)]
pub(super) struct Journal {
    keys: BTreeMap<Version, Numbers>,
    /// The changes that at least one reader has not read yet, by change number. The value holds the
    /// key's state, and the number of the change that created the key.
    queue: BTreeMap<u64, (Version, u64)>,
    /// How many cursors are at each position.
    cursors: BTreeMap<u64, usize>,
    /// The number of the latest change.
    latest: u64,
    /// Whether the node last reported its map as fresh or as stale. `None` before the first report.
    freshness: Option<Result<(), Stale>>,
}

pub(super) struct Cursor {
    position: u64,
    /// The last key that the snapshot has covered so far. `None` once the reader has read the whole
    /// snapshot.
    snapshot: Option<String>,
    /// The freshness that was last reported to this reader.
    reported: Option<Result<(), Stale>>,
}

/// The latest state of a key. Versions are compared by their keys.
#[derive(Clone)]
enum Version {
    Put(Item),
    Deleted(Arc<str>),
}

/// Two change numbers of a key: when it was created, and where it stands in the queue.
#[derive(Clone, Copy)]
struct Numbers {
    created: u64,
    changed: u64,
}

impl Journal {
    pub(super) fn apply(&mut self, change: Change) {
        let version = match change {
            Change::Put(item) => Version::Put(item),
            Change::Delete(key) => Version::Deleted(key.into()),
            Change::Stale(cause) => return self.freshness = Some(Err(cause)),
            Change::Fresh => return self.freshness = Some(Ok(())),
            _ => return,
        };
        self.latest += 1;
        let mut numbers = Numbers { created: self.latest, changed: self.latest };
        if let Some(before) = self.keys.remove(version.key()) {
            self.queue.remove(&before.changed);
            // If no reader has read the key's previous change, the new change takes over its place
            // in the queue. Otherwise a key that changes often would keep moving to the back, and
            // never be read.
            let is_read = self.has_cursor(before.changed..);
            numbers = if is_read { Numbers { created: before.created, ..numbers } } else { before };
        }
        if version.is_deleted() && !self.has_cursor(numbers.created..numbers.changed) {
            return;
        }
        if self.has_cursor(..numbers.changed) {
            self.queue.insert(numbers.changed, (version.clone(), numbers.created));
        }
        self.keys.insert(version, numbers);
    }

    /// A cursor that begins with a snapshot. It must be [closed](Self::close).
    pub(super) fn open(&mut self) -> Cursor {
        self.hold(self.latest);
        Cursor { position: self.latest, snapshot: Some(String::new()), reported: None }
    }

    pub(super) fn close(&mut self, cursor: &Cursor) {
        self.release(cursor.position);
    }

    pub(super) fn has_more(&self, cursor: &Cursor) -> bool {
        self.is_behind(cursor) || cursor.reported != self.freshness
    }

    fn is_behind(&self, cursor: &Cursor) -> bool {
        cursor.snapshot.is_some() || self.queue.range(cursor.position + 1..).next().is_some()
    }

    /// Reads about `size` bytes of changes, and advances the cursor by at least one key, if any is
    /// left.
    ///
    /// The map becomes *stale* when the node loses contact with its cluster. Such an outage can
    /// delete keys, which return afterwards. [`Change::Stale`] is therefore returned first and
    /// alone, as a warning ahead of those deletions. [`Change::Fresh`] is returned last, once the
    /// reader has caught up and has seen the keys return.
    pub(super) fn read(&mut self, cursor: &mut Cursor, size: usize) -> Vec<Change> {
        if let Some(Err(cause)) = self.freshness
            && cursor.reported != self.freshness
        {
            cursor.reported = self.freshness;
            return vec![Change::Stale(cause)];
        }
        let mut changes = match cursor.snapshot.take() {
            Some(after) => self.read_snapshot(cursor, &after, size),
            None => self.read_queue(cursor, size),
        };
        if cursor.reported != self.freshness && !self.is_behind(cursor) {
            cursor.reported = self.freshness;
            changes.push(Change::Fresh);
        }
        changes
    }

    /// Reads the snapshot from the key `after` on. Keys created after the cursor was opened are
    /// skipped, because they follow in the queue.
    fn read_snapshot(&self, cursor: &mut Cursor, after: &str, size: usize) -> Vec<Change> {
        let mut changes = Vec::new();
        let mut passed = 0;
        for (version, numbers) in self.keys.range::<str, _>((Excluded(after), Unbounded)) {
            if !version.is_deleted() && numbers.created <= cursor.position {
                changes.push(version.change());
            }
            passed += version.size();
            if passed >= size {
                cursor.snapshot = Some(version.key().into());
                return changes;
            }
        }
        changes.push(Change::EndOfSnapshot);
        changes
    }

    fn read_queue(&mut self, cursor: &mut Cursor, size: usize) -> Vec<Change> {
        let mut changes = Vec::new();
        let mut passed = 0;
        let start = cursor.position;
        for (&number, (version, created)) in self.queue.range(start + 1..) {
            if !version.is_deleted() || *created <= start {
                changes.push(version.change());
            }
            cursor.position = number;
            passed += version.size();
            if passed >= size {
                break;
            }
        }
        self.hold(cursor.position);
        self.release(start);
        changes
    }

    fn has_cursor(&self, positions: impl RangeBounds<u64>) -> bool {
        self.cursors.range(positions).next().is_some()
    }

    fn hold(&mut self, position: u64) {
        *self.cursors.entry(position).or_default() += 1;
    }

    /// Removes a cursor from `position`, and drops the changes that are no longer needed. Only the
    /// changes between this cursor and the next higher one are examined. The higher cursor has yet
    /// to read all later ones.
    fn release(&mut self, position: u64) {
        if let Some(count @ 2..) = self.cursors.remove(&position) {
            self.cursors.insert(position, count - 1);
            return;
        }
        let previous = self.cursors.range(..position).next_back().map(|(&at, _)| at);
        let next = self.cursors.range(position..).next().map_or(u64::MAX, |(&at, _)| at);
        let unneeded = self.queue.extract_if(position + 1..=next, |_, (version, created)| {
            previous.is_none_or(|previous| version.is_deleted() && previous < *created)
        });
        for (_, (version, _)) in unneeded {
            if version.is_deleted() {
                self.keys.remove(version.key());
            }
        }
    }
}

impl Version {
    fn key(&self) -> &str {
        match self {
            Self::Put(item) => item.key(),
            Self::Deleted(key) => key,
        }
    }

    fn is_deleted(&self) -> bool {
        matches!(self, Self::Deleted(_))
    }

    fn size(&self) -> usize {
        let value = if let Self::Put(item) = self { item.value().len() } else { 0 };
        OVERHEAD + self.key().len() + value
    }

    fn change(&self) -> Change {
        match self {
            Self::Put(item) => Change::Put(item.clone()),
            Self::Deleted(key) => Change::Delete(key.to_string()),
        }
    }
}

impl Borrow<str> for Version {
    fn borrow(&self) -> &str {
        self.key()
    }
}

impl Ord for Version {
    fn cmp(&self, other: &Self) -> Ordering {
        self.key().cmp(other.key())
    }
}

impl PartialOrd for Version {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Version {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}

impl Eq for Version {}

#[cfg(test)]
mod tests;
