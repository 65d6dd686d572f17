//! Adoption: a newcomer replaces a neighbour, and receives it.

use rumormill_contract::{Draw, Effect, Event, Peer, Positions, Script, Ticks};
use rumormill_protocols::protocols::adoption::{
    Adoption, Message, Notice, Period, Refusal, Request, Settings,
};

use crate::common::{Machine, NoDraw, adopting, armed, disarmed, notices, peer_at, sent};

type Adopting<P> = Machine<P, Adoption<P>>;

fn among<P: Peer>(me: P, neighbors: &[P], capacity: u32) -> Adopting<P> {
    Machine::with_capacity(me, neighbors.iter().copied(), capacity, Adoption::new(adopting()))
}

fn newcomer(settings: Settings) -> Adopting<u32> {
    Machine::with_capacity(0, [1], 5, Adoption::new(settings))
}

fn tick(machine: &mut Adopting<u32>) -> Vec<Effect<'static, u32, Adoption<u32>>> {
    machine.act(Event::Timer(Period), &mut NoDraw)
}

/// Handles a newcomer's request for adoption. The draw picks the neighbour at `position` among
/// `of`.
fn adopt(machine: &mut Adopting<u32>, newcomer: u32, position: u32, of: u32) -> Option<u32> {
    let draws = [Draw::Subset { of, got: Positions::from_iter([position]) }];
    let mut script = Script::new(&draws);
    let ask = Event::Message { from: newcomer, message: Message::Adopt };
    let effects = machine.act(ask, &mut script);
    assert!(script.was_followed());
    match &sent(&effects)[..] {
        [(to, Message::Adopted { instead })] if to[..] == [newcomer] => *instead,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_newcomer_replaces_a_drawn_neighbour_and_receives_it() {
    let mut machine = among(0_u32, &[1, 2, 3], 3);
    assert_eq!(adopt(&mut machine, 9, 1, 3), Some(2));
    assert_eq!(machine.neighbors(), [1, 3, 9]);
}

#[test]
fn a_process_with_room_keeps_the_neighbour_that_it_gives() {
    let mut machine = among(0_u32, &[1, 2], 3);
    assert_eq!(adopt(&mut machine, 9, 0, 2), Some(1));
    assert_eq!(machine.neighbors(), [1, 2, 9]);
}

#[test]
fn a_process_that_knows_the_newcomer_gives_another_neighbour_and_keeps_it() {
    let mut machine = among(0_u32, &[1, 9, 3], 3);
    assert_eq!(adopt(&mut machine, 9, 1, 2), Some(3));
    assert_eq!(machine.neighbors(), [1, 3, 9]);
}

#[test]
fn a_process_without_other_neighbours_gives_none() {
    let answer = [(vec![9], Message::Adopted { instead: None })];
    for known in [vec![], vec![9]] {
        let mut machine = among(0_u32, &known, 1);
        assert_eq!(sent(&machine.receive(9, Message::Adopt)), answer);
        assert_eq!(machine.neighbors(), [9]);
    }
}

#[test]
fn a_view_of_capacity_1_gives_its_only_neighbour() {
    let mut machine = among(0_u32, &[1], 1);
    let effects = machine.receive(9, Message::Adopt);
    assert_eq!(sent(&effects), [(vec![9], Message::Adopted { instead: Some(1) })]);
    assert_eq!(machine.neighbors(), [9]);
}

#[test]
fn a_view_of_capacity_0_refuses() {
    let effects = among(0_u32, &[], 0).receive(9, Message::Adopt);
    assert_eq!(notices(&effects), [Notice::Refused { from: 9, refusal: Refusal::NoRoom }]);
    assert!(sent(&effects).is_empty());
}

#[test]
fn a_process_does_not_adopt_itself_or_another_incarnation_of_itself() {
    for from in [peer_at(1, 4), peer_at(1, 5), peer_at(1, 6)] {
        let mut machine = among(peer_at(1, 5), &[peer_at(2, 1)], 3);
        let effects = machine.receive(from, Message::Adopt);
        assert_eq!(notices(&effects), [Notice::Refused { from, refusal: Refusal::Oneself }]);
        assert_eq!(machine.neighbors(), [peer_at(2, 1)]);
    }
}

#[test]
fn a_later_incarnation_replaces_only_its_earlier_incarnation() {
    let mut machine = among(peer_at(1, 5), &[peer_at(2, 1), peer_at(3, 0)], 2);
    let effects = machine.receive(peer_at(3, 7), Message::Adopt);
    let answer = Message::Adopted { instead: Some(peer_at(2, 1)) };
    assert_eq!(sent(&effects), [(vec![peer_at(3, 7)], answer)]);
    assert_eq!(machine.neighbors(), [peer_at(2, 1), peer_at(3, 7)]);
}

#[test]
fn an_earlier_incarnation_is_refused() {
    let mut machine = among(peer_at(1, 5), &[peer_at(2, 1), peer_at(3, 7)], 2);
    let from = peer_at(3, 6);
    let refused = [Notice::Refused { from, refusal: Refusal::EarlierLife }];
    let effects = machine.receive(from, Message::Adopt);
    assert_eq!(notices(&effects), refused);
    assert!(sent(&effects).is_empty());
    assert_eq!(machine.neighbors(), [peer_at(2, 1), peer_at(3, 7)]);
}

#[test]
fn a_process_that_was_found_is_asked_and_the_first_request_starts_a_period() {
    let mut machine = newcomer(adopting());
    let effects = machine.ask(Request(7));
    assert_eq!(sent(&effects), [(vec![7], Message::Adopt)]);
    assert_eq!(armed(&effects), [(Period, Ticks(10))]);
    let effects = machine.ask(Request(8));
    assert_eq!(sent(&effects), [(vec![8], Message::Adopt)]);
    assert!(armed(&effects).is_empty());
    assert_eq!(machine.node.protocol.asked(), 2);
}

#[test]
fn a_request_is_not_sent_to_oneself_nor_twice_nor_beyond_the_limit() {
    let mut machine = newcomer(adopting());
    assert_eq!(notices(&machine.ask(Request(0))), [Notice::NotFound]);
    machine.ask(Request(7));
    assert_eq!(notices(&machine.ask(Request(7))), [Notice::NotFound]);
    machine.ask(Request(8));
    let effects = machine.ask(Request(9));
    assert_eq!(notices(&effects), [Notice::NotFound]);
    assert_eq!(effects.len(), 1);
    let mut reborn = among(peer_at(1, 5), &[], 3);
    assert_eq!(notices(&reborn.ask(Request(peer_at(1, 4)))), [Notice::NotFound]);
}

#[test]
fn a_received_neighbour_is_reported_and_the_last_answer_ends_the_period() {
    let mut machine = newcomer(adopting());
    machine.ask(Request(7));
    machine.ask(Request(8));
    let effects = machine.receive(7, Message::Adopted { instead: Some(3) });
    assert_eq!(notices(&effects), [Notice::Found(3)]);
    assert!(disarmed(&effects).is_empty());
    let effects = machine.receive(8, Message::Adopted { instead: None });
    assert_eq!(notices(&effects), [Notice::NotFound]);
    assert_eq!(disarmed(&effects), [Period]);
    assert_eq!(machine.neighbors(), [1], "another layer adds it");
}

#[test]
fn an_unexpected_answer_is_refused() {
    let mut machine = newcomer(adopting());
    let refused = |from| [Notice::Refused { from, refusal: Refusal::Unasked }];
    let answer = Message::Adopted { instead: Some(3) };
    assert_eq!(notices(&machine.receive(7, answer.clone())), refused(7));
    machine.ask(Request(7));
    assert_eq!(notices(&machine.receive(8, answer.clone())), refused(8));
    machine.receive(7, answer.clone());
    assert_eq!(notices(&machine.receive(7, answer)), refused(7), "once");
}

#[test]
fn a_contact_as_the_given_neighbour_is_refused() {
    let mut machine = among(peer_at(1, 5), &[], 3);
    let from = peer_at(2, 3);
    machine.ask(Request(from));
    let effects = machine.receive(from, Message::Adopted { instead: Some(peer_at(3, 0)) });
    let refusal = Notice::Refused { from, refusal: Refusal::NamesNobody };
    assert_eq!(notices(&effects), [Notice::NotFound, refusal]);
}

#[test]
fn a_contact_that_was_asked_is_recognised_and_an_earlier_incarnation_is_not() {
    let mut machine = among(peer_at(1, 5), &[], 3);
    machine.ask(Request(peer_at(2, 0)));
    let answer = Message::Adopted { instead: None };
    assert_eq!(notices(&machine.receive(peer_at(2, 3), answer.clone())), [Notice::NotFound]);
    machine.ask(Request(peer_at(2, 3)));
    let from = peer_at(2, 2);
    let refused = [Notice::Refused { from, refusal: Refusal::Unasked }];
    assert_eq!(notices(&machine.receive(from, answer)), refused);
}

#[test]
fn an_answer_is_awaited_for_patience_periods() {
    for patience in [0, 1, 2, 255] {
        let mut machine = newcomer(Settings { patience, ..adopting() });
        machine.ask(Request(7));
        for _ in 0..patience {
            let effects = tick(&mut machine);
            assert_eq!(armed(&effects), [(Period, Ticks(10))]);
            assert!(notices(&effects).is_empty());
        }
        let effects = tick(&mut machine);
        assert_eq!(notices(&effects), [Notice::NotFound]);
        assert!(armed(&effects).is_empty());
        assert_eq!(machine.node.protocol.asked(), 0);
    }
}

#[test]
fn an_answer_does_not_end_the_wait_for_other_answers() {
    let mut machine = newcomer(Settings { patience: 1, ..adopting() });
    machine.ask(Request(7));
    tick(&mut machine);
    machine.ask(Request(8));
    let effects = tick(&mut machine);
    assert_eq!(notices(&effects), [Notice::NotFound]);
    assert_eq!(armed(&effects), [(Period, Ticks(10))]);
    assert_eq!(notices(&tick(&mut machine)), [Notice::NotFound]);
}
