//! Groups in which every message arrives, or its number is reported. The seeds are fixed.

use rumormill_protocols::protocols::streams::Settings;

use super::group::{Faults, Group};
use super::settings;

const RELIABLE: Faults = Faults { loss: 0, duplicates: 0, late: 0 };
const LOSSY: Faults = Faults { loss: 5, duplicates: 0, late: 0 };
const UNRULY: Faults = Faults { loss: 5, duplicates: 5, late: 5 };

/// Runs until every node has `count` messages, and asserts that none reported a loss.
fn all_receive(group: &mut Group, count: u64, milliseconds: u64) {
    let all = group.run(milliseconds, |group| group.all_have(count));
    let delivered: Vec<_> = group.members.iter().map(|member| member.delivered).collect();
    assert!(all, "after {} ms: {delivered:?} of {count}", group.now);
    assert!(group.missed_nothing());
}

#[test]
fn every_process_receives_a_burst() {
    for (size, count) in [(5, 1000), (5, 10_000), (30, 1000), (30, 10_000)] {
        for faults in [RELIABLE, LOSSY, UNRULY] {
            let mut group = Group::new(size, settings(), faults, 1);
            group.broadcast(0, count, 10);
            all_receive(&mut group, count, 5000);
        }
    }
}

/// The burst takes 112 segments, and each of the 29 receivers gets each segment about once.
#[test]
fn a_burst_takes_one_message_for_many_lines_and_each_process() {
    let mut group = Group::new(30, settings(), RELIABLE, 1);
    group.broadcast(0, 10_000, 10);
    all_receive(&mut group, 10_000, 1000);
    assert!(group.sent < 29 * 112 * 5 / 4, "{} messages", group.sent);
}

#[test]
fn all_processes_send_at_once() {
    for (size, count) in [(5, 10_000), (30, 300)] {
        let mut group = Group::new(size, settings(), LOSSY, 2);
        (0..size as usize).for_each(|index| group.broadcast(index, count, 10));
        all_receive(&mut group, u64::from(size) * count, 10_000);
    }
}

#[test]
fn a_message_of_a_mebibyte_reaches_thirty_processes() {
    let mut group = Group::new(30, settings(), LOSSY, 3);
    group.broadcast(0, 1, 1 << 20);
    all_receive(&mut group, 1, 10_000);
}

#[test]
fn a_process_that_was_paused_catches_up() {
    let mut group = Group::new(5, settings(), LOSSY, 4);
    group.broadcast(0, 100, 10);
    all_receive(&mut group, 100, 1000);
    group.pause(3, 30_000);
    for _ in 0..30 {
        group.broadcast(0, 1000, 10);
        group.run(1000, |_| false);
    }
    all_receive(&mut group, 30_100, 5000);
}

/// The store holds a sixth of what is sent during the pause. The other nodes wait for eight periods
/// and then go on. They miss nothing, even if the paused node was their parent.
#[test]
fn a_process_that_was_paused_for_too_long_gets_the_missing_numbers() {
    for seed in 0..8 {
        let settings = Settings { store: 100, max_payload: 10_000, ..settings() };
        let mut group = Group::new(5, settings, LOSSY, seed);
        group.broadcast(0, 100, 10);
        all_receive(&mut group, 100, 1000);
        group.pause(3, 30_000);
        group.broadcast(0, 50_000, 10);
        let count = 50_100;
        let others_have = |group: &Group| {
            group.members.iter().filter(|member| member.delivered == count).count() == 4
        };
        assert!(!group.run(1500, others_have), "they wait");
        assert!(group.run(2000, others_have), "they have gone on");
        group.run(27_000, |_| false);
        assert!(group.run(5000, |group| group.all_have(count)));
        let late = &group.members[3];
        let missed: u64 = late.missed.iter().map(|(_, first, last)| last + 1 - first).sum();
        assert!(missed > 0 && late.delivered + missed == count, "{:?}", late.missed);
    }
}

#[test]
fn messages_wait_until_a_peer_takes_them() {
    let settings = Settings { store: 100, max_payload: 10_000, ..settings() };
    let mut group = Group::new(2, settings, RELIABLE, 6);
    group.pause(1, 60_000);
    group.broadcast(0, 10_000, 10);
    group.run(60_000, |_| false);
    assert!(!group.members[0].waiting.is_empty());
    all_receive(&mut group, 10_000, 5000);
}

/// There are more streams than fit into a message.
#[test]
fn a_newcomer_receives_what_is_sent_from_now_on() {
    let mut group = Group::with_latecomers(30, 1, settings(), LOSSY, 7);
    (0..30).for_each(|index| group.broadcast(index, 5, 10));
    all_receive(&mut group, 150, 5000);
    group.run(10_000, |_| false);
    group.join();
    group.run(5000, |_| false);
    assert_eq!(group.members[30].delivered, 0);
    (0..30).for_each(|index| group.broadcast(index, 5, 10));
    assert!(group.run(5000, |group| group.all_have(300)));
    assert!(group.members[30].delivered == 150 && group.missed_nothing());
}

/// A node accepts a long message only if all of it fits into the store. These stores hold all
/// messages.
#[test]
#[ignore = "slow; `.ci/run slow` runs it"]
fn long_messages_from_all_processes_arrive() {
    for (size, store) in [(10, 16_384), (30, 32_768)] {
        let mut group = Group::new(size, Settings { store, ..settings() }, LOSSY, 8);
        (0..size as usize).for_each(|index| group.broadcast(index, 1, 1 << 20));
        all_receive(&mut group, size.into(), 10_000);
    }
}

/// The stores are full, so each new message evicts an older one.
#[test]
fn a_process_begins_or_goes_on_while_messages_flow() {
    for (seed, faults) in [(9, RELIABLE), (10, LOSSY), (11, UNRULY)] {
        let settings = Settings { store: 100, max_payload: 1000, young: 0, ..settings() };
        let mut group = Group::with_latecomers(5, 1, settings, faults, seed);
        let flow = |group: &mut Group, milliseconds| {
            for _ in 0..milliseconds / 20 {
                (0..5).for_each(|index| group.broadcast(index, 1, 1000));
                group.run(20, |_| false);
            }
        };
        // The others may be ahead by what was sent within three periods.
        let is_up_to_date = |group: &Group, index: usize| {
            (0..5).all(|origin| {
                let sent = group.members[origin as usize].next[&origin];
                group.members[index].next.get(&origin).is_some_and(|next| next + 30 >= sent)
            })
        };
        flow(&mut group, 2000);
        group.join();
        flow(&mut group, 1000);
        assert!(is_up_to_date(&group, 5), "it began within five periods");
        group.pause(3, 10_000);
        flow(&mut group, 14_000);
        assert!(is_up_to_date(&group, 3), "it has gone on: {:?}", group.members[3].next);
        assert!(!group.members[3].missed.is_empty());
    }
}
