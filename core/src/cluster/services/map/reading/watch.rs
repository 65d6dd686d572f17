//! Watches of the replicated map. A watch first yields the existing keys with a given prefix (the
//! *snapshot*), and then each change to keys with that prefix. A watch can also follow a single key.
//!
//! A watch stores no values, only the keys that have changed since they were last read. A slow
//! reader therefore skips intermediate values. A watch tracks at most the keys that exist now, plus
//! the deleted keys that it has yielded earlier.

mod index;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;

use self::index::Index;
use super::{Item, Reader};
use crate::cluster::Stale;

/// Identifies a watch of the map.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct WatchId(u64);

/// What a watch yields. Applied in order, the changes give the state of the local replica.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Change<T = Item> {
    /// A key has this value now.
    Put(T),
    /// A key that the watch has yielded is deleted or hidden.
    Delete(String),
    /// All keys that existed when the watch began have been yielded. This comes once.
    EndOfSnapshot,
    /// The local replica may be stale. Ephemeral entries are hidden while their owners are
    /// unreachable. So the deletes that follow may only mean that this node is cut off. Yielded
    /// only by watches that report freshness.
    Stale(Stale),
    /// The replica is fresh, and the watch has yielded all its changes. This follows
    /// the snapshot and each stale period. Yielded only by watches that report freshness.
    Fresh,
}

impl<T> Change<T> {
    /// Converts the item of a put.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> Change<U> {
        match self {
            Self::Put(item) => Change::Put(convert(item)),
            Self::Delete(key) => Change::Delete(key),
            Self::EndOfSnapshot => Change::EndOfSnapshot,
            Self::Stale(cause) => Change::Stale(cause),
            Self::Fresh => Change::Fresh,
        }
    }
}

#[derive(Default)]
pub(crate) struct Watches {
    all: BTreeMap<WatchId, Watch>,
    index: Index,
    next: u64,
    /// Watches that may have new changes since they were last reported as readable.
    pub(crate) readable: BTreeSet<WatchId>,
    /// Why the map is stale. Kept current only while a watch reports freshness.
    stale: Option<Stale>,
}

/// The keys that a watch follows.
pub(crate) enum Keys {
    Prefix(String),
    Exactly(String),
}

impl Keys {
    /// The first of these keys that exists, and is greater than `after`.
    fn first(&self, reader: Reader<'_>, after: &str) -> Option<Item> {
        match self {
            Self::Prefix(prefix) => reader.list(prefix, after).next(),
            Self::Exactly(only) => reader.get(only).filter(|item| item.key() > after),
        }
    }
}

struct Watch {
    keys: Keys,
    /// During the snapshot, the last key that the watch has yielded.
    cursor: Option<String>,
    /// The changed keys, each with its position in `turns`, and whether the watch last saw it with
    /// a value.
    changed: BTreeMap<String, (u64, bool)>,
    /// The changed keys in the order in which they are yielded.
    turns: BTreeMap<u64, String>,
    /// `None` unless the watch reports freshness.
    marks: Option<Marks>,
}

/// What a watch has to report about the freshness of the map.
struct Marks {
    /// The freshness that the watch last reported. `None` before the first report.
    reported: Option<Result<(), Stale>>,
    /// The number of changes still to yield before [`Change::Fresh`]. Only changes that were queued
    /// when the map became fresh count, so a busy map cannot delay `Fresh` for ever.
    backlog: usize,
}

impl Watch {
    /// The freshness report that must be yielded before any other change: `Ok` for fresh, `Err` for
    /// stale. `None` if no report is due.
    fn due_mark(&self, stale: Option<Stale>) -> Option<Result<(), Stale>> {
        let marks = self.marks.as_ref()?;
        let verdict = stale.map_or(Ok(()), Err);
        let has_caught_up = self.cursor.is_none() && (marks.backlog == 0 || self.turns.is_empty());
        (marks.reported != Some(verdict) && (verdict.is_err() || has_caught_up)).then_some(verdict)
    }
}

impl Watches {
    pub(crate) fn on_change(&mut self, key: &str, was_visible: bool, is_visible: bool) {
        let has_passed = |watch: &Watch| watch.cursor.as_deref().is_none_or(|cursor| key <= cursor);
        for id in self.index.matching(key) {
            let Some(watch) = self.all.get_mut(&id).filter(|it| has_passed(it)) else { continue };
            match watch.changed.get(key) {
                // The key came and went before the watch saw it, so there is nothing to report.
                Some(&(turn, false)) if !is_visible => {
                    watch.changed.remove(key);
                    watch.turns.remove(&turn);
                }
                None if was_visible || is_visible => {
                    let turn = watch.turns.last_key_value().map_or(0, |(turn, _)| turn + 1);
                    watch.changed.insert(key.into(), (turn, was_visible));
                    watch.turns.insert(turn, key.into());
                    self.readable.insert(id);
                }
                _ => {}
            }
        }
    }

    pub(crate) fn add(&mut self, keys: Keys) -> WatchId {
        let (changed, turns) = Default::default();
        self.next += 1;
        let id = WatchId(self.next);
        self.readable.insert(id);
        self.index.insert(&keys, id);
        self.all.insert(id, Watch { keys, cursor: Some("".into()), changed, turns, marks: None });
        id
    }

    pub(crate) fn report_freshness(&mut self, id: WatchId, freshness: Result<(), Stale>) {
        self.set_freshness(freshness);
        if let Some(watch) = self.all.get_mut(&id) {
            watch.marks.get_or_insert(Marks { reported: None, backlog: watch.turns.len() });
            self.readable.insert(id);
        }
    }

    pub(crate) fn reports_freshness(&self) -> bool {
        self.all.values().any(|watch| watch.marks.is_some())
    }

    pub(crate) fn is_stale(&self) -> bool {
        self.stale.is_some()
    }

    pub(crate) fn set_freshness(&mut self, freshness: Result<(), Stale>) {
        if self.stale == freshness.err() {
            return;
        }
        self.stale = freshness.err();
        for (id, watch) in &mut self.all {
            if let Some(marks) = &mut watch.marks {
                marks.backlog = watch.turns.len();
                self.readable.insert(*id);
            }
        }
    }

    pub(crate) fn remove(&mut self, id: WatchId) {
        if let Some(watch) = self.all.remove(&id) {
            self.index.remove(&watch.keys, id);
        }
        self.readable.remove(&id);
    }

    pub(crate) fn poll(&mut self, id: WatchId, reader: Reader<'_>) -> Option<Change> {
        let watch = self.all.get_mut(&id)?;
        if let (Some(verdict), Some(marks)) = (watch.due_mark(self.stale), &mut watch.marks) {
            marks.reported = Some(verdict);
            return Some(verdict.map_or_else(Change::Stale, |()| Change::Fresh));
        }
        if let Some(cursor) = &watch.cursor {
            let item = watch.keys.first(reader, cursor);
            watch.cursor = item.as_ref().map(|item| item.key().into());
            return Some(item.map_or(Change::EndOfSnapshot, Change::Put));
        }
        let (_, key) = watch.turns.pop_first()?;
        watch.changed.remove(&key);
        if let Some(marks) = &mut watch.marks {
            marks.backlog = marks.backlog.saturating_sub(1);
        }
        Some(reader.get(&key).map_or(Change::Delete(key), Change::Put))
    }
}
