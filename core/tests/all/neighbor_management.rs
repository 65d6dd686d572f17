//! Neighbour management: pings, replacements, and nodes that leave.

use rumormill_contract::{Draw, Effect, Event, Peer, Positions, Script, SocketPeer, Ticks};
use rumormill_protocols::protocols::neighbor_management::{
    Message, NeighborManagement, Notice, Period, Refusal, Request, Settings,
};

use crate::common::{Machine, NoDraw, armed, managed, notices, peer_at, sent, sorted};

type Managed<P> = Machine<P, NeighborManagement<P>>;

/// A started node with these neighbours, and capacity for five.
fn among<P: Peer>(me: P, neighbors: &[P], contacts: &[P], settings: Settings) -> Managed<P> {
    let layer = NeighborManagement::new(settings, contacts.to_vec());
    let mut machine = Machine::with_capacity(me, neighbors.iter().copied(), 5, layer);
    machine.start();
    machine
}

/// Two layers over the same view.
mod managers {
    use rumormill_contract::{Never, Route, stack};

    use super::{NeighborManagement, Notice, Peer};

    stack! {
        pub(crate) struct Managers<P> notifies Never {
            first: First(NeighborManagement<P>) => tell_nobody,
            second: Second(NeighborManagement<P>) => tell_nobody,
        }
    }

    fn tell_nobody<P: Peer>(_: Notice<P>) -> Route<Request<P>, Never> {
        Route::Nowhere
    }
}

/// A node that has as many neighbours as it wants.
fn content(neighbors: &[u32]) -> Managed<u32> {
    among(0_u32, neighbors, &[], managed(neighbors.len() as u32))
}

fn tick<P: Peer>(machine: &mut Managed<P>) -> Vec<Effect<'static, P, NeighborManagement<P>>> {
    machine.act(Event::Timer(Period), &mut NoDraw)
}

fn refused<P: Peer>(from: P, refusal: Refusal) -> [Notice<P>; 1] {
    [Notice::Refused { from, refusal }]
}

fn pinged<P: Peer>(effects: &[Effect<'_, P, NeighborManagement<P>>]) -> Vec<P> {
    let pings = sent(effects).into_iter().filter(|(_, message)| *message == Message::Ping);
    sorted(pings.flat_map(|(to, _)| to))
}

fn subset(of: u32, got: &[u32]) -> Draw {
    Draw::Subset { of, got: got.iter().copied().collect::<Positions>() }
}

#[test]
fn each_neighbour_is_pinged_in_each_period() {
    let layer = NeighborManagement::new(managed(2), vec![]);
    let mut machine = Machine::new(0_u32, 1..3, layer);
    assert_eq!(armed(&machine.start()), [(Period, Ticks(10))]);
    for _ in 0..2 {
        let effects = tick(&mut machine);
        assert_eq!(armed(&effects), [(Period, Ticks(10))]);
        assert_eq!(pinged(&effects), [1, 2]);
    }
}

#[test]
fn every_ping_is_answered() {
    let effects = content(&[1]).receive(7, Message::Ping);
    assert_eq!(sent(&effects), [(vec![7], Message::Pong)]);
    assert!(notices(&effects).is_empty());
}

#[test]
fn a_neighbour_fails_after_patience_unanswered_pings() {
    for patience in [1, 2, 255] {
        let settings = Settings { patience, ..managed(2) };
        let mut machine = among(0_u32, &[1, 2], &[], settings);
        for _ in 0..patience {
            assert_eq!(pinged(&tick(&mut machine)), [1, 2]);
            machine.receive(2, Message::Pong);
        }
        let effects = tick(&mut machine);
        assert_eq!(notices(&effects)[0], Notice::Failed(1));
        assert_eq!(pinged(&effects), [2]);
        machine.receive(2, Message::Pong);
        assert_eq!(machine.neighbors(), [2]);
        assert_eq!(pinged(&tick(&mut machine)), [1, 2], "it is tried again");
    }
}

#[test]
fn a_failed_peer_that_answers_replaces_a_neighbour() {
    let settings = Settings { patience: 1, ..managed(2) };
    let mut machine = among(0_u32, &[1, 2], &[], settings);
    tick(&mut machine);
    machine.receive(2, Message::Pong);
    assert!(notices(&tick(&mut machine)).contains(&Notice::Failed(1)));
    machine.receive(2, Message::Pong);
    machine.ask(Request::Candidate(3));
    assert_eq!(machine.neighbors(), [2, 3]);
    assert_eq!(pinged(&tick(&mut machine)), [1, 2, 3]);
    let leaves = [subset(2, &[0])];
    machine.act(Event::Message { from: 1, message: Message::Pong }, &mut Script::new(&leaves));
    assert_eq!(machine.neighbors(), [1, 3]);
    machine.receive(3, Message::Pong);
    assert_eq!(pinged(&tick(&mut machine)), [1, 3], "all failed peers have answered");
}

#[test]
fn a_failed_peer_is_pinged_in_any_incarnation() {
    let settings = Settings { patience: 1, ..managed(2) };
    let mut machine = among(peer_at(1, 1), &[peer_at(2, 5), peer_at(3, 5)], &[], settings);
    tick(&mut machine);
    machine.receive(peer_at(3, 5), Message::Pong);
    assert!(notices(&tick(&mut machine)).contains(&Notice::Failed(peer_at(2, 5))));
    machine.receive(peer_at(3, 5), Message::Pong);
    assert_eq!(pinged(&tick(&mut machine)), [peer_at(2, 0), peer_at(3, 5)]);
    machine.receive(peer_at(2, 6), Message::Pong);
    assert_eq!(machine.neighbors(), [peer_at(2, 6), peer_at(3, 5)], "it was restarted");
}

/// Two neighbours: the first has answered, and the second has not. A failed peer that answers has
/// replaced one of them. There is room for one acquaintance.
fn displaced_among<P: Peer>([me, failed, first, second]: [P; 4], which: u32) -> Managed<P> {
    let settings = Settings { patience: 1, acquaintances: 1, ..managed(2) };
    let mut machine = among(me, &[failed, first], &[], settings);
    tick(&mut machine);
    machine.receive(first, Message::Pong);
    tick(&mut machine);
    machine.receive(first, Message::Pong);
    machine.ask(Request::Candidate(second));
    tick(&mut machine);
    let leaves = [subset(2, &[which])];
    let answer = Event::Message { from: failed, message: Message::Pong };
    machine.act(answer, &mut Script::new(&leaves));
    machine
}

fn displaced(which: u32) -> Managed<u32> {
    displaced_among([0, 1, 2, 3], which)
}

#[test]
fn a_neighbour_that_has_answered_and_was_given_away_becomes_an_acquaintance() {
    let machine = displaced(0);
    assert_eq!(machine.neighbors(), [1, 3]);
    assert_eq!(machine.node.protocol.acquaintances(), [2]);
    let machine = displaced(1);
    assert_eq!(machine.neighbors(), [1, 2]);
    assert!(machine.node.protocol.acquaintances().is_empty(), "it had not answered");
}

#[test]
fn a_failed_neighbour_does_not_become_an_acquaintance() {
    let mut machine = content(&[1]);
    tick(&mut machine);
    machine.receive(1, Message::Pong);
    tick(&mut machine);
    tick(&mut machine);
    assert_eq!(notices(&tick(&mut machine)), [Notice::Failed(1)]);
    assert!(machine.node.protocol.acquaintances().is_empty());
}

#[test]
fn a_restarted_neighbour_does_not_displace_an_acquaintance() {
    let lives = [0, 1, 2, 3].map(|index| peer_at(index, 1));
    let mut machine = displaced_among(lives, 0);
    machine.receive(lives[3], Message::Pong);
    machine.receive(peer_at(3, 2), Message::Ping);
    assert_eq!(machine.neighbors(), [lives[1], peer_at(3, 2)]);
    assert_eq!(machine.node.protocol.acquaintances(), [lives[2]]);
}

#[test]
fn a_process_with_an_empty_view_pings_an_acquaintance() {
    let mut machine = displaced(0);
    tick(&mut machine);
    assert_eq!(notices(&tick(&mut machine)).last(), Some(&Notice::Failed(1)));
    assert_eq!(machine.node.protocol.acquaintances(), [2], "a failed neighbour is none");
    let draws = [subset(2, &[0])];
    let effects = machine.act(Event::Timer(Period), &mut Script::new(&draws));
    assert_eq!(pinged(&effects), [2, 3]);
    machine.receive(2, Message::Pong);
    assert_eq!(machine.neighbors(), [2]);
    assert!(machine.node.protocol.acquaintances().is_empty());
}

#[test]
fn an_answer_ends_the_silence() {
    let mut machine = content(&[1]);
    for _ in 0..10 {
        tick(&mut machine);
        assert!(notices(&tick(&mut machine)).is_empty());
        assert!(machine.receive(1, Message::Pong).is_empty());
    }
}

#[test]
fn a_ping_of_a_neighbour_is_no_answer() {
    let mut machine = content(&[1]);
    for _ in 0..2 {
        tick(&mut machine);
        machine.receive(1, Message::Ping);
    }
    assert_eq!(notices(&tick(&mut machine))[0], Notice::Failed(1));
}

#[test]
fn a_new_neighbour_has_not_been_silent_yet() {
    let mut machine = among(0_u32, &[1], &[], managed(2));
    tick(&mut machine);
    machine.ask(Request::Candidate(2));
    assert_eq!(machine.receive(2, Message::Pong).len(), 1, "it was not pinged");
    tick(&mut machine);
    assert!(notices(&tick(&mut machine)).contains(&Notice::Failed(1)));
    assert!(notices(&tick(&mut machine)).contains(&Notice::Failed(2)));
}

#[test]
fn an_unexpected_pong_is_refused() {
    let mut machine = content(&[1]);
    assert_eq!(notices(&machine.receive(1, Message::Pong)), refused(1, Refusal::Unasked));
    tick(&mut machine);
    assert_eq!(notices(&machine.receive(7, Message::Pong)), refused(7, Refusal::Unasked));
    assert!(machine.receive(1, Message::Pong).is_empty());
    assert_eq!(notices(&machine.receive(1, Message::Pong)), refused(1, Refusal::Unasked));
}

#[test]
fn a_failed_peer_is_not_accepted_as_a_candidate() {
    let mut machine = among(0_u32, &[1, 2], &[], managed(2));
    tick(&mut machine);
    machine.receive(2, Message::Pong);
    tick(&mut machine);
    machine.receive(2, Message::Pong);
    assert!(notices(&tick(&mut machine)).contains(&Notice::Failed(1)));
    machine.ask(Request::Candidate(1));
    assert_eq!(machine.neighbors(), [2]);
    machine.receive(1, Message::Ping);
    machine.ask(Request::Candidate(1));
    assert_eq!(machine.neighbors(), [1, 2]);
}

/// The seed is node 9, and its first incarnation answers.
#[test]
fn after_failing_searches_a_contact_is_pinged_and_added_when_it_answers() {
    let (me, friend, contact) =
        (peer_at(0, 1), peer_at(1, 1), SocketPeer::contact(peer_at(9, 1).address()));
    let mut machine = among(me, &[friend], &[contact], managed(2));
    let period = |machine: &mut Managed<SocketPeer>| {
        let pings = pinged(&tick(machine));
        machine.receive(friend, Message::Pong);
        machine.ask(Request::NotFound);
        pings
    };
    assert_eq!([(); 2].map(|()| period(&mut machine)), [[friend], [friend]]);
    assert_eq!(sorted(period(&mut machine)), sorted([friend, contact]));
    assert_eq!(machine.neighbors(), [friend], "it has not answered");
    assert_eq!(period(&mut machine).len(), 2, "it is asked again");
    assert!(notices(&machine.receive(peer_at(9, 1), Message::Pong)).is_empty());
    assert_eq!(machine.neighbors(), [friend, peer_at(9, 1)]);
    assert_eq!(
        notices(&machine.receive(peer_at(9, 1), Message::Pong)),
        refused(peer_at(9, 1), Refusal::Unasked)
    );
}

#[test]
fn contacts_are_not_pinged_if_they_are_neighbours_or_the_view_is_full() {
    for (neighbors, contacts, degree) in
        [(vec![1, 2], [2], 3), (vec![1, 2], [3], 2), (vec![1], [0], 2)]
    {
        let mut machine = among(0_u32, &neighbors, &contacts, managed(degree));
        for _ in 0..5 {
            assert_eq!(pinged(&tick(&mut machine)), neighbors);
            neighbors.iter().for_each(|&peer| drop(machine.receive(peer, Message::Pong)));
            machine.ask(Request::NotFound);
        }
    }
}

#[test]
fn one_search_runs_for_each_missing_neighbour() {
    let settings = Settings { patience: 9, ..managed(4) };
    let mut machine = among(0_u32, &[1], &[], settings);
    assert_eq!(notices(&tick(&mut machine)), [Notice::Wanted, Notice::Wanted]);
    assert!(notices(&tick(&mut machine)).is_empty());
    assert_eq!(machine.node.protocol.searches(), 2);
    machine.ask(Request::NotFound);
    machine.receive(1, Message::Pong);
    assert_eq!(notices(&tick(&mut machine)), [Notice::Wanted], "in a later period");
    machine.ask(Request::Candidate(2));
    machine.ask(Request::Candidate(3));
    assert_eq!(machine.neighbors(), [1, 2, 3]);
    assert_eq!(notices(&tick(&mut machine)), [Notice::Wanted], "one is missing");
    machine.ask(Request::Candidate(4));
    assert_eq!(machine.node.protocol.searches(), 0);
}

#[test]
fn after_failing_searches_only_one_runs_at_a_time() {
    let mut machine = among(0_u32, &[1], &[], managed(4));
    let mut period = || {
        let wanted = notices(&tick(&mut machine)).len();
        machine.receive(1, Message::Pong);
        (0..wanted).for_each(|_| drop(machine.ask(Request::NotFound)));
        wanted
    };
    assert_eq!([(); 4].map(|()| period()), [2, 2, 1, 1]);
    machine.ask(Request::Candidate(2));
    assert_eq!(notices(&tick(&mut machine)), [Notice::Wanted, Notice::Wanted], "one was found");
}

#[test]
fn answers_without_a_search_do_not_lower_the_count_below_0() {
    let mut machine = among(0_u32, &[1], &[], managed(3));
    machine.ask(Request::NotFound);
    machine.ask(Request::Candidate(2));
    assert_eq!((machine.node.protocol.searches(), machine.neighbors()), (0, vec![1, 2]));
}

#[test]
fn a_known_or_surplus_candidate_or_the_process_itself_is_not_added() {
    let mut machine = among(0_u32, &[1], &[], managed(2));
    for peer in [0, 1] {
        assert!(machine.ask(Request::Candidate(peer)).is_empty());
    }
    machine.ask(Request::Candidate(2));
    machine.ask(Request::Candidate(3));
    assert_eq!(machine.neighbors(), [1, 2]);
}

#[test]
fn no_more_are_wanted_than_the_view_holds() {
    let mut machine = among(0_u32, &[1, 2, 3, 4, 5], &[], managed(u32::MAX));
    assert!(notices(&tick(&mut machine)).is_empty());
}

#[test]
fn as_many_searches_as_there_can_be_are_counted() {
    let settings = Settings { searches: 255, ..managed(u32::MAX) };
    let layer = NeighborManagement::new(settings, vec![]);
    let mut machine = Machine::with_capacity(0_u32, [1], 1000, layer);
    machine.start();
    assert_eq!(notices(&tick(&mut machine)).len(), 255);
    assert_eq!(notices(&tick(&mut machine)).len(), 0);
}

#[test]
fn a_process_with_an_empty_view_adds_contacts_and_searches_for_more() {
    let mut machine = among(0_u32, &[], &[1, 2], managed(3));
    assert_eq!(machine.neighbors(), [1, 2]);
    assert_eq!(notices(&tick(&mut machine)), [Notice::Wanted]);
    assert_eq!(among(0_u32, &[3], &[1, 2], managed(3)).neighbors(), [3]);
}

#[test]
fn a_contact_that_another_layer_adds_at_the_start_is_one_neighbour() {
    let layer = |contacts| NeighborManagement::new(managed(1), contacts);
    let managers = managers::Managers { first: layer(vec![1]), second: layer(vec![]) };
    let mut machine = Machine::with_capacity(0_u32, [], 5, managers);
    machine.start();
    assert!(machine.node.protocol.second.neighbors().eq([1]));
}

#[test]
fn no_more_contacts_are_drawn_than_neighbours_are_wanted() {
    let layer = NeighborManagement::new(managed(2), vec![1, 2, 3]);
    let mut machine = Machine::with_capacity(0_u32, [], 5, layer);
    machine.act(Event::Start, &mut Script::new(&[subset(3, &[0, 2])]));
    assert_eq!(machine.neighbors(), [1, 3]);
}

#[test]
fn a_seed_with_itself_as_its_only_contact_does_not_search() {
    let mut machine = among(0_u32, &[], &[0], managed(3));
    assert!(machine.neighbors().is_empty());
    let effects = tick(&mut machine);
    assert!(notices(&effects).is_empty() && sent(&effects).is_empty());
}

#[test]
fn a_process_that_lost_all_neighbours_adds_contacts_and_pings_failed_peers() {
    let mut machine = among(0_u32, &[1, 2], &[9], managed(2));
    tick(&mut machine);
    tick(&mut machine);
    assert_eq!(notices(&tick(&mut machine)), [Notice::Failed(1), Notice::Failed(2)]);
    let draws = [subset(2, &[1])];
    let effects = machine.act(Event::Timer(Period), &mut Script::new(&draws));
    assert_eq!((notices(&effects), pinged(&effects)), (vec![Notice::Wanted], vec![2]));
    assert_eq!(machine.neighbors(), [9]);
    assert!(machine.receive(2, Message::Pong).is_empty());
    assert_eq!(machine.neighbors(), [2, 9]);
}

#[test]
fn a_contact_is_recognised_when_it_answers() {
    let mut machine = among(peer_at(1, 5), &[], &[peer_at(2, 0)], managed(1));
    assert_eq!(pinged(&tick(&mut machine)), [peer_at(2, 0)]);
    tick(&mut machine);
    assert!(machine.receive(peer_at(2, 7), Message::Pong).is_empty());
    assert_eq!(machine.neighbors(), [peer_at(2, 7)]);
    assert_eq!(pinged(&tick(&mut machine)), [peer_at(2, 7)]);
    assert!(notices(&tick(&mut machine)).is_empty(), "it has answered");
}

#[test]
fn the_answer_of_an_earlier_incarnation_does_not_count_for_the_later() {
    let mut machine = among(peer_at(1, 5), &[peer_at(2, 7)], &[], managed(1));
    tick(&mut machine);
    let effects = machine.receive(peer_at(2, 6), Message::Pong);
    assert_eq!(notices(&effects), refused(peer_at(2, 6), Refusal::Unasked));
    let effects = machine.receive(peer_at(2, 6), Message::Leave { instead: None });
    assert_eq!(notices(&effects), refused(peer_at(2, 6), Refusal::NoNeighbor));
    assert_eq!(machine.neighbors(), [peer_at(2, 7)]);
}

#[test]
fn a_leaving_neighbour_is_replaced_by_the_peer_that_it_names() {
    let mut machine = content(&[1, 2]);
    let effects = machine.receive(1, Message::Leave { instead: Some(3) });
    assert_eq!(notices(&effects), [Notice::Left(1)]);
    assert_eq!(machine.neighbors(), [2, 3]);
    let effects = machine.receive(2, Message::Leave { instead: None });
    assert_eq!(notices(&effects), [Notice::Left(2)]);
    assert_eq!(machine.neighbors(), [3]);
}

#[test]
fn a_replacement_that_is_known_or_the_receiver_or_the_leaver_is_not_added() {
    for (heir, left) in [(0, vec![2]), (2, vec![2])] {
        let mut machine = content(&[1, 2]);
        machine.receive(1, Message::Leave { instead: Some(heir) });
        assert_eq!(machine.neighbors(), left);
    }
}

#[test]
fn a_leave_of_an_unknown_peer_is_refused_and_its_replacement_not_added() {
    let mut machine = among(0_u32, &[1], &[], managed(3));
    let effects = machine.receive(7, Message::Leave { instead: Some(8) });
    assert_eq!(notices(&effects), refused(7, Refusal::NoNeighbor));
    assert_eq!(machine.neighbors(), [1]);
}

#[test]
fn a_contact_or_a_later_incarnation_of_a_neighbour_is_not_accepted_as_a_replacement() {
    let neighbors = [peer_at(2, 1), peer_at(3, 1), peer_at(4, 1)];
    let mut machine = among(peer_at(1, 1), &neighbors, &[], managed(3));
    let from = peer_at(2, 1);
    let effects = machine.receive(from, Message::Leave { instead: Some(peer_at(5, 0)) });
    let refusal = Notice::Refused { from, refusal: Refusal::NamesNobody };
    assert_eq!(notices(&effects), [Notice::Left(from), refusal]);
    machine.receive(peer_at(3, 1), Message::Leave { instead: Some(peer_at(4, 9)) });
    assert_eq!(machine.neighbors(), [peer_at(4, 1)]);
}

#[test]
fn the_ping_of_an_earlier_incarnation_of_a_neighbour_is_answered_and_not_remembered() {
    let mut machine = among(peer_at(1, 1), &[peer_at(2, 5)], &[], managed(1));
    let effects = machine.receive(peer_at(2, 4), Message::Ping);
    assert_eq!(sent(&effects), [(vec![peer_at(2, 4)], Message::Pong)]);
    assert_eq!(notices(&effects), refused(peer_at(2, 4), Refusal::EarlierLife));
    assert_eq!(machine.node.protocol.watchers(), 0);
}

#[test]
fn a_process_that_has_pinged_may_leave_without_being_a_neighbour() {
    let mut machine = content(&[1]);
    machine.receive(7, Message::Ping);
    assert!(machine.receive(7, Message::Leave { instead: Some(8) }).is_empty());
    assert_eq!((machine.node.protocol.watchers(), machine.neighbors()), (0, vec![1]));
}

#[test]
fn on_leaving_pinging_processes_get_a_replacement_and_other_neighbours_do_not() {
    let mut machine = content(&[1, 2, 3]);
    machine.receive(1, Message::Ping);
    machine.receive(8, Message::Ping);
    let heirs = [subset(2, &[1]), subset(3, &[0])];
    let effects = machine.act(Event::Request(Request::Leave), &mut Script::new(&heirs));
    assert_eq!(
        sent(&effects),
        [
            (vec![1], Message::Leave { instead: Some(3) }),
            (vec![8], Message::Leave { instead: Some(1) }),
            (vec![2, 3], Message::Leave { instead: None }),
        ]
    );
}

/// Replacements are drawn, so the order of the pings does not matter.
#[test]
fn a_receiver_is_not_its_own_replacement_and_without_other_neighbours_there_is_none() {
    let mut machine = content(&[1]);
    machine.receive(1, Message::Ping);
    let effects = machine.ask(Request::Leave);
    assert_eq!(sent(&effects), [(vec![1], Message::Leave { instead: None })]);
    let effects = among(0_u32, &[], &[], managed(1)).ask(Request::Leave);
    assert!(effects.is_empty(), "there is no other process");
}

#[test]
fn on_leaving_all_neighbours_are_informed_in_a_view_of_any_size() {
    let layer = NeighborManagement::new(managed(100), vec![]);
    let mut machine = Machine::new(0_u32, 1..101, layer);
    machine.start();
    let notices: Vec<u32> =
        sent(&machine.ask(Request::Leave)).into_iter().flat_map(|s| s.0).collect();
    assert_eq!(notices, (1..101).collect::<Vec<_>>());
}

#[test]
fn pings_are_remembered_for_as_many_periods_as_patience_says() {
    for patience in [1, 2, 255] {
        let mut machine = among(0_u32, &[1], &[], Settings { patience, ..managed(1) });
        machine.receive(7, Message::Ping);
        for _ in 0..patience {
            tick(&mut machine);
            assert_eq!(machine.node.protocol.watchers(), 1);
        }
        tick(&mut machine);
        assert_eq!(machine.node.protocol.watchers(), 0);
    }
}

#[test]
fn more_pings_than_can_be_remembered_are_answered_and_refused() {
    let mut machine = content(&[1]);
    for from in 7..10 {
        assert!(notices(&machine.receive(from, Message::Ping)).is_empty());
        assert!(notices(&machine.receive(from, Message::Ping)).is_empty(), "known");
    }
    let effects = machine.receive(10, Message::Ping);
    assert_eq!(sent(&effects), [(vec![10], Message::Pong)]);
    assert_eq!(notices(&effects), refused(10, Refusal::TooManyWatchers));
    let mut forgetful = among(0_u32, &[1], &[], Settings { watchers: 0, ..managed(1) });
    assert!(notices(&forgetful.receive(7, Message::Ping)).is_empty(), "the limit is 0");
}

#[test]
fn on_leaving_only_the_latest_incarnation_of_an_address_is_informed() {
    let mut machine = among(peer_at(1, 1), &[], &[], managed(1));
    let reasons = [5, 4, 6].map(|epoch| {
        let effects = machine.receive(peer_at(2, epoch), Message::Ping);
        assert_eq!(sent(&effects), [(vec![peer_at(2, epoch)], Message::Pong)]);
        notices(&effects)
    });
    assert_eq!(reasons, [vec![], refused(peer_at(2, 4), Refusal::EarlierLife).to_vec(), vec![]]);
    assert_eq!(machine.node.protocol.watchers(), 1);
    let effects = machine.ask(Request::Leave);
    let farewell = Message::<SocketPeer>::Leave { instead: None };
    assert_eq!(sent(&effects), [(vec![peer_at(2, 6)], farewell)]);
}

/// A view may be larger than the number of changes in one step.
#[test]
fn failures_beyond_the_changes_of_a_step_follow_in_the_next_period() {
    let layer = NeighborManagement::new(Settings { patience: 1, ..managed(0) }, vec![]);
    let mut machine = Machine::new(0_u32, 1..51, layer);
    machine.start();
    tick(&mut machine);
    assert_eq!((notices(&tick(&mut machine)).len(), machine.effects.overflow()), (32, 18));
    let one_of_those = Draw::Subset { of: 32, got: [0].into_iter().collect::<Positions>() };
    let rest = machine.act(Event::Timer(Period), &mut Script::new(&[one_of_those]));
    assert_eq!((notices(&rest).len(), machine.effects.overflow()), (18, 0));
}
