//! CYCLON: exchanges, ages, replaced entries, overlapping exchanges and forged messages.

use std::net::{Ipv6Addr, SocketAddr};
use std::num::NonZeroU16;

use rumormill_contract::wire::encode_message;
use rumormill_contract::{Draw, Effect, Epoch, Event, Peer, Positions, Script, SocketPeer, Ticks};
use rumormill_protocols::protocols::cyclon::{
    Cyclon, Entries, Entry, MAX_LENGTH, Message, Mode, Notice, Period, Refusal, Settings,
    entries_within,
};

use crate::common::{Machine, NoDraw, armed, notices, peer_at, sent, shuffling, sorted, source};

type Shuffling<P> = Machine<P, Cyclon<P>>;
type Effects<P> = Vec<Effect<'static, P, Cyclon<P>>>;

/// A started node with these neighbours, in a view of the given capacity.
fn among<P: Peer>(me: P, neighbors: &[P], capacity: u32, settings: Settings) -> Shuffling<P> {
    let mut machine =
        Machine::with_capacity(me, neighbors.iter().copied(), capacity, Cyclon::new(settings));
    machine.start();
    machine
}

/// A node with a full view of three neighbours.
fn full() -> Shuffling<u32> {
    among(0, &[1, 2, 3], 3, shuffling(Mode::Enhanced))
}

fn tick<P: Peer>(machine: &mut Shuffling<P>, draws: &[Draw]) -> Effects<P> {
    let mut script = Script::new(draws);
    let effects = machine.act(Event::Timer(Period), &mut script);
    assert!(script.was_followed());
    effects
}

fn receive<P: Peer>(
    machine: &mut Shuffling<P>,
    from: P,
    message: Message<P>,
    draws: &[Draw],
) -> Effects<P> {
    let mut script = Script::new(draws);
    let effects = machine.act(Event::Message { from, message }, &mut script);
    assert!(script.was_followed());
    effects
}

fn draw(of: u32, got: &[u32]) -> Draw {
    Draw::Subset { of, got: got.iter().copied().collect::<Positions>() }
}

fn entries<P: Peer>(entries: &[(P, u8)]) -> Entries<P> {
    entries.iter().map(|&(peer, age)| Entry { peer, age }).collect()
}

fn shuffle<P: Peer>(number: u16, list: &[(P, u8)]) -> Message<P> {
    Message::Shuffle { number, entries: entries(list) }
}

fn answer<P: Peer>(number: u16, list: &[(P, u8)]) -> Message<P> {
    Message::Answer { number, entries: entries(list) }
}

fn ages<P: Peer>(machine: &Shuffling<P>) -> Vec<(P, u8)> {
    sorted(machine.node.protocol.entries().iter().map(|entry| (entry.peer, entry.age)))
}

fn refused<P: Peer>(from: P, refusal: Refusal) -> [Notice<P>; 1] {
    [Notice::Refused { from, refusal }]
}

/// The partner of a shuffle, and its entries, sorted.
fn shuffled<P: Peer>(effects: &Effects<P>) -> (P, u16, Vec<(P, u8)>) {
    match &sent(effects)[..] {
        [(to, Message::Shuffle { number, entries })] => {
            let list = entries.iter().map(|entry| (entry.peer, entry.age));
            (to[0], *number, sorted(list))
        }
        other => panic!("{other:?}"),
    }
}

/// A node with a full view, whose three entries have the ages 7, 5 and 6.
fn aged() -> Shuffling<u32> {
    let mut machine = among(0, &[], 3, shuffling(Mode::Enhanced));
    machine.receive(9, shuffle(0, &[(1, 7), (2, 5), (3, 6)]));
    assert_eq!(ages(&machine), [(1, 7), (2, 5), (3, 6)]);
    machine
}

#[test]
fn the_timer_is_set_again_even_with_an_empty_view() {
    let mut machine: Shuffling<u32> =
        Machine::with_capacity(0, [], 3, Cyclon::new(shuffling(Mode::Enhanced)));
    assert_eq!(armed(&machine.start()), [(Period, Ticks(10))]);
    let effects = tick(&mut machine, &[]);
    assert_eq!((armed(&effects), effects.len()), (vec![(Period, Ticks(10))], 1));
}

#[test]
fn the_oldest_neighbour_receives_the_sender_and_others_and_all_ages_grow() {
    let (partner, number, list) = shuffled(&tick(&mut aged(), &[]));
    assert_eq!((partner, number, list), (1, 0, vec![(0, 0), (2, 6), (3, 7)]));
}

#[test]
fn the_partner_and_the_sent_entries_are_drawn() {
    let settings = Settings { length: 2, ..shuffling(Mode::Enhanced) };
    let mut machine = among(0_u32, &[1, 2, 3, 4], 4, settings);
    let (partner, _, list) = shuffled(&tick(&mut machine, &[draw(4, &[2]), draw(3, &[1])]));
    assert_eq!((partner, list.len()), (3, 2));
    assert!(list.contains(&(0, 0)) && !list.contains(&(3, 1)));
    let offer = machine.node.protocol.exchange().expect("an exchange");
    assert_eq!((offer.0, offer.1.len()), (3, 1));
}

#[test]
fn the_simple_mode_asks_any_neighbour_and_keeps_all_ages_at_0() {
    let mut machine = among(0_u32, &[1, 2, 3], 5, shuffling(Mode::Simple));
    receive(&mut machine, 4, shuffle(0, &[(4, 200)]), &[]);
    assert_eq!(ages(&machine)[3], (4, 0));
    let (_, _, list) = shuffled(&tick(&mut machine, &[draw(4, &[0]), draw(3, &[0, 1])]));
    assert!(list.iter().all(|(_, age)| *age == 0));
}

#[test]
fn ages_are_limited() {
    for max_age in [0, 1, 254, 255] {
        let settings = Settings { max_age, ..shuffling(Mode::Enhanced) };
        let mut machine = among(0_u32, &[], 3, settings);
        machine.receive(9, shuffle(0, &[(1, 255), (2, 0)]));
        assert_eq!(ages(&machine), [(1, max_age), (2, 0)]);
        machine.act(Event::Timer(Period), &mut source(1));
        assert_eq!(ages(&machine), [(1, max_age), (2, 1.min(max_age))]);
    }
}

#[test]
fn an_answer_omits_the_asker_and_is_drawn_before_entries_are_added() {
    let mut machine = among(0_u32, &[1, 2, 3, 4], 4, shuffling(Mode::Enhanced));
    let come = shuffle(5, &[(1, 0), (8, 3), (9, 4)]);
    let effects = receive(&mut machine, 1, come, &[draw(3, &[0, 1])]);
    assert_eq!(sent(&effects), [(vec![1], answer(5, &[(2, 0), (3, 0), (4, 0)]))]);
    let mut crowded = among(0_u32, &[1, 2, 3, 4, 5], 5, shuffling(Mode::Enhanced));
    let effects =
        receive(&mut crowded, 1, shuffle(5, &[(8, 3)]), &[draw(4, &[0, 1, 3]), draw(3, &[2])]);
    assert_eq!(sent(&effects)[0].0, [1]);
    assert_eq!(crowded.neighbors().len(), 5);
}

#[test]
fn received_entries_fill_empty_places_and_then_replace_sent_ones() {
    let mut machine = among(0_u32, &[1, 2], 4, shuffling(Mode::Enhanced));
    receive(&mut machine, 7, shuffle(0, &[(7, 0), (8, 3)]), &[]);
    assert_eq!(ages(&machine), [(1, 0), (2, 0), (7, 0), (8, 3)]);
    let mut machine = full();
    receive(&mut machine, 7, shuffle(0, &[(7, 0), (8, 3), (9, 4)]), &[]);
    assert_eq!(ages(&machine), [(7, 0), (8, 3), (9, 4)]);
}

#[test]
fn replaced_and_dropped_entries_are_drawn() {
    let mut machine = full();
    receive(&mut machine, 7, shuffle(0, &[(7, 0)]), &[draw(3, &[1])]);
    assert_eq!((machine.neighbors().len(), machine.neighbors().contains(&7)), (3, true));
    let mut machine = among(0_u32, &[1], 1, shuffling(Mode::Enhanced));
    receive(&mut machine, 7, shuffle(0, &[(7, 0), (8, 3), (9, 4)]), &[draw(3, &[2])]);
    assert_eq!(ages(&machine), [(9, 4)]);
    let mut machine = among(0_u32, &[], 0, shuffling(Mode::Enhanced));
    receive(&mut machine, 7, shuffle(0, &[(7, 0)]), &[]);
    assert!(machine.neighbors().is_empty(), "{:?}", machine.neighbors());
}

#[test]
fn the_process_itself_and_known_peers_are_skipped() {
    let mut machine = full();
    let effects = receive(&mut machine, 1, shuffle(0, &[(1, 0), (2, 9), (3, 9)]), &[]);
    assert!(notices(&effects).is_empty());
    assert_eq!(ages(&machine), [(1, 0), (2, 0), (3, 0)]);
    let me = peer_at(1, 5);
    let mut machine = among(me, &[peer_at(2, 1)], 3, shuffling(Mode::Enhanced));
    let other_lives = shuffle(0, &[(peer_at(3, 1), 0), (peer_at(1, 4), 0)]);
    let effects = receive(&mut machine, peer_at(3, 1), other_lives, &[]);
    assert!(notices(&effects).is_empty());
    assert_eq!(machine.neighbors(), [peer_at(2, 1), peer_at(3, 1)]);
}

#[test]
fn the_pointer_to_the_partner_is_reversed() {
    let mut machine = aged();
    tick(&mut machine, &[]);
    let effects = receive(&mut machine, 1, answer(0, &[(8, 3)]), &[]);
    assert!(effects.is_empty());
    assert_eq!(ages(&machine), [(2, 6), (3, 7), (8, 3)]);
    assert_eq!(machine.node.protocol.exchange(), None);
}

#[test]
fn after_the_partner_sent_entries_are_replaced() {
    let mut machine = aged();
    tick(&mut machine, &[]);
    receive(&mut machine, 1, answer(0, &[(7, 1), (8, 3), (9, 4)]), &[]);
    assert_eq!(ages(&machine), [(7, 1), (8, 3), (9, 4)]);
    let mut machine = aged();
    tick(&mut machine, &[]);
    receive(&mut machine, 1, answer(0, &[(7, 1), (8, 3)]), &[draw(2, &[0])]);
    assert_eq!(machine.neighbors().len(), 3);
    assert!(!machine.neighbors().contains(&1));
}

#[test]
fn entries_that_were_not_sent_are_not_replaced() {
    let settings = Settings { length: 1, ..shuffling(Mode::Enhanced) };
    let mut machine = among(0_u32, &[1, 2, 3], 3, settings);
    tick(&mut machine, &[draw(3, &[0])]);
    receive(&mut machine, 1, answer(0, &[(7, 1), (8, 3), (9, 4)]), &[draw(3, &[0])]);
    assert_eq!(machine.neighbors(), [2, 3, 7]);
}

/// Among three nodes that know each other, an answer has no new entry that could replace the
/// partner.
#[test]
fn a_partner_that_stays_gets_age_0_and_is_not_chosen_next() {
    let mut machine = among(0_u32, &[1, 2], 2, shuffling(Mode::Enhanced));
    let (first, number, _) = shuffled(&tick(&mut machine, &[draw(2, &[0])]));
    receive(&mut machine, first, answer(number, &[(3 - first, 1)]), &[]);
    assert_eq!(machine.neighbors(), [1, 2]);
    assert_eq!(ages(&machine), sorted([(first, 0), (3 - first, 1)]));
    let (second, ..) = shuffled(&tick(&mut machine, &[]));
    assert_eq!(second, 3 - first);
}

#[test]
fn a_partner_that_has_not_answered_by_the_next_period_is_removed() {
    let mut machine = aged();
    tick(&mut machine, &[]);
    let effects = tick(&mut machine, &[]);
    assert_eq!(notices(&effects), [Notice::Failed(1)]);
    assert_eq!(ages(&machine), [(2, 7), (3, 8)]);
    assert_eq!(shuffled(&effects).0, 3);
    let late = receive(&mut machine, 1, answer(0, &[(8, 3)]), &[]);
    assert_eq!(notices(&late), refused(1, Refusal::Unasked));
    assert_eq!(machine.neighbors(), [2, 3]);
}

#[test]
fn a_failed_peer_is_not_added_before_it_sends_a_message() {
    let mut machine = aged();
    tick(&mut machine, &[]);
    assert_eq!(notices(&tick(&mut machine, &[])), [Notice::Failed(1)]);
    assert!(notices(&machine.receive(9, shuffle(0, &[(1, 0), (8, 3)]))).is_empty());
    assert_eq!(machine.neighbors(), [2, 3, 8]);
    let mut machine = aged();
    tick(&mut machine, &[]);
    assert_eq!(notices(&tick(&mut machine, &[])), [Notice::Failed(1)]);
    machine.receive(1, shuffle(0, &[(1, 0)]));
    assert_eq!(machine.neighbors(), [1, 2, 3]);
}

#[test]
fn unexpected_answers_change_nothing() {
    let mut machine = aged();
    let forged = answer(0, &[(8, 3)]);
    assert_eq!(notices(&machine.receive(1, forged.clone())), refused(1, Refusal::Unasked));
    tick(&mut machine, &[]);
    assert_eq!(notices(&machine.receive(2, forged.clone())), refused(2, Refusal::Unasked));
    let old = machine.receive(1, answer(15, &[(8, 3)]));
    assert_eq!(notices(&old), refused(1, Refusal::Unasked));
    assert_eq!(machine.neighbors(), [1, 2, 3]);
    assert!(notices(&machine.receive(1, forged.clone())).is_empty());
    assert_eq!(notices(&machine.receive(1, forged)), refused(1, Refusal::Unasked), "once");
}

#[test]
fn numbers_are_reused() {
    for numbers in [1, 2, 65_535] {
        let numbers = NonZeroU16::new(numbers).expect("not 0");
        let settings = Settings { numbers, ..shuffling(Mode::Enhanced) };
        let mut machine = among(0_u32, &[1], 1, settings);
        for exchange in 0..=numbers.get() {
            let (_, number, _) = shuffled(&tick(&mut machine, &[]));
            assert_eq!(number, exchange % numbers);
            receive(&mut machine, 1, answer(number, &[]), &[]);
        }
    }
}

#[test]
fn entries_that_name_the_receiver_or_repeat_are_refused_and_the_rest_is_added() {
    let mut machine = among(0_u32, &[], 5, shuffling(Mode::Enhanced));
    let list = [(7, 0), (0, 3), (8, 1), (8, 2)];
    let effects = receive(&mut machine, 7, shuffle(0, &list), &[]);
    let repeated = Notice::Refused { from: 7, refusal: Refusal::Repeated };
    let named = Notice::Refused { from: 7, refusal: Refusal::NamesReceiver };
    assert_eq!(notices(&effects), [named, repeated.clone(), repeated]);
    assert_eq!(machine.neighbors(), [7], "two lives of one place are both refused");
    let mut machine = among(peer_at(1, 1), &[], 5, shuffling(Mode::Enhanced));
    let lives = [(peer_at(2, 1), 0), (peer_at(3, 1), 0), (peer_at(3, 2), 0)];
    let effects = receive(&mut machine, peer_at(2, 1), shuffle(0, &lives), &[]);
    assert_eq!(notices(&effects).len(), 2);
    assert_eq!(machine.neighbors(), [peer_at(2, 1)]);
}

#[test]
fn overlapping_exchanges_do_not_offer_the_same_entry_twice() {
    let settings = Settings { length: 2, ..shuffling(Mode::Enhanced) };
    let mut machine = among(0_u32, &[1, 2, 3], 3, settings);
    tick(&mut machine, &[draw(3, &[0]), draw(2, &[0])]);
    let (partner, offered) = machine.node.protocol.exchange().expect("an exchange");
    let offered = offered[0];
    let free = 6 - partner - offered;
    let effects = receive(&mut machine, 7, shuffle(4, &[(7, 0), (8, 0)]), &[draw(2, &[0])]);
    assert_eq!(sent(&effects), [(vec![7], answer(4, &[(free, 1)]))]);
    assert_eq!(machine.neighbors().len(), 3);
    assert!(machine.neighbors().contains(&partner) && machine.neighbors().contains(&offered));
}

#[test]
fn two_processes_that_shuffle_with_each_other_both_get_an_answer() {
    let mut one = among(0_u32, &[1, 2], 2, shuffling(Mode::Enhanced));
    let mut other = among(1_u32, &[0, 3], 2, shuffling(Mode::Enhanced));
    let to_other = sent(&tick(&mut one, &[draw(2, &[0])])).remove(0);
    let to_one = sent(&tick(&mut other, &[draw(2, &[0])])).remove(0);
    assert_eq!((&to_other.0[..], &to_one.0[..]), (&[1][..], &[0][..]));
    let from_other = receive(&mut other, 0, to_other.1, &[]);
    let from_one = receive(&mut one, 1, to_one.1, &[]);
    assert_eq!(sent(&from_one), [(vec![1], answer(0, &[]))], "all is on offer");
    receive(&mut one, 1, sent(&from_other).remove(0).1, &[]);
    receive(&mut other, 0, sent(&from_one).remove(0).1, &[]);
    assert_eq!((one.neighbors(), other.neighbors()), (vec![1, 2], vec![0, 3]));
    assert_eq!(one.node.protocol.exchange(), None);
}

#[test]
fn a_contact_is_recognised_when_it_answers_and_an_earlier_incarnation_is_not() {
    let me = peer_at(1, 5);
    let mut machine = among(me, &[peer_at(2, 0)], 1, shuffling(Mode::Enhanced));
    assert_eq!(shuffled(&tick(&mut machine, &[])).0, peer_at(2, 0));
    assert!(receive(&mut machine, peer_at(2, 7), answer(0, &[(peer_at(3, 1), 2)]), &[]).is_empty());
    assert_eq!(ages(&machine), [(peer_at(3, 1), 2)], "reversed");
    assert_eq!(shuffled(&tick(&mut machine, &[])).0, peer_at(3, 1));
    let effects = machine.receive(peer_at(3, 0), answer(1, &[]));
    assert_eq!(notices(&effects), refused(peer_at(3, 0), Refusal::Unasked));
}

#[test]
fn a_partner_that_restarted_and_does_not_answer_is_removed() {
    let mut machine = among(peer_at(1, 5), &[peer_at(2, 1)], 2, shuffling(Mode::Enhanced));
    tick(&mut machine, &[]);
    receive(&mut machine, peer_at(2, 2), shuffle(0, &[(peer_at(2, 2), 0)]), &[]);
    let effects = tick(&mut machine, &[]);
    assert!(notices(&effects).is_empty(), "its earlier life is in no view");
    assert_eq!(shuffled(&effects).0, peer_at(2, 2));
}

#[test]
fn an_entry_for_a_later_incarnation_replaces_no_neighbour() {
    let mut machine =
        among(peer_at(0, 1), &[peer_at(1, 1), peer_at(2, 1)], 9, shuffling(Mode::Enhanced));
    let made_up = shuffle(0, &[(peer_at(1, 9), 0), (peer_at(3, 2), 0)]);
    machine.act(Event::Message { from: peer_at(3, 2), message: made_up }, &mut source(1));
    assert_eq!(machine.neighbors(), [peer_at(1, 1), peer_at(2, 1), peer_at(3, 2)]);
}

#[test]
fn entries_for_contacts_or_an_earlier_incarnation_of_the_sender_are_refused_and_the_rest_is_added()
{
    let mut machine = among(peer_at(0, 1), &[peer_at(1, 3)], 9, shuffling(Mode::Enhanced));
    let earlier = peer_at(1, 2);
    let list = [(earlier, 0), (peer_at(2, 0), 0), (peer_at(3, 1), 0)];
    let event = Event::Message { from: earlier, message: shuffle(0, &list) };
    let effects = machine.act(event, &mut source(1));
    let reasons = [Refusal::EarlierLife, Refusal::NamesNobody];
    let refused = reasons.map(|refusal| Notice::Refused { from: earlier, refusal });
    assert_eq!(notices(&effects), refused);
    assert_eq!(machine.neighbors(), [peer_at(1, 3), peer_at(3, 1)]);
}

/// The sender is a later incarnation of a neighbour, and each entry replaces another one. No step
/// makes more changes to the view.
#[test]
fn the_longest_shuffle_overflows_nothing() {
    let length = MAX_LENGTH as u8;
    let settings = Settings { length, ..shuffling(Mode::Enhanced) };
    let neighbors: Vec<SocketPeer> = (1..=length + 1).map(|index| peer_at(index, 1)).collect();
    let mut machine = among(peer_at(0, 1), &neighbors, u32::from(length) + 1, settings);
    let strangers = 100..100 + length;
    let entries: Vec<(SocketPeer, u8)> = strangers.map(|index| (peer_at(index, 1), 0)).collect();
    let event = Event::Message { from: peer_at(1, 2), message: shuffle(0, &entries) };
    machine.act(event, &mut source(1));
    assert_eq!(machine.effects.overflow(), 0);
    let strangers = entries.iter().map(|&(peer, _)| peer);
    assert_eq!(machine.neighbors(), sorted(strangers.chain([peer_at(1, 2)])));
    assert_eq!(ages(&machine).len(), usize::from(length) + 1);
}

#[test]
fn a_length_out_of_range_is_the_nearest_in_it() {
    for (length, sent_entries) in [(0, 1), (1, 1), (255, MAX_LENGTH)] {
        let settings = Settings { length, ..shuffling(Mode::Enhanced) };
        let mut machine = among(0_u32, &Vec::from_iter(1..40), 40, settings);
        let effects = machine.act(Event::Timer(Period), &mut source(1));
        assert_eq!(shuffled(&effects).2.len(), sent_entries);
    }
}

#[test]
fn a_process_that_knows_only_the_asker_sends_an_empty_answer() {
    let mut machine = among(0_u32, &[7], 3, shuffling(Mode::Enhanced));
    let effects =
        machine.act(Event::Message { from: 7, message: shuffle(0, &[(7, 0)]) }, &mut NoDraw);
    assert_eq!(sent(&effects), [(vec![7], answer(0, &[]))]);
}

#[test]
fn entries_within_is_exact() {
    let last = SocketAddr::from((Ipv6Addr::from_bits(u128::MAX), u16::MAX));
    let entry = Entry { peer: SocketPeer::new(last, Epoch::LAST), age: u8::MAX };
    let size = |length: usize| {
        let entries = std::iter::repeat_n(entry, length).collect();
        let mut bytes = Vec::new();
        encode_message(&Message::Answer { number: u16::MAX, entries }, &mut bytes);
        bytes.len()
    };
    for length in 1..=MAX_LENGTH {
        let bytes = size(length);
        assert_eq!(usize::from(entries_within(bytes)), length);
        assert_eq!(usize::from(entries_within(bytes - 1)), (length - 1).max(1));
    }
    assert_eq!(usize::from(entries_within(usize::MAX)), MAX_LENGTH);
    assert_eq!(entries_within(0), 1);
}
