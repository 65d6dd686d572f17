//! Groups in which the applications of some nodes accept no messages.

use rumormill_protocols::protocols::streams::Settings;

use super::group::{Faults, Group};
use super::settings;

/// A store for 100 messages. New nodes ask for all that are stored.
fn tight() -> Settings {
    Settings { store: 100, max_payload: 1000, young: 0, ..settings() }
}

/// The stall timeouts of the unread nodes end in different periods. If each node subscribed again,
/// one of them would always block the store.
#[test]
fn unread_processes_do_not_take_turns_in_blocking_the_origin() {
    for seed in 0..8 {
        let mut group = Group::with_latecomers(2, 6, tight(), Faults::default(), seed);
        group.broadcast(0, 90, 1000);
        for index in 2..8 {
            group.join();
            group.accept(index, false);
            group.run(500, |_| false);
        }
        group.broadcast(0, 910, 1000);
        assert!(group.run(5000, |group| group.members[1].delivered == 1000), "seed {seed}");
        (2..8).for_each(|index| group.accept(index, true));
        assert!(group.run(10_000, |group| group.all_have(1000)), "seed {seed}");
    }
}

/// The parent's store is full while it waits. So the grandparent must wait longer, and must remain
/// in the tree above it.
#[test]
fn the_source_of_an_unread_process_misses_nothing() {
    let settings = Settings { margin: -64, ..tight() };
    for seed in 0..20 {
        let mut group = Group::new(8, settings.clone(), Faults::default(), seed);
        group.broadcast(0, 10, 1000);
        group.run(3000, |_| false);
        let stream = |index: usize| &group.members[index].node.protocol.streams()[1];
        let is_far_leaf = |&index: &usize| {
            stream(index).supply.source != Some(0) && stream(index).subscribers.is_empty()
        };
        let unread = (1..8).find(is_far_leaf).expect("the origin has a fanout of about 1");
        let relay = stream(unread).supply.source.expect("it has the stream") as usize;
        group.accept(unread, false);
        group.broadcast(0, 2000, 1000);
        let has_all = |group: &Group| group.members[relay].delivered == 2010;
        assert!(!group.run(1500, has_all), "it waits");
        assert!(group.run(5000, has_all), "seed {seed}: {:?}", group.members[relay].missed);
    }
}
