//! A client (`Guest`) copies the member list in fragments, and appears in no member's list.

use rumormill_contract::{Effect, Event, Ticks};
use rumormill_protocols::protocols::membership::guest::{Guest, Period};
use rumormill_protocols::protocols::membership::{Kind, Message, Record, State};

use crate::common::{Machine, sent, source};

type Tested = Machine<u32, Guest<u32>>;

fn piece(at: u32, next: u32, peers: &[(u32, State)]) -> Message<u32> {
    let records = peers.iter().map(|&(peer, state)| Record::new(peer, 1, state)).collect();
    Message { kind: Kind::Piece { at, next }, digest: 1, records }
}

/// The requests for fragments of the list: their destinations, and the position at which each
/// begins.
fn asked(effects: &[Effect<'_, u32, Guest<u32>>]) -> Vec<(Vec<u32>, u32)> {
    let index = |(to, message): (Vec<u32>, Message<u32>)| {
        assert!(message.records.is_empty(), "it introduces itself");
        let Kind::Ask { at } = message.kind else { panic!("{message:?}") };
        (to, at)
    };
    sent(effects).into_iter().map(index).collect()
}

#[test]
fn the_pieces_of_one_list_become_the_neighbourhood() {
    let mut guest: Tested = Machine::with_capacity(9, [], 10, Guest::new(Ticks(5), [1, 2]));
    assert_eq!(asked(&guest.start()), [(vec![1, 2], 0)]);
    let effects = guest.receive(1, piece(0, 3, &[(3, State::Alive), (4, State::Failed)]));
    assert_eq!(asked(&effects), [(vec![1], 3)]);
    assert_eq!(asked(&guest.receive(2, piece(0, 0, &[(5, State::Alive)]))), [], "another list");
    assert!(!guest.node.protocol.is_complete());
    assert_eq!(asked(&guest.receive(1, piece(3, 0, &[(9, State::Failed), (6, State::Alive)]))), []);
    assert_eq!(guest.neighbors(), [1, 3, 6]);
    assert!(guest.node.protocol.is_complete());
    let failed = guest.node.protocol.failed().iter().map(|(peer, _)| *peer);
    assert_eq!(failed.collect::<Vec<_>>(), [4]);
}

#[test]
fn the_list_of_a_member_that_is_still_joining_is_not_complete() {
    let mut guest: Tested = Machine::with_capacity(9, [], 10, Guest::new(Ticks(5), [1]));
    guest.start();
    let joining = Message { digest: 0, ..piece(0, 0, &[]) };
    assert_eq!(asked(&guest.receive(1, joining)), []);
    assert!(!guest.node.protocol.is_complete());
    let mut random = source(1);
    assert_eq!(asked(&guest.act(Event::Timer(Period), &mut random)), [(vec![1], 0)]);
    guest.receive(1, piece(0, 0, &[(3, State::Alive)]));
    assert!(guest.node.protocol.is_complete());
    assert_eq!(guest.neighbors(), [1, 3]);
}

#[test]
fn a_client_begins_again_if_its_source_is_silent() {
    let mut guest: Tested = Machine::with_capacity(9, [], 10, Guest::new(Ticks(5), [1, 2]));
    guest.start();
    guest.receive(1, piece(0, 3, &[]));
    let mut random = source(1);
    let mut pass = || asked(&guest.act(Event::Timer(Period), &mut random));
    assert_eq!([pass(), pass()], [[(vec![1], 3)], [(vec![1, 2], 0)]]);
}

#[test]
fn a_client_takes_only_the_piece_that_it_has_asked_for() {
    let mut guest: Tested = Machine::with_capacity(9, [], 10, Guest::new(Ticks(5), [1, 2]));
    guest.start();
    guest.receive(1, Message { digest: 0, ..piece(0, 3, &[(3, State::Alive)]) });
    assert_eq!(asked(&guest.act(Event::Timer(Period), &mut source(1))), [(vec![1], 3)]);
    guest.receive(2, piece(3, 0, &[(4, State::Alive)]));
    guest.receive(1, piece(5, 0, &[(5, State::Alive)]));
    assert!(!guest.node.protocol.is_complete());
    guest.receive(1, piece(3, 0, &[(6, State::Alive)]));
    assert!(guest.node.protocol.is_complete());
    guest.receive(1, piece(0, 0, &[(7, State::Alive)]));
    let members = guest.node.protocol.members().iter().map(|(peer, _)| *peer);
    assert_eq!(members.collect::<Vec<_>>(), [3, 6]);
}

#[test]
fn a_client_keeps_a_limited_number_of_failed_members_and_none_that_left() {
    let mut guest: Tested = Machine::with_capacity(9, [], 2, Guest::new(Ticks(5), [1]));
    guest.start();
    let gone = [(2, State::Left), (3, State::Failed), (4, State::Failed), (5, State::Failed)];
    guest.receive(1, piece(0, 0, &gone));
    let failed = guest.node.protocol.failed().iter().map(|(peer, _)| *peer);
    assert_eq!(failed.collect::<Vec<_>>(), [3, 4]);
}
