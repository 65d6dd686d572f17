//! Tests the journal, the change log that the watchers of a key prefix share, against a plain map
//! as its model.
use std::collections::BTreeSet;
use std::sync::LazyLock;

use proptest::collection::vec;
use proptest::prelude::*;
use rumormill_tokio::cluster::{Cluster, MemoryNetwork};

use super::*;

const KEYS: usize = 5;
const STEPS: usize = 80;

/// For each key, versions with growing values.
static ITEMS: LazyLock<Vec<Vec<Item>>> = LazyLock::new(items);

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn items() -> Vec<Vec<Item>> {
    let node = Cluster::builder().network(&MemoryNetwork::new(1)).join().await.expect("a node");
    let (map, mut items) = (node.map(), vec![Vec::new(); KEYS]);
    for (key, versions) in items.iter_mut().enumerate() {
        for value in 0..STEPS as u8 {
            map.put(key.to_string(), vec![value]).await.expect("a write");
            versions.extend(map.item(&key.to_string()));
        }
    }
    items
}

fn put(key: usize, version: usize) -> Change {
    Change::Put(ITEMS[key][version].clone())
}

fn delete(key: usize) -> Change {
    Change::Delete(key.to_string())
}

#[derive(Clone, Debug)]
enum Step {
    Put(usize),
    Delete(usize),
    /// Opens the reader if it is closed.
    Read(usize, usize),
    Close(usize),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0..KEYS).prop_map(Step::Put),
        3 => (0..KEYS).prop_map(Step::Delete),
        6 => (0..3_usize, 0..200_usize).prop_map(|(reader, size)| Step::Read(reader, size)),
        1 => (0..3_usize).prop_map(Step::Close),
    ]
}

type State = BTreeMap<String, Item>;

struct Reader {
    cursor: Cursor,
    view: State,
    /// The keys that have existed ever since the reader was opened.
    lasting: BTreeSet<String>,
}

impl Reader {
    fn read(&mut self, journal: &mut Journal, size: usize, map: &State) {
        for change in journal.read(&mut self.cursor, size) {
            match change {
                Change::Put(item) => {
                    assert_eq!(map.get(item.key()), Some(&item));
                    self.view.insert(item.key().into(), item);
                }
                Change::Delete(key) => {
                    assert!(!map.contains_key(&key));
                    self.view.remove(&key);
                }
                _ => assert!(self.lasting.iter().all(|key| self.view.contains_key(key))),
            }
        }
    }
}

proptest! {
    #[test]
    fn every_reader_reaches_the_state_of_the_map(steps in vec(step(), 0..STEPS)) {
        let (mut journal, mut map) = (Journal::default(), State::new());
        let mut readers = BTreeMap::<usize, Reader>::new();
        for (time, step) in steps.into_iter().enumerate() {
            match step {
                Step::Put(key) => {
                    map.insert(key.to_string(), ITEMS[key][time].clone());
                    journal.apply(put(key, time));
                }
                Step::Delete(key) => if map.remove(&key.to_string()).is_some() {
                    readers.values_mut().for_each(|it| it.lasting.retain(|key| map.contains_key(key)));
                    journal.apply(delete(key));
                },
                Step::Read(reader, size) => {
                    let lasting = map.keys().cloned().collect();
                    let open = || Reader { cursor: journal.open(), view: State::new(), lasting };
                    readers.entry(reader).or_insert_with(open).read(&mut journal, size, &map);
                }
                Step::Close(reader) => if let Some(reader) = readers.remove(&reader) {
                    journal.close(&reader.cursor);
                },
            }
            for (_, numbers) in journal.keys.iter().filter(|(version, _)| version.is_deleted()) {
                prop_assert!(journal.has_cursor(numbers.created..numbers.changed));
            }
        }
        for reader in readers.values_mut() {
            while journal.has_more(&reader.cursor) {
                reader.read(&mut journal, 0, &map);
            }
            prop_assert_eq!(&reader.view, &map);
        }
        prop_assert_eq!((journal.queue.len(), journal.keys.len()), (0, map.len()));
    }
}

#[test]
fn keys_that_come_and_go_cost_a_stalled_reader_nothing() {
    let mut journal = Journal::default();
    journal.apply(put(0, 0));
    let [mut stalled, mut fast] = [journal.open(), journal.open()];
    for cursor in [&mut stalled, &mut fast] {
        assert_eq!(journal.read(cursor, usize::MAX), [put(0, 0), Change::EndOfSnapshot]);
    }
    for change in (1..KEYS).flat_map(|key| [put(key, 0), delete(key)]).chain([delete(0)]) {
        journal.apply(change.clone());
        assert_eq!(journal.read(&mut fast, usize::MAX), [change]);
    }
    assert_eq!(journal.keys.len(), 1);
    assert_eq!(journal.read(&mut stalled, usize::MAX), [delete(0)]);
}

#[test]
fn an_unread_key_keeps_its_position() {
    let mut journal = Journal::default();
    let mut cursor = journal.open();
    assert_eq!(journal.read(&mut cursor, usize::MAX), [Change::EndOfSnapshot]);
    for change in [put(2, 0), put(1, 0), put(3, 0), put(2, 1), delete(3)] {
        journal.apply(change);
    }
    assert_eq!(journal.read(&mut cursor, usize::MAX), [put(2, 1), put(1, 0)]);
}

#[test]
fn a_slow_reader_gets_stale_before_the_deletes_and_fresh_after_the_puts() {
    let mut journal = Journal::default();
    let apply = |journal: &mut Journal, changes: [Change; 3]| {
        changes.into_iter().for_each(|it| journal.apply(it))
    };
    apply(&mut journal, [put(0, 0), put(1, 0), Change::Fresh]);
    let mut cursor = journal.open();
    assert!(
        journal.read(&mut cursor, usize::MAX).ends_with(&[Change::EndOfSnapshot, Change::Fresh])
    );
    for changes in [
        [Change::Stale(Stale::Unanswered), delete(0), delete(1)],
        [put(0, 1), put(1, 1), Change::Fresh],
    ] {
        apply(&mut journal, changes.clone());
        let mut read = Vec::new();
        while journal.has_more(&cursor) {
            read.extend(journal.read(&mut cursor, 0));
        }
        assert_eq!(read, changes);
    }
}
