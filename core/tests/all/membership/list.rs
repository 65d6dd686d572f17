//! Which records the member list keeps, and for how long.

use std::hash::{BuildHasher, RandomState};

use rumormill_protocols::protocols::membership::{
    MIN_MESSAGE, Members, Membership, Notice, Profile, Record, Request, Settings, State,
};

use super::node::{
    SUSPECTED, alive, fail, healthy_period, member, named, news, node, started, state,
};
use super::small;
use crate::common::{notices, peer_at, sent, sorted};

fn failed(peer: u32) -> Record<u32> {
    Record::new(peer, 1, State::Failed)
}

/// The list has a capacity of eight entries.
#[test]
fn a_full_list_forgets_the_oldest_failure_for_a_live_member_only() {
    let mut machine = member([1]);
    machine.receive(1, news([failed(10)]));
    healthy_period(&mut machine);
    machine.receive(1, news((11..=16).map(failed)));
    machine.receive(1, news([alive(17)]));
    let listed = machine.node.protocol.members().iter().map(|member| member.peer);
    assert_eq!(sorted(listed), [0, 1, 11, 12, 13, 14, 15, 17]);
}

#[test]
fn a_failure_is_remembered_from_when_it_is_declared() {
    let mut machine = node(2, &[], Settings { suspicion: 5, ..small() });
    machine.receive(1, news([Record::new(2, 1, SUSPECTED)]));
    (0..3).for_each(|_| drop(healthy_period(&mut machine)));
    fail(&mut machine, 2);
    let forgotten = (1..50).find(|_| {
        healthy_period(&mut machine);
        state(&machine, 2).is_none()
    });
    assert_eq!(forgotten, Some(small().remember));
    assert_eq!(machine.node.protocol.members().len(), 2);
}

#[test]
fn the_counts_follow_the_entries() {
    let (mut members, settings) = (Members::new(), Settings { remember: 2, ..small() });
    for records in [[alive(1), alive(2), failed(3)], [alive(4), failed(5), failed(6)]] {
        for record in records {
            members.merge(&record, 10, &settings).expect("capacity");
        }
        members.pass_periods(1, &settings);
    }
    assert_eq!((members.live(), members.failed(), members.all().len()), (3, 2, 5));
}

#[test]
fn a_member_of_which_only_the_address_is_known_joins() {
    let effects = member([1]).receive(1, news([Record::new(5, 0, State::Alive)]));
    assert_eq!(notices(&effects), [Notice::Joined(5)]);
}

#[test]
fn a_profile_that_does_not_fit_into_messages_is_ignored() {
    let mut machine = node(1, &[], Settings { max_message: MIN_MESSAGE as u32 + 6, ..small() });
    machine.receive(1, news([named(2, "web", 1), named(3, "mail", 1)]));
    let name = |peer| machine.node.protocol.member(&peer).expect("a member").profile.name();
    assert_eq!([name(2), name(3)], ["web", ""]);
}

#[test]
fn a_member_that_restarts_with_the_name_of_this_node_is_reported_again() {
    let [me, first, second, witness] = [peer_at(1, 5), peer_at(2, 5), peer_at(2, 6), peer_at(3, 5)];
    let mut machine = started(me, [witness], small());
    machine.ask(Request::Describe(Profile::new("web", []).expect("a profile")));
    for peer in [first, second] {
        let effects = machine.receive(witness, news([named(peer, "web", 1)]));
        assert!(notices(&effects).contains(&Notice::SameName(peer)), "{effects:?}");
    }
}

#[test]
fn what_others_remember_of_an_earlier_incarnation_is_no_address_conflict() {
    let [me, earlier, witness] = [peer_at(1, 6), peer_at(1, 5), peer_at(2, 5)];
    let mut machine = started(me, [witness], small());
    let mut hear = |incarnation, state| {
        let effects = machine.receive(witness, news([Record::new(earlier, incarnation, state)]));
        assert_eq!(sent(&effects).len(), 1, "it introduces itself");
        notices(&effects)
    };
    assert_eq!(hear(4, State::Alive), []);
    assert_eq!(hear(6, State::Alive), [Notice::SameAddress(earlier)]);
    assert_eq!((hear(8, State::Failed), hear(9, State::Failed)), (vec![], vec![]));
}

#[test]
fn the_state_is_a_value() {
    let [one, other] = [[1, 2], [1, 3]].map(|neighbors| member(neighbors).node.protocol);
    let bytes = postcard::to_allocvec(&one).expect("it is encoded");
    let read: Membership<u32> = postcard::from_bytes(&bytes).expect("it is decoded");
    let hasher = RandomState::new();
    assert_eq!((&read, read.size(), hasher.hash_one(&read)), (&one, 3, hasher.hash_one(&one)));
    assert!(one != other && hasher.hash_one(&one) != hasher.hash_one(&other));
}
