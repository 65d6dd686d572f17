//! Random walks: their hops and ends, lost messages and forged ones.

use std::num::NonZeroU16;

use rumormill_contract::wire::{
    DEFAULT_MAX_DATAGRAM, Header, Label, MAX_LABEL, decode_frame, encode_frame,
};
use rumormill_contract::{
    Bias, Draw, Effect, Epoch, Event, Peer, Positions, Script, SocketPeer, Ticks,
};
use rumormill_protocols::protocols::random_walk::{
    Distance, Failure, Hop, MAX_PATH, Message, Mode, Notice, Period, RandomWalk, Refusal, Request,
    Settings, Walk,
};

use crate::common::{
    Machine, NoDraw, armed, longest_peer, notices, peer_at, sent, source, walking,
};

type Walking<P> = Machine<P, RandomWalk<P>>;
type Effects = Vec<Effect<'static, u32, RandomWalk<u32>>>;

fn among(neighbors: &[u32], settings: Settings) -> Walking<u32> {
    Machine::new(0, neighbors.iter().copied(), RandomWalk::new(settings))
}

/// Walks that are not acknowledged.
fn unacknowledged() -> Settings {
    Settings { retries: 0, ..walking() }
}

fn ask(distance: impl Into<Option<u8>>) -> Request {
    let distance = distance.into().map_or(Distance::Usual, Distance::Exactly);
    Request { tag: 7, distance, mode: Mode::Plain }
}

fn tick(machine: &mut Walking<u32>) -> Effects {
    machine.act(Event::Timer(Period), &mut NoDraw)
}

fn hop<P: Peer>(origin: P, number: u16, left: u8) -> Hop<P> {
    Hop { origin, number, left }
}

fn walk<P: Peer>(hop: Hop<P>, degree: u32, path: &[P]) -> Message<P> {
    Message::Walk(Walk { hop, mode: Mode::Plain, degree, path: path.to_vec() })
}

fn metropolis(left: u8, degree: u32) -> Message<u32> {
    Message::Walk(Walk { hop: hop(9, 3, left), mode: Mode::Metropolis, degree, path: vec![] })
}

fn end<P: Peer>(number: u16, left: u8, path: &[P]) -> Message<P> {
    Message::End { number, left, path: path.to_vec() }
}

fn failed(failure: Failure) -> [Notice<u32>; 1] {
    [Notice::Failed { tag: 7, failure }]
}

fn refused<P: Peer>(from: P, refusal: Refusal) -> [Notice<P>; 1] {
    [Notice::Refused { from, refusal }]
}

fn ended<P: Peer>(at: P, left: u8, path: &[P]) -> [Notice<P>; 1] {
    [Notice::Ended { tag: 7, at, left, path: path.to_vec() }]
}

#[test]
fn a_walk_begins_with_one_neighbour_and_as_many_hops_as_it_is_to_take() {
    for (wanted, left) in [(None, 3), (Some(1), 1), (Some(8), 8)] {
        let mut machine = among(&[1, 2], walking());
        let draw = [Draw::Subset { of: 2, got: Positions::from_iter([1]) }];
        let effects = machine.act(Event::Request(ask(wanted)), &mut Script::new(&draw));
        assert_eq!(sent(&effects), [(vec![2], walk(hop(0, 0, left), 2, &[]))]);
        assert_eq!(armed(&effects), [(Period, Ticks(5))]);
        assert_eq!(machine.node.protocol.awaited(), 1);
    }
}

#[test]
fn walks_are_longer_by_a_hop_in_turns_as_far_as_they_may() {
    let hops = |max_distance| {
        let settings = Settings { distance: 3, max_distance, ..walking() };
        let mut machine = among(&[1], settings);
        let request = Request { distance: Distance::InTurns, ..ask(None) };
        let mut begin = || match &sent(&machine.ask(request.clone()))[..] {
            [(_, Message::Walk(walk))] => walk.hop.left,
            other => panic!("{other:?}"),
        };
        [begin(), begin(), begin()]
    };
    assert_eq!((hops(4), hops(3)), ([3, 4, 3], [3, 3, 3]));
}

#[test]
fn a_distance_of_0_or_beyond_the_limit_is_refused() {
    for distance in [0, 9, 255] {
        assert_eq!(notices(&among(&[1], walking()).ask(ask(distance))), failed(Failure::Distance));
    }
    let farthest = Settings { max_distance: 255, ..walking() };
    let effects = among(&[1], farthest).ask(ask(255));
    assert_eq!(sent(&effects), [(vec![1], walk(hop(0, 0, 255), 1, &[]))]);
}

#[test]
fn without_neighbours_no_walk_begins() {
    let effects = among(&[], walking()).ask(ask(3));
    assert_eq!(notices(&effects), failed(Failure::NoNeighbor));
    assert_eq!(effects.len(), 1);
}

#[test]
fn the_number_of_walks_is_limited_by_the_settings() {
    let one_number = Settings { numbers: NonZeroU16::MIN, ..walking() };
    let one_hop = Settings { carried: 1, ..walking() };
    let one_walk = Settings { started: 1, ..walking() };
    for settings in [one_number, one_hop, one_walk] {
        let mut machine = among(&[1], settings);
        assert!(notices(&machine.ask(ask(3))).is_empty());
        assert_eq!(notices(&machine.ask(ask(3))), failed(Failure::TooMany));
        machine.receive(1, Message::Taken(hop(0, 0, 3)));
        machine.receive(5, end(0, 0, &[]));
        assert!(notices(&machine.ask(ask(3))).is_empty());
    }
    let nobody_waits = Settings { carried: 0, ..unacknowledged() };
    assert!(notices(&among(&[1], nobody_waits).ask(ask(3))).is_empty());
}

#[test]
fn numbers_are_reused() {
    let mut machine = among(&[1], Settings { numbers: NonZeroU16::MAX, ..unacknowledged() });
    for number in (0..65_535).chain([0]) {
        assert_eq!(sent(&machine.ask(ask(3)))[0].1, walk(hop(0, number, 3), 1, &[]));
        assert_eq!(notices(&machine.receive(2, end(number, 0, &[]))), ended(2, 0, &[]));
    }
}

#[test]
fn a_received_walk_is_acknowledged_and_passed_on_with_one_hop_less() {
    let effects = among(&[1], walking()).receive(4, walk(hop(9, 3, 2), 5, &[4]));
    assert_eq!(
        sent(&effects),
        [(vec![4], Message::Taken(hop(9, 3, 2))), (vec![1], walk(hop(9, 3, 1), 1, &[4, 0])),]
    );
    assert_eq!(armed(&effects), [(Period, Ticks(5))]);
}

#[test]
fn after_its_last_hop_a_walk_reports_to_its_origin() {
    let effects = among(&[1], walking()).receive(4, walk(hop(9, 3, 1), 5, &[4]));
    assert_eq!(
        sent(&effects),
        [(vec![4], Message::Taken(hop(9, 3, 1))), (vec![9], end(3, 0, &[4, 0])),]
    );
}

#[test]
fn a_process_without_neighbours_ends_a_walk_early() {
    let effects = among(&[], walking()).receive(4, walk(hop(9, 3, 8), 5, &[]));
    assert_eq!(sent(&effects)[1], (vec![9], end(3, 7, &[0])));
}

#[test]
fn the_end_is_reported_once_with_the_tag() {
    let mut machine = among(&[1], walking());
    machine.ask(ask(3));
    let effects = machine.receive(5, end(0, 1, &[1, 5]));
    assert_eq!(sent(&effects), [(vec![5], Message::Heard { number: 0 })]);
    assert_eq!(notices(&effects), ended(5, 1, &[1, 5]));
    let effects = machine.receive(5, end(0, 1, &[1, 5]));
    assert_eq!(sent(&effects).len(), 1, "the first acknowledgement may be lost");
    assert_eq!(notices(&effects), refused(5, Refusal::Unasked));
}

#[test]
fn a_walk_may_end_with_its_origin() {
    let mut machine = among(&[1], walking());
    machine.ask(ask(2));
    let effects = machine.receive(1, walk(hop(0, 0, 1), 1, &[1]));
    assert_eq!(notices(&effects), ended(0, 0, &[1, 0]));
    assert_eq!(sent(&effects), [(vec![1], Message::Taken(hop(0, 0, 1)))]);
}

#[test]
fn a_walk_of_a_forged_origin_ends_nothing_here() {
    let mut machine = among(&[1], walking());
    let effects = machine.receive(1, walk(hop(0, 0, 1), 1, &[]));
    assert_eq!(notices(&effects), refused(1, Refusal::Unasked));
    assert_eq!(notices(&machine.receive(1, end(0, 0, &[]))), refused(1, Refusal::Unasked));
}

#[test]
fn hops_beyond_the_limits_are_refused() {
    for left in [0, 9, 255] {
        let effects = among(&[1], walking()).receive(4, walk(hop(9, 3, left), 1, &[]));
        assert_eq!(notices(&effects), refused(4, Refusal::Distance));
        assert!(sent(&effects).is_empty());
    }
}

#[test]
fn a_path_ends_at_its_limit_and_a_longer_one_is_refused() {
    let longest = [1, 2, 3, 4];
    let effects = among(&[1], walking()).receive(4, walk(hop(9, 3, 2), 5, &longest));
    assert_eq!(sent(&effects)[1].1, walk(hop(9, 3, 1), 1, &longest));
    let mut machine = among(&[1], walking());
    machine.ask(ask(3));
    let longer = [1, 2, 3, 4, 5];
    let effects = machine.receive(4, walk(hop(9, 3, 2), 5, &longer));
    assert_eq!(notices(&effects), refused(4, Refusal::Path));
    assert_eq!(notices(&machine.receive(4, end(0, 0, &longer))), refused(4, Refusal::Path));
    assert_eq!(notices(&machine.receive(4, end(0, 0, &longest))), ended(4, 0, &longest));
}

#[test]
fn a_walk_that_names_a_contact_is_refused() {
    let (from, contact) = (peer_at(4, 1), peer_at(5, 0));
    let mut machine = Machine::new(peer_at(0, 1), [peer_at(1, 1)], RandomWalk::new(walking()));
    let refused = refused(from, Refusal::NamesNobody);
    for (origin, path) in [(contact, vec![]), (peer_at(9, 1), vec![contact])] {
        let effects = machine.receive(from, walk(hop(origin, 3, 2), 5, &path));
        assert_eq!(notices(&effects), refused);
        assert!(sent(&effects).is_empty());
    }
    machine.ask(ask(3));
    assert_eq!(notices(&machine.receive(from, end(0, 0, &[contact]))), refused);
    let path = [peer_at(9, 1)];
    assert_eq!(notices(&machine.receive(from, end(0, 0, &path))), ended(from, 0, &path));
}

#[test]
fn without_paths_none_is_reported() {
    let mut machine = among(&[1], Settings { path: 0, ..walking() });
    let effects = machine.receive(4, walk(hop(9, 3, 2), 5, &[]));
    assert_eq!(sent(&effects)[1].1, walk(hop(9, 3, 1), 1, &[]));
    let effects = machine.receive(4, walk(hop(9, 4, 2), 5, &[4]));
    assert_eq!(notices(&effects), refused(4, Refusal::Path));
}

#[test]
fn no_path_is_longer_than_a_message_can_hold_whatever_the_settings_say() {
    let mut machine = among(&[1], Settings { path: 255, ..walking() });
    let path: Vec<u32> = (0..MAX_PATH as u32).collect();
    let effects = machine.receive(4, walk(hop(9, 3, 2), 5, &path));
    assert_eq!(sent(&effects)[1].1, walk(hop(9, 3, 1), 1, &path));
}

#[test]
fn the_longest_path_fits_into_a_datagram() {
    let path: Vec<SocketPeer> = (0..MAX_PATH).map(|index| longest_peer(index as u16)).collect();
    let label = Label::new(&"x".repeat(MAX_LABEL)).expect("short enough");
    let header = Header { label, from: Epoch(u64::MAX), to: Epoch(u64::MAX) };
    let longest = Hop { origin: path[0], number: u16::MAX, left: 255 };
    let stacks = 2;
    for message in [walk(longest, u32::MAX, &path), end(u16::MAX, 255, &path)] {
        let mut frame = Vec::new();
        encode_frame(&header, &message, &mut frame);
        assert!(frame.len() + stacks <= DEFAULT_MAX_DATAGRAM, "{}", frame.len());
        let read = decode_frame::<Message<SocketPeer>>(&label, &frame.into());
        assert_eq!(read.expect("a frame").1, message);
    }
}

#[test]
fn a_hop_that_is_sent_again_is_acknowledged_again_and_not_taken_twice() {
    let mut machine = among(&[1], walking());
    machine.receive(4, walk(hop(9, 3, 2), 5, &[]));
    let again = machine.receive(4, walk(hop(9, 3, 2), 5, &[]));
    assert_eq!(sent(&again), [(vec![4], Message::Taken(hop(9, 3, 2)))]);
    assert_eq!(sent(&machine.receive(5, walk(hop(9, 3, 2), 5, &[]))).len(), 2, "of another");
    assert_eq!(sent(&machine.receive(4, walk(hop(9, 3, 1), 5, &[]))).len(), 2, "another hop");
    assert_eq!(sent(&machine.receive(4, walk(hop(9, 4, 2), 5, &[]))).len(), 2, "another walk");
    assert_eq!(machine.node.protocol.carried(), (4, 4));
}

#[test]
fn a_walk_for_which_there_is_no_room_is_not_acknowledged() {
    let mut machine = among(&[1], walking());
    for number in 0..4 {
        machine.receive(4, walk(hop(9, number, 2), 5, &[]));
    }
    let effects = machine.receive(4, walk(hop(9, 4, 2), 5, &[]));
    assert_eq!(notices(&effects), refused(4, Refusal::NoRoom));
    assert!(sent(&effects).is_empty());
    machine.receive(1, Message::Taken(hop(9, 0, 1)));
    assert_eq!(sent(&machine.receive(4, walk(hop(9, 4, 2), 5, &[]))).len(), 2);
    assert_eq!(machine.node.protocol.carried(), (4, 4), "the first is forgotten");
    let nowhere = Settings { carried: 0, ..walking() };
    let effects = among(&[1], nowhere).receive(4, walk(hop(9, 4, 2), 5, &[]));
    assert_eq!(notices(&effects), refused(4, Refusal::NoRoom));
}

#[test]
fn an_unacknowledged_hop_is_sent_again_then_to_another_neighbour_and_then_given_up() {
    let mut machine = among(&[1, 2], walking());
    let draw = [Draw::Subset { of: 2, got: Positions::from_iter([0]) }];
    machine.act(Event::Request(ask(3)), &mut Script::new(&draw));
    let hop = walk(hop(0, 0, 3), 2, &[]);
    assert!(sent(&tick(&mut machine)).is_empty(), "no whole period");
    assert_eq!(sent(&tick(&mut machine)), [(vec![1], hop.clone())]);
    assert_eq!(sent(&tick(&mut machine)), [(vec![2], hop.clone())], "a detour");
    assert_eq!(sent(&tick(&mut machine)), [(vec![2], hop)]);
    assert_eq!(machine.node.protocol.carried().0, 1);
    assert!(sent(&tick(&mut machine)).is_empty());
    assert_eq!(machine.node.protocol.carried().0, 0);
}

#[test]
fn without_another_neighbour_there_is_no_detour() {
    let mut machine = among(&[1], walking());
    machine.ask(ask(3));
    let sent: usize = (0..9).map(|_| sent(&tick(&mut machine)).len()).sum();
    assert_eq!(sent, 1, "again, and not elsewhere");
}

#[test]
fn an_end_is_sent_again_to_its_origin_alone() {
    let mut machine = among(&[1, 2], walking());
    machine.receive(4, walk(hop(9, 3, 1), 5, &[]));
    tick(&mut machine);
    assert_eq!(sent(&tick(&mut machine)), [(vec![9], end(3, 0, &[0]))]);
    assert!(sent(&tick(&mut machine)).is_empty());
    assert!(armed(&tick(&mut machine)).is_empty());
    machine.receive(4, walk(hop(9, 4, 1), 5, &[]));
    assert!(notices(&machine.receive(9, Message::Heard { number: 4 })).is_empty());
    assert_eq!(machine.node.protocol.carried().0, 0);
}

#[test]
fn retries_and_detours_may_be_as_many_as_there_are_numbers() {
    let settings = Settings { retries: 255, detours: 255, patience: 255, ..walking() };
    let mut machine = among(&[1, 2], settings);
    machine.act(Event::Request(ask(3)), &mut source(1));
    let mut resent = 0;
    let mut lost = 0;
    for _ in 0..70_000 {
        let effects = machine.act(Event::Timer(Period), &mut NoDraw);
        resent += sent(&effects).len();
        lost += notices(&effects).len();
        if armed(&effects).is_empty() {
            break;
        }
    }
    assert_eq!((resent, lost), (256 * 256 - 1, 1));
    assert_eq!(machine.node.protocol.carried().0, 0);
}

#[test]
fn unexpected_answers_are_refused() {
    let mut machine = among(&[1, 2], walking());
    let draw = [Draw::Subset { of: 2, got: Positions::from_iter([0]) }];
    machine.act(Event::Request(ask(3)), &mut Script::new(&draw));
    for (from, answer) in [
        (2, Message::Taken(hop(0, 0, 3))),
        (1, Message::Taken(hop(0, 1, 3))),
        (1, Message::Taken(hop(0, 0, 2))),
        (1, Message::Taken(hop(1, 0, 3))),
        (2, Message::Stays(hop(0, 0, 3))),
        (1, Message::Heard { number: 0 }),
    ] {
        assert_eq!(notices(&machine.receive(from, answer)), refused(from, Refusal::Unasked));
        assert_eq!(machine.node.protocol.carried().0, 1);
    }
    assert!(machine.receive(1, Message::Taken(hop(0, 0, 3))).is_empty());
    let late = machine.receive(1, Message::Taken(hop(0, 0, 3)));
    assert_eq!(notices(&late), refused(1, Refusal::Unasked));
}

#[test]
fn a_neighbour_that_was_replaced_can_no_longer_answer() {
    let mut machine = among(&[1, 2], Settings { retries: 0, ..walking() });
    let draw = [Draw::Subset { of: 2, got: Positions::from_iter([0]) }];
    let request = Request { mode: Mode::Metropolis, ..ask(3) };
    machine.act(Event::Request(request), &mut Script::new(&draw));
    tick(&mut machine);
    assert_eq!(sent(&tick(&mut machine))[0].0, [2], "a detour");
    for answer in [Message::Taken(hop(0, 0, 3)), Message::Stays(hop(0, 0, 3))] {
        assert_eq!(notices(&machine.receive(1, answer)), refused(1, Refusal::Unasked));
    }
    assert!(machine.receive(2, Message::Taken(hop(0, 0, 3))).is_empty());
}

/// Two copies of a walk have reached the same neighbour, which accepts only one.
#[test]
fn two_copies_of_a_walk_that_meet_become_one() {
    let mut machine = among(&[1], walking());
    machine.receive(4, walk(hop(9, 3, 3), 5, &[4]));
    machine.receive(5, walk(hop(9, 3, 3), 5, &[5]));
    assert_eq!(machine.node.protocol.carried().0, 2);
    assert!(machine.receive(1, Message::Taken(hop(9, 3, 2))).is_empty());
    assert_eq!(machine.node.protocol.carried().0, 0);
}

#[test]
fn if_a_walk_has_two_ends_the_first_counts() {
    let mut machine = among(&[1], walking());
    machine.ask(ask(3));
    assert_eq!(notices(&machine.receive(5, end(0, 0, &[]))), ended(5, 0, &[]));
    assert_eq!(notices(&machine.receive(6, end(0, 0, &[]))), refused(6, Refusal::Unasked));
}

#[test]
fn without_acknowledgements_no_hop_is_remembered() {
    let mut machine = among(&[1], unacknowledged());
    let effects = machine.receive(4, walk(hop(9, 3, 2), 5, &[]));
    assert_eq!(sent(&effects), [(vec![1], walk(hop(9, 3, 1), 1, &[0]))]);
    assert!(armed(&effects).is_empty());
    assert_eq!(sent(&machine.receive(4, walk(hop(9, 3, 2), 5, &[]))).len(), 1);
    assert_eq!(sent(&machine.receive(4, walk(hop(9, 3, 1), 5, &[]))), [(vec![9], end(3, 0, &[0]))]);
    assert_eq!(machine.node.protocol.carried(), (0, 0));
    machine.ask(ask(3));
    let effects = machine.receive(5, end(0, 0, &[]));
    assert!(sent(&effects).is_empty(), "and the end neither");
}

#[test]
fn every_walk_ends_or_is_reported_lost_after_patience_periods() {
    for patience in [0, 1, 9, 255] {
        let mut machine = among(&[1], Settings { patience, ..unacknowledged() });
        machine.ask(ask(3));
        for _ in 0..patience {
            let effects = tick(&mut machine);
            assert!(notices(&effects).is_empty());
            assert_eq!(armed(&effects), [(Period, Ticks(5))]);
        }
        let effects = tick(&mut machine);
        assert_eq!(notices(&effects), failed(Failure::Lost));
        assert!(armed(&effects).is_empty(), "nothing is awaited any more");
        assert_eq!(notices(&machine.receive(5, end(0, 0, &[]))), refused(5, Refusal::Unasked));
    }
}

#[test]
fn a_period_is_armed_again_when_something_is_awaited_again() {
    let mut machine = among(&[1], walking());
    machine.receive(4, walk(hop(9, 3, 2), 5, &[]));
    assert!(armed(&machine.receive(4, walk(hop(9, 4, 2), 5, &[]))).is_empty(), "one is under way");
    machine.receive(1, Message::Taken(hop(9, 3, 1)));
    machine.receive(1, Message::Taken(hop(9, 4, 1)));
    assert_eq!(armed(&machine.ask(ask(3))).len(), 1);
    assert_eq!(armed(&tick(&mut machine)).len(), 1);
}

#[test]
fn a_neighbour_of_greater_degree_accepts_a_walk_with_the_ratio_of_the_degrees() {
    for (got, answer) in
        [(true, Message::Taken(hop(9, 3, 2))), (false, Message::Stays(hop(9, 3, 2)))]
    {
        let mut machine = among(&[1, 2, 3], walking());
        let coin = Draw::Coin { bias: Bias::new(2, 3).expect("a probability"), got };
        let draws = [coin, Draw::Subset { of: 3, got: Positions::from_iter([0]) }];
        let mut script = Script::new(&draws[..if got { 2 } else { 1 }]);
        let event = Event::Message { from: 4, message: metropolis(2, 2) };
        let effects = machine.act(event, &mut script);
        assert!(script.was_followed());
        assert_eq!(sent(&effects)[0], (vec![4], answer.clone()));
        assert_eq!(sent(&effects).len(), if got { 2 } else { 1 });
        let again = sent(&machine.receive(4, metropolis(2, 2)));
        assert_eq!(again, [(vec![4], answer)], "it is not drawn again");
    }
}

#[test]
fn a_neighbour_of_smaller_or_equal_degree_accepts_every_walk_except_of_degree_0() {
    for degree in [1, 2, u32::MAX] {
        let effects = among(&[1], walking()).receive(4, metropolis(2, degree));
        assert_eq!(sent(&effects)[0].1, Message::Taken(hop(9, 3, 2)));
    }
    let effects = among(&[1], walking()).receive(4, metropolis(2, 0));
    assert_eq!(sent(&effects)[0].1, Message::Stays(hop(9, 3, 2)));
    let effects = among(&[], walking()).receive(4, metropolis(2, 0));
    assert_eq!(sent(&effects)[1], (vec![9], end(3, 1, &[0])));
}

#[test]
fn a_walk_that_stays_has_taken_a_hop() {
    let mut machine = among(&[1], unacknowledged());
    machine.ask(Request { mode: Mode::Metropolis, ..ask(2) });
    let effects = machine.receive(1, Message::Stays(hop(0, 0, 2)));
    let stayed = Walk { hop: hop(0, 0, 1), mode: Mode::Metropolis, degree: 1, path: vec![0] };
    assert_eq!(sent(&effects), [(vec![1], Message::Walk(stayed))]);
    let effects = machine.receive(1, Message::Stays(hop(0, 0, 1)));
    assert_eq!(notices(&effects), ended(0, 0, &[0, 0]));
}

#[test]
fn a_plain_walk_cannot_stay() {
    let mut machine = among(&[1], walking());
    machine.ask(ask(3));
    let effects = machine.receive(1, Message::Stays(hop(0, 0, 3)));
    assert_eq!(notices(&effects), refused(1, Refusal::Unasked));
    assert!(sent(&effects).is_empty());
}

#[test]
fn a_contact_that_accepts_a_walk_is_recognised_and_an_earlier_incarnation_is_not() {
    let me = peer_at(1, 5);
    let mut machine: Walking<SocketPeer> =
        Machine::with_capacity(me, [peer_at(2, 0)], 3, RandomWalk::new(walking()));
    machine.ask(ask(3));
    assert!(machine.receive(peer_at(2, 7), Message::Taken(hop(me, 0, 3))).is_empty());
    assert_eq!(machine.neighbors(), [peer_at(2, 7)]);
    machine.ask(ask(3));
    let effects = machine.receive(peer_at(2, 6), Message::Taken(hop(me, 1, 3)));
    assert_eq!(notices(&effects), refused(peer_at(2, 6), Refusal::Unasked));
}

#[test]
fn a_restarted_origin_ignores_the_walks_of_its_earlier_incarnation() {
    let mut machine: Walking<SocketPeer> =
        Machine::with_capacity(peer_at(1, 5), [peer_at(2, 7)], 3, RandomWalk::new(walking()));
    let effects = machine.receive(peer_at(2, 7), walk(hop(peer_at(1, 4), 0, 1), 1, &[]));
    assert_eq!(sent(&effects)[1], (vec![peer_at(1, 4)], end(0, 0, &[peer_at(1, 5)])));
    let heard = Message::Heard { number: 0 };
    let effects = machine.receive(peer_at(1, 3), heard);
    assert_eq!(notices(&effects), refused(peer_at(1, 3), Refusal::Unasked));
}
