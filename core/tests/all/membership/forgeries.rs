//! Groups in which a member sends false records.

use std::ops::Range;

use rumormill_protocols::protocols::membership::{Kind, Message, Record, Settings, State};

use super::group::Group;

const SIZE: u32 = 6;

const ACCUSATIONS: [State; 3] = [State::Suspected { confirmations: 3 }, State::Failed, State::Left];

/// Member 0 reports to the `hearers` that members 1 and 2 have this state.
fn accuse(group: &mut Group, hearers: Range<u32>, incarnation: u32, state: State) {
    let records = [1, 2].map(|victim| Record::new(victim, incarnation, state)).into();
    let message = Message { kind: Kind::News, digest: 0, records };
    hearers.for_each(|to| group.send(0, to, &message));
    group.run(100);
}

fn incarnation(group: &Group, of: u32) -> u32 {
    group.members[&of].node.protocol.member(&of).expect("itself").incarnation
}

/// How many messages a node sends in a second.
fn traffic(group: &mut Group) -> u64 {
    let before = group.sent;
    group.run(10_000);
    (group.sent - before) / 10 / group.members.len() as u64
}

#[test]
fn forged_suspicions_failures_and_leaves_are_refuted() {
    for state in ACCUSATIONS {
        for (forged, hearers) in
            [(1, 3..4), (1, 3..SIZE), (u32::MAX - 1, 3..SIZE), (u32::MAX, 1..SIZE)]
        {
            let mut group = Group::joined(SIZE, 1);
            accuse(&mut group, hearers, forged, state);
            group.run(20_000);
            assert!(group.is_equal(), "{state:?}, {forged}");
            assert_eq!(incarnation(&group, 1), forged.saturating_add(1), "{state:?}");
            assert!(traffic(&mut group) <= 2, "{state:?}, {forged}");
        }
    }
}

#[test]
fn a_member_with_the_last_incarnation_fails_and_returns() {
    let mut group = Group::joined(SIZE, 1);
    accuse(&mut group, 1..2, u32::MAX - 1, State::Failed);
    assert!(group.run_until(30_000, Group::is_equal));
    assert_eq!(incarnation(&group, 1), u32::MAX);
    let failures = |group: &Group| group.failures().iter().filter(|peer| **peer == 1).count();
    group.paused = Some((1, group.now + 60_000));
    group.run(60_000);
    assert_eq!(failures(&group), SIZE as usize - 1);
    assert!(group.run_until(30_000, Group::is_equal));
    group.crash(1);
    assert!(group.run_until(30_000, Group::is_equal));
}

#[test]
fn processes_with_full_lists_do_not_introduce_themselves_to_each_other_for_ever() {
    let mut group = Group::new(Settings::default(), 1);
    group.capacity = 1;
    for (me, contact) in [(0, 0), (1, 0), (2, 2), (3, 2)] {
        group.start(me, &[contact]);
    }
    group.run(10_000);
    let ping = Kind::Ping { number: 0, prober: None };
    group.send(0, 2, &Message { kind: ping, digest: 0, records: Vec::new() });
    assert_eq!(traffic(&mut group), 2);
}
