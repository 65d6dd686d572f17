//! The records that a durable `Endpoint` commits, and loads again.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;

use proptest::prelude::*;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::map::{FORMAT, LoadError, Snapshot, Write};
use rumormill_core::cluster::{Endpoint, StartError};

use crate::common::peer_at;

type Records = BTreeMap<Vec<u8>, Vec<u8>>;

#[derive(Clone, Debug)]
enum Step {
    /// Puts or deletes a key.
    Write(String, Option<u8>),
    Commit,
    /// A commit fails, before or after it has reached the disk, and is tried again.
    Fail {
        is_written: bool,
    },
    /// The node commits, and restarts.
    Restart,
    /// Tombstones are purged.
    Wait,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        6 => ("[a-d]", any::<Option<u8>>()).prop_map(|(key, value)| Step::Write(key, value)),
        1 => Just(Step::Commit),
        1 => any::<bool>().prop_map(|is_written| Step::Fail { is_written }),
        1 => Just(Step::Restart),
        1 => Just(Step::Wait),
    ];
    prop::collection::vec(step, 0..30)
}

struct Durable {
    node: Endpoint,
    now: Duration,
    records: Records,
    /// What the map must contain.
    values: BTreeMap<String, u8>,
}

fn start(snapshot: Snapshot, run: u8, now: Duration) -> Result<Endpoint, StartError> {
    Endpoint::builder().storage(snapshot).start(peer_at(1, run.into()), &[run; 32], now)
}

impl Durable {
    /// A node that has written at least once, and has restarted after these steps.
    fn after(steps: Vec<Step>) -> Self {
        let (records, now) = (Records::new(), Duration::ZERO);
        let node = start(Snapshot::default(), 1, now).expect("valid settings");
        let mut it = Self { node, now, records, values: BTreeMap::new() };
        let last = [Step::Write("e".into(), Some(0)), Step::Restart];
        steps.into_iter().chain(last).for_each(|step| it.take(step));
        it
    }

    fn take(&mut self, step: Step) {
        match step {
            Step::Write(key, Some(value)) => {
                self.node.map_write(self.now, &Write::put(&key, vec![value])).expect("capacity");
                self.values.insert(key, value);
            }
            Step::Write(key, None) => {
                self.node.map_write(self.now, &Write::delete(&key)).expect("capacity");
                self.values.remove(&key);
            }
            Step::Commit => self.commit(true, Ok(())),
            Step::Fail { is_written } => {
                self.commit(is_written, Err(&"the disk is full"));
                self.take(Step::Wait);
                self.take(Step::Commit);
            }
            Step::Restart => {
                self.take(Step::Commit);
                let snapshot = Snapshot::load(&self.records).expect("whole commits");
                let run = self.node.id().epoch().0 as u8 + 1;
                self.node = start(snapshot, run, self.now).expect("the same cluster");
            }
            Step::Wait => {
                self.now += self.node.config().limits.retention;
                self.node.handle_timeout(self.now);
            }
        }
    }

    fn commit(&mut self, is_written: bool, result: Result<(), &dyn Display>) {
        let Some(commit) = self.node.poll_commit() else { return };
        if is_written {
            self.records.retain(|_, _| !commit.replaces_all());
            for (key, value) in commit.records() {
                match value {
                    Some(value) => self.records.insert(key.into(), value.into()),
                    None => self.records.remove(key),
                };
            }
            Snapshot::load(&self.records).expect("a whole commit");
        }
        self.node.commit_finished(self.now, result);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn commits_load_again(steps in steps()) {
        let Durable { node, values, .. } = Durable::after(steps);
        let loaded = node.map_list("", "").map(|item| (item.key().to_owned(), item.value()[0]));
        prop_assert_eq!(BTreeMap::from_iter(loaded), values);
    }

    /// The checksum does not cover the members, which are only hints. Another label is refused at the start.
    #[test]
    fn a_missing_or_altered_record_is_refused(steps in steps(), bit in 0..8_u8) {
        let records = Durable::after(steps).records;
        for (key, value) in records.iter().filter(|(key, _)| key[0] != b'm') {
            let mut others = records.clone();
            others.remove(key);
            prop_assert_eq!(Snapshot::load(&others).err(), Some(LoadError::Checksum));
            for at in 0..key.len() + value.len() {
                let (mut key, mut value) = (key.clone(), value.clone());
                *key.iter_mut().chain(&mut value).nth(at).expect("it is counted") ^= 1_u8 << bit;
                let loaded = Snapshot::load(others.iter().chain([(&key, &value)]));
                let started = loaded.ok().and_then(|snapshot| start(snapshot, 1, Duration::ZERO).ok());
                prop_assert!(started.is_none(), "{:?} = {:?}", key, value);
            }
        }
    }
}

#[test]
fn a_store_is_partial_until_its_first_synchronisation() {
    let is_partial = |it: &Records| Snapshot::load(it).expect("whole commits").is_partial();
    let mut durable = Durable::after(Vec::new());
    assert!(is_partial(&durable.records));

    let mut unmarked = durable.records.clone();
    unmarked.get_mut(&b"h"[..]).expect("a header").pop();
    assert!(!is_partial(&unmarked));

    for _ in 0..60 {
        durable.now += Duration::from_secs(1);
        durable.node.handle_timeout(durable.now);
        durable.take(Step::Commit);
        assert_eq!(is_partial(&durable.records), !durable.node.is_map_synchronized());
    }
    for step in [Step::Restart, Step::Write("a".into(), Some(1)), Step::Commit] {
        durable.take(step);
    }
    assert!(!durable.node.is_map_synchronized() && !is_partial(&durable.records));
}

#[test]
fn a_later_format_is_named_whatever_its_records_are() {
    let records = [(&b"?"[..], &[][..]), (b"h", &[FORMAT as u8 + 1])];
    assert_eq!(Snapshot::load(records).err(), Some(LoadError::Format(FORMAT + 1)));
}
