//! Groups that outlive many origins.

use rumormill_protocols::protocols::streams::Settings;

use super::group::{Faults, Group};
use super::settings;

/// Settings with which a stream is announced for 10 s, and may be forgotten after 20 s.
fn forgetful() -> Settings {
    Settings { forget_after: Some(100), young: 0, ..settings() }
}

/// Every four seconds, a node starts, sends a message, and learns the streams of the earlier nodes.
/// The harness asserts that no stream is rejected, and that no message arrives twice.
#[test]
fn new_processes_do_not_keep_old_streams_alive() {
    // A young node may learn of a stream after 10 s, get no segment, and keep the stream for 20 s
    // more.
    for (young, streams) in [(0, 8), (50, 10)] {
        let settings = Settings { streams, young, ..forgetful() };
        let mut group = Group::with_latecomers(1, 20, settings, Faults::default(), 1);
        for index in 1..=20 {
            group.join();
            group.broadcast(index, 1, 10);
            group.run(4000, |_| false);
        }
        assert_eq!(group.members[0].delivered, 20);
    }
}

#[test]
fn the_messages_of_a_lone_process_wait_for_any_time() {
    let mut group = Group::with_latecomers(1, 1, forgetful(), Faults::default(), 1);
    group.broadcast(0, 3, 1000);
    group.run(60_000, |_| false);
    group.join();
    assert!(group.run(1000, |group| group.members[1].delivered == 3));
}

/// With equal shares of the store, only 20 of the 80 messages would be kept for the new node.
#[test]
fn old_streams_leave_the_store_to_current_ones() {
    let settings = Settings { store: 100, max_payload: 1000, ..forgetful() };
    let mut group = Group::with_latecomers(5, 1, settings, Faults::default(), 1);
    (0..5).for_each(|index| group.broadcast(index, 20, 1000));
    group.run(15_000, |_| false);
    group.broadcast(0, 60, 1000);
    assert!(group.run(1000, |group| group.all_have(160)));
    group.join();
    group.run(5000, |_| false);
    assert_eq!((group.members[5].delivered, &group.members[5].missed[..]), (80, &[][..]));
}
