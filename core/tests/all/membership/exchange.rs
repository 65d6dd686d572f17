//! Copying the list of another node: to join, to repair a difference, and to merge clusters.

use rumormill_protocols::protocols::membership::{
    Kind, MAX_RECORDS, MIN_MESSAGE, Message, Record, Settings, State, Timer,
};

use super::node::{
    PING, SUSPECTED, Tested, alive, bare, fail, fire, gossip, healthy_period, named, news, node,
    only_message, requests, state,
};
use super::small;
use crate::common::{armed, sent, sorted};

fn piece(at: u32, next: u32, peers: &[u32]) -> Message<u32> {
    Message { kind: Kind::Piece { at, next }, ..news(peers.iter().copied().map(alive)) }
}

/// A message with these records, and the digest of another list.
fn different(records: &[Record<u32>]) -> Message<u32> {
    Message { digest: 7, ..news(records.to_vec()) }
}

fn digest(machine: &mut Tested) -> u32 {
    only_message(&machine.receive(1, bare(PING))).digest
}

#[test]
fn a_node_has_joined_when_it_has_the_last_piece_of_one_list() {
    let mut machine = node(0, &[1], small());
    assert!(!machine.node.protocol.is_complete());
    assert_eq!(requests(&machine.receive(1, piece(0, 3, &[1, 2]))), [(1, 3)]);
    assert_eq!(requests(&machine.receive(1, piece(0, 3, &[1, 2]))), [], "a duplicate");
    assert_eq!(requests(&machine.receive(2, piece(3, 0, &[2]))), [], "another list");
    assert_eq!(requests(&machine.receive(1, piece(3, 6, &[3]))), [(1, 6)]);
    assert!(!machine.node.protocol.is_complete());
    assert_eq!(digest(&mut machine), 0);
    assert_eq!(requests(&machine.receive(1, piece(6, 0, &[4]))), []);
    assert!(machine.node.protocol.is_complete());
    assert_eq!((machine.neighbors(), machine.node.protocol.size()), (vec![1, 2, 3, 4], 5));
}

#[test]
fn a_missing_piece_is_requested_again_until_the_copy_is_given_up() {
    let mut machine = node(0, &[1], Settings { patience: 3, ..small() });
    machine.receive(1, piece(0, 3, &[1]));
    let repeated = [(); 3].map(|()| requests(&healthy_period(&mut machine)));
    assert_eq!(repeated, [vec![], vec![(1, 3)], vec![(1, 3)]]);
    assert_eq!(requests(&fire(&mut machine, Timer::Period)), []);
    assert_eq!(requests(&machine.receive(1, news([]))), [(1, 0)], "it begins again");
}

#[test]
fn a_list_is_copied_if_it_differs_and_the_last_copy_was_long_ago() {
    let mut machine = node(1, &[], Settings { rest: 2, ..small() });
    for digest in [0, digest(&mut machine)] {
        assert_eq!(requests(&machine.receive(1, Message { digest, ..news([]) })), []);
    }
    assert_eq!(requests(&machine.receive(1, different(&[]))), [(1, 0)]);
    assert!(!machine.node.protocol.is_complete());
    machine.receive(1, piece(0, 0, &[]));
    for _ in 0..2 {
        assert_eq!(requests(&machine.receive(1, different(&[]))), []);
        healthy_period(&mut machine);
    }
    assert_eq!(requests(&machine.receive(1, different(&[]))), [(1, 0)]);
}

#[test]
fn pending_updates_explain_a_difference_unless_they_exceed_a_message() {
    let mut machine = node(1, &[], small());
    assert_eq!(requests(&machine.receive(1, different(&[alive(0)]))), [], "those of the sender");
    for (updates, copies) in [(1, false), (32, false), (33, true), (40, true)] {
        let mut machine = node(1, &[], small());
        machine.receive(1, news((10..10 + updates).map(alive)));
        let requests = requests(&machine.receive(1, different(&[])));
        assert_eq!(!requests.is_empty(), copies, "{updates} updates");
    }
}

#[test]
fn the_list_of_a_new_or_recovered_member_is_copied_at_once() {
    for sender in [2, 7] {
        let mut machine = node(2, &[], small());
        fail(&mut machine, 2);
        let effects = machine.receive(sender, different(&[Record::new(sender, 2, State::Alive)]));
        assert_eq!(requests(&effects), [(sender, 0)]);
    }
}

/// Whether the node gossips a member that it finds in the list of `source`.
fn gossips_the_list_of(machine: &mut Tested, source: u32) -> bool {
    machine.receive(source, piece(0, 0, &[source, 9]));
    assert!(machine.neighbors().contains(&9));
    gossip(machine).iter().any(|record| record.peer == 9)
}

#[test]
fn a_copied_list_is_gossiped_only_if_it_merges_two_clusters() {
    let cases: [(u32, &[u32], u32, bool); 5] = [
        (1, &[], 7, true),
        (2, &[], 7, true),
        (0, &[], 7, false),
        (2, &[], 1, false),
        (1, &[7], 7, false),
    ];
    for (others, seeds, source, merges) in cases {
        let mut machine = node(others, seeds, small());
        let introduction = Vec::from_iter((source > others).then(|| alive(source)));
        assert_eq!(requests(&machine.receive(source, different(&introduction))), [(source, 0)]);
        assert_eq!(gossips_the_list_of(&mut machine, source), merges, "{others}, {source}");
    }
}

#[test]
fn the_list_of_a_seed_is_gossiped_only_by_a_node_that_has_a_cluster() {
    let cases: [(u32, &[u32], u32, bool); 5] = [
        (1, &[], 7, true),
        (2, &[], 1, true),
        (0, &[], 7, false),
        (1, &[], 1, false),
        (1, &[7], 7, false),
    ];
    for (others, seeds, source, merges) in cases {
        let mut machine = node(others, seeds, small());
        assert_eq!(gossips_the_list_of(&mut machine, source), merges, "{others}, {source}");
    }
}

#[test]
fn a_failure_that_only_a_list_reports_goes_to_the_member_and_is_a_suspicion_except_in_a_merge() {
    for reported in [SUSPECTED, State::Failed] {
        for (source, expected) in [(1, SUSPECTED), (7, State::Alive)] {
            let mut machine = node(3, &[], small());
            machine
                .receive(source, different(&Vec::from_iter((source > 3).then(|| alive(source)))));
            let records = vec![Record::new(2, 1, reported), alive(3)];
            let effects = machine.receive(source, Message { records, ..piece(0, 0, &[]) });
            assert_eq!(sent(&effects)[0].0, [2]);
            assert_eq!(only_message(&effects).records, [Record::new(2, 1, SUSPECTED)]);
            assert_eq!(
                (state(&machine, 2), state(&machine, 3)),
                (Some(expected), Some(State::Alive))
            );
            assert!(gossip(&mut machine).iter().all(|record| record.peer != 2));
        }
    }
}

#[test]
fn a_list_is_sent_in_full_pieces_that_begin_with_the_sender() {
    for max_message in (MIN_MESSAGE as u32..).take(40).chain([100_000]) {
        let settings = Settings { max_message, ..small() };
        let mut machine = node(70, &[], settings.clone());
        let (mut at, mut listed) = (0, Vec::new());
        loop {
            let Message { kind, records, .. } =
                only_message(&machine.receive(1, bare(Kind::Ask { at })));
            let Kind::Piece { next, .. } = kind else { panic!("{kind:?}") };
            let used: usize = records.iter().map(Record::length).sum();
            assert!(used <= settings.room() && records.len() <= MAX_RECORDS);
            assert_eq!(records[0], named(0, "", 1));
            listed.extend_from_slice(&records[1..]);
            if next == 0 {
                break;
            }
            let is_full = used + alive(1).length() > settings.room();
            assert!(
                next > at && (is_full || records.len() == rumormill_contract::MAX_CHANGES - 1),
                "{max_message}"
            );
            at = next;
        }
        let others = (2..=70).map(|peer| Record::new(peer, 0, State::Alive));
        assert_eq!(sorted(listed), sorted(others));
    }
}

#[test]
fn the_neighbourhood_follows_many_changes_in_further_steps() {
    let mut machine = node(1, &[], small());
    let arms = |effects: &[_]| armed(effects).iter().any(|(timer, _)| *timer == Timer::Changes);
    assert!(arms(&machine.receive(1, news((2..=50).map(alive)))));
    assert!(machine.neighbors().len() < 50);
    assert!(!arms(&fire(&mut machine, Timer::Changes)));
    assert_eq!(machine.neighbors().len(), 50);
    machine.receive(1, news((2..=50).map(|peer| Record::new(peer, 1, State::Left))));
    fire(&mut machine, Timer::Changes);
    assert_eq!(machine.neighbors(), [1]);
}

#[test]
fn the_digest_changes_with_each_incarnation_and_each_version() {
    let mut digests = Vec::new();
    for (incarnation, version) in (1..=16).flat_map(|it| (1..=16).map(move |other| (it, other))) {
        let mut machine = node(1, &[], small());
        machine.receive(1, news([Record { incarnation, ..named(1, "", version) }]));
        digests.push(digest(&mut machine));
    }
    assert!(sorted(digests).is_sorted_by(|one, next| one < next));
}
