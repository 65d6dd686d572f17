//! Watches: a snapshot of a prefix, then its changes.
//!
//! A watch holds no values, only the keys that have changed since it last read them. So a slow one
//! skips to the latest state, and takes no more memory than the keys that exist or that it has seen.

use alloc::collections::BTreeMap;
use alloc::string::String;

use super::Item;
use crate::cluster::Endpoint;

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
}

impl<T> Change<T> {
    /// Converts the item of a put.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> Change<U> {
        match self {
            Self::Put(item) => Change::Put(convert(item)),
            Self::Delete(key) => Change::Delete(key),
            Self::EndOfSnapshot => Change::EndOfSnapshot,
        }
    }
}

#[derive(Default)]
pub(super) struct Watches {
    all: BTreeMap<WatchId, Watch>,
    next: u64,
}

struct Watch {
    prefix: String,
    /// During the snapshot, the last key that it has yielded.
    cursor: Option<String>,
    /// The changed keys, each with its turn, and whether the watch has last seen it with a value.
    changed: BTreeMap<String, (u64, bool)>,
    turns: BTreeMap<u64, String>,
}

impl Watches {
    pub(super) fn on_change(&mut self, key: &str, was_visible: bool, is_visible: bool) {
        let has_passed = |watch: &Watch| watch.cursor.as_deref().is_none_or(|cursor| key <= cursor);
        for watch in
            self.all.values_mut().filter(|it| key.starts_with(&it.prefix) && has_passed(it))
        {
            match watch.changed.get(key) {
                Some(&(turn, false)) if !is_visible => {
                    watch.changed.remove(key);
                    watch.turns.remove(&turn);
                }
                None if was_visible || is_visible => {
                    let turn = watch.turns.last_key_value().map_or(0, |(turn, _)| turn + 1);
                    watch.changed.insert(key.into(), (turn, was_visible));
                    watch.turns.insert(turn, key.into());
                }
                _ => {}
            }
        }
    }
}

impl Endpoint {
    /// Begins to watch the keys with this prefix; see [`poll_watch`](Self::poll_watch).
    pub fn map_watch(&mut self, prefix: &str) -> WatchId {
        let Watches { all, next } = &mut self.map.watches;
        let (changed, turns) = Default::default();
        *next += 1;
        all.insert(
            WatchId(*next),
            Watch { prefix: prefix.into(), cursor: Some("".into()), changed, turns },
        );
        WatchId(*next)
    }

    /// Ends a watch.
    pub fn map_unwatch(&mut self, id: WatchId) {
        self.map.watches.all.remove(&id);
    }

    /// Whether [`poll_watch`](Self::poll_watch) would yield a change.
    #[must_use]
    pub fn has_changes(&self, id: WatchId) -> bool {
        self.map.watches.all.get(&id).is_some_and(|it| it.cursor.is_some() || !it.turns.is_empty())
    }

    /// The next change of a watch: first its keys in order, then those that change, in the order of
    /// their changes. A key that has changed several times since is yielded once, with its latest value.
    pub fn poll_watch(&mut self, id: WatchId) -> Option<Change> {
        let watch = self.map.watches.all.get(&id)?;
        let next = watch.cursor.as_ref().map(|cursor| self.map.list(&watch.prefix, cursor).next());
        let watch = self.map.watches.all.get_mut(&id)?;
        if let Some(item) = next {
            watch.cursor = item.as_ref().map(|item| item.key().into());
            return Some(item.map_or(Change::EndOfSnapshot, Change::Put));
        }
        let (_, key) = watch.turns.pop_first()?;
        watch.changed.remove(&key);
        Some(self.map.get(&key).map_or(Change::Delete(key), Change::Put))
    }
}
