//! The member lists become equal after joins, crashes and partitions.

use rumormill_protocols::protocols::membership::{Notice, Profile, Request, Settings};

use super::group::Group;

#[test]
fn all_lists_are_equal_after_joins() {
    for (size, seed) in [(1, 1), (2, 2), (3, 3), (10, 4), (60, 5)] {
        let group = Group::joined(size, seed);
        assert!(group.now <= 10_000, "{size} need {} ms", group.now);
        assert!(group.failures().is_empty(), "{:?}", group.failures());
    }
}

#[test]
fn all_lists_are_equal_after_a_crash_of_thirty_percent() {
    for loss in [0, 5] {
        let mut group = Group::joined(50, 6);
        group.loss = loss;
        (0..15).for_each(|index| group.crash(3 * index));
        assert!(group.run_until(60_000, Group::is_equal), "with {loss} % loss");
        assert!(group.failures().iter().all(|peer| peer % 3 == 0 && *peer < 45));
    }
}

#[test]
fn a_split_group_becomes_one_again() {
    let mut group = Group::joined(30, 7);
    group.split = Some(15);
    group.run(60_000);
    for (me, process) in &group.members {
        assert_eq!(process.node.protocol.size(), 15, "the half of {me}");
    }
    group.split = None;
    assert!(group.run_until(10_000, Group::is_equal), "after {} ms", group.now);
}

/// Each half has declared the other one failed, and reports that when they meet.
#[test]
fn no_member_fails_when_a_split_ends() {
    for seed in 30..40 {
        let mut group = Group::joined(24, seed);
        group.split = Some(12);
        group.run(70_000);
        group.members.values_mut().for_each(|process| process.notices.clear());
        group.split = None;
        assert!(group.run_until(10_000, Group::is_equal), "after {} ms", group.now);
        group.run(20_000);
        for (me, process) in &group.members {
            let is_failure = |notice: &&Notice<u32>| matches!(notice, Notice::Failed { .. });
            let failures: Vec<_> = process.notices.iter().filter(is_failure).collect();
            assert!(failures.is_empty(), "seed {seed}, {me}: {failures:?}");
        }
    }
}

#[test]
fn groups_merge_through_a_seed_that_starts_late() {
    let mut group = Group::new(Settings::default(), 8);
    (1..7).for_each(|me| group.start(me, &[0, 1]));
    (7..13).for_each(|me| group.start(me, &[0, 7]));
    group.run(60_000);
    assert!(group.members.values().all(|process| process.node.protocol.size() == 6));
    assert!(group.members.values().all(|it| it.notices.contains(&Notice::SilentContact(0))));
    group.start(0, &[]);
    assert!(group.run_until(10_000, Group::is_equal));
}

#[test]
fn an_idle_node_sends_at_most_five_messages_in_a_second() {
    for size in [2, 10, 100] {
        let mut group = Group::joined(size, 9);
        group.run(10_000);
        let (before, records, allocated) = (group.sent, group.records, group.allocated);
        group.run(20_000);
        assert_eq!(
            (group.records, group.allocated),
            (records, allocated),
            "no news, no allocation"
        );
        let rate = (group.sent - before) as f64 / 20.0 / f64::from(size);
        assert!(rate <= 2.1, "{rate} in a group of {size}");
    }
}

#[test]
fn without_crashes_none_fails_even_if_messages_are_lost() {
    let mut group = Group::joined(20, 10);
    group.loss = 5;
    group.run(300_000);
    assert!(group.failures().is_empty(), "{:?}", group.failures());
}

#[test]
fn a_member_that_leaves_is_not_suspected() {
    let mut group = Group::joined(20, 11);
    group.ask(5, Request::Leave);
    group.run(100);
    group.crash(5);
    assert!(group.run_until(10_000, Group::is_equal));
    group.run(20_000);
    for process in group.members.values() {
        assert!(process.notices.contains(&Notice::Left(5)));
        let is_suspicion = |notice: &Notice<u32>| matches!(notice, Notice::Suspected { .. });
        assert!(!process.notices.iter().any(is_suspicion), "{:?}", process.notices);
    }
}

#[test]
fn tags_change_everywhere() {
    let mut group = Group::joined(20, 12);
    let profile = Profile::new("node-3", [("role", "database")]).expect("a profile");
    group.ask(3, Request::Describe(profile));
    let is_known = |group: &Group| {
        let mut members = group.members.values();
        members.all(|process| {
            process.node.protocol.with_tag("role", "database").map(|it| it.peer).eq([3])
        })
    };
    assert!(group.run_until(5_000, is_known));
}

/// One member in ten reads its messages late.
#[test]
fn slow_members_do_not_fail() {
    let mut group = Group::joined(50, 13);
    (group.starved, group.loss) = (5, 1);
    group.run(120_000);
    assert!(group.failures().is_empty(), "{:?}", group.failures());
}

/// The other members reach both ends of the broken route, so neither end is declared failed.
#[test]
fn a_route_that_works_in_one_direction_is_reported() {
    let mut group = Group::joined(10, 14);
    group.cut = Some((0, 1));
    group.run(120_000);
    assert!(group.failures().is_empty(), "{:?}", group.failures());
    for (me, process) in &group.members {
        let mut detours = process.notices.iter().filter_map(|notice| match notice {
            Notice::OnlyThroughOthers(peer) => Some(*peer),
            _ => None,
        });
        let expected = [1, 0].get(*me as usize).copied();
        assert_eq!((detours.next(), detours.next()), (expected, None), "{me}");
    }
}

/// Messages to the paused member are queued. It declares no other member failed. Detecting a
/// failure takes 7 to 10 periods here.
#[test]
fn a_paused_member_fails_only_after_a_long_pause_and_returns() {
    for pause in [2000, 5500, 8000, 16_000] {
        for seed in 15..20 {
            let mut group = Group::joined(20, seed);
            group.paused = Some((5, group.now + pause));
            group.run(pause);
            let failures = group.failures();
            assert!(pause > 6000 || failures.is_empty(), "{pause} ms: {failures:?}");
            assert!(pause < 16_000 || !failures.is_empty(), "{pause} ms");
            assert!(group.run_until(5000, Group::is_equal), "{pause} ms");
            assert!(group.failures().iter().all(|peer| *peer == 5), "{pause} ms");
        }
    }
}

/// Members that read their messages late learn of a failure from the others.
#[test]
fn slow_members_notice_a_failure_in_time() {
    for seed in 20..25 {
        let mut group = Group::joined(50, seed);
        (group.starved, group.loss) = (5, 1);
        group.run(30_000);
        group.crash(20);
        let is_removed =
            |group: &Group| group.members.values().all(|it| !it.node.neighborhood.contains(&20));
        assert!(group.run_until(20_000, is_removed));
        assert!(group.failures().iter().all(|peer| *peer == 20));
    }
}
