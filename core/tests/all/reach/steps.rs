//! Single steps of the confirmation protocol.

use proptest::prelude::*;
use rumormill_contract::bytes::Bytes;
use rumormill_contract::reach::{Goal, Millionths, Outcome, Reach};
use rumormill_contract::rumor::PayloadTooLong;
use rumormill_contract::wire::{Header, Label, Malformed, decode_frame, encode_frame};
use rumormill_contract::{Effect, Epoch, Event, Peer, Protocol, SocketPeer, Ticks};
use rumormill_protocols::protocols::reach::{
    Confirmer, Message, Notice, Progress, RecipientSet, Refusal, Request, Settings, Tick,
};

use super::{all_within, settings};
use crate::common::{self, Machine, armed, notices, peer_at, sent, sorted, source};

type Process<P = u32> = Machine<P, Confirmer<P>>;

const PAYLOAD: Bytes = Bytes::from_static(b"void");

/// Node 0 and its neighbours.
fn process(others: u32, settings: Settings) -> Process {
    let mut process = Machine::new(0, 0..=others, Confirmer::new(settings));
    assert_eq!(process.start(), []);
    process
}

fn has<P: Peer>(origin: P, first: u64, next: u64) -> Request<P> {
    Request::Has { origin, first, next, key: None }
}

fn to_send<P: Peer>(ticket: u64, among: RecipientSet<P>, goal: Goal) -> Request<P> {
    Request::Send { ticket, payload: PAYLOAD, among, goal }
}

type Step = Vec<Effect<'static, u32, Confirmer<u32>>>;

/// Sends a message, to which the broadcast layer gives a number. Returns the effects of that.
fn send_step(process: &mut Process, number: u64, among: RecipientSet<u32>, goal: Goal) -> Step {
    let mut chance = source(number);
    let request = Event::Request(to_send(100 + number, among, goal));
    let offered = notices(&process.act(request, &mut chance));
    assert!(matches!(offered[..], [Notice::Broadcast { .. }]), "{offered:?}");
    process.ask(has(0, 0, number + 1))
}

/// Sends a message, and returns the notices to the application.
fn send(
    process: &mut Process,
    number: u64,
    among: RecipientSet<u32>,
    goal: Goal,
) -> Vec<Notice<u32>> {
    reports(&send_step(process, number, among, goal))
}

/// The notices of a step, without those that flush the broadcast layer.
fn reports(step: &Step) -> Vec<Notice<u32>> {
    notices(step).into_iter().filter(|notice| *notice != Notice::Flush).collect()
}

fn ask(number: u64) -> Message {
    Message::Ask { key: 0, number }
}

fn have(first: u64, next: u64) -> Message {
    Message::Have { key: 0, first, next }
}

fn reach(have: u32, of: u32, silent: &[u32]) -> Reach<u32> {
    Reach { have, of, doubt: Millionths::ZERO, silent: silent.to_vec() }
}

fn ended(ticket: u64, outcome: Outcome<u32>) -> Notice<u32> {
    Notice::Ended { ticket, outcome }
}

/// Explicit recipients: node 0 and `others` more. Their acknowledgements are requested separately
/// from the message.
fn listed(others: u32) -> RecipientSet<u32> {
    RecipientSet::These((0..=others).collect())
}

/// The members that are asked in the next tick, sorted, and the number that they are asked for.
fn asked<P: Peer>(process: &mut Process<P>) -> Option<(Vec<P>, u64)> {
    let effects = process.act(Event::Timer(Tick), &mut source(1));
    let mut messages = sent(&effects);
    assert!(messages.len() <= 1);
    let (to, message) = messages.pop()?;
    match message {
        Message::Ask { number, .. } => Some((sorted(to), number)),
        Message::Have { .. } => panic!("an answer without a question"),
    }
}

/// Fires the timer `ticks` times, and returns the reports.
fn pass(process: &mut Process, ticks: u32) -> Vec<Notice<u32>> {
    let tick = |_| reports(&process.act(Event::Timer(Tick), &mut source(1)));
    (0..ticks).flat_map(tick).collect()
}

#[test]
fn a_message_is_met_when_all_members_have_answered() {
    let mut process = process(2, settings());
    let first = send(&mut process, 0, listed(2), all_within(1000));
    assert_eq!(first, [Notice::Sent { ticket: 100, number: 0, reach: reach(1, 3, &[1, 2]) }]);
    let one = process.receive(1, have(0, 1));
    assert_eq!(notices(&one), [Notice::Has { ticket: 100, member: 1 }]);
    let both = process.receive(2, have(0, 1));
    let met = ended(100, Outcome::Met(reach(3, 3, &[])));
    assert_eq!(notices(&both), [Notice::Has { ticket: 100, member: 2 }, met]);
    assert_eq!(process.node.protocol.followed(), 0);
    assert_eq!(process.act(Event::Timer(Tick), &mut common::NoDraw), [], "no timer is left");
}

#[test]
fn a_member_counts_once_and_an_unknown_peer_or_a_wrong_key_never() {
    let mut process = process(2, settings());
    send(&mut process, 0, RecipientSet::Members, all_within(1000));
    assert_eq!(notices(&process.receive(1, have(0, 1))).len(), 1);
    assert_eq!(process.receive(1, have(0, 1)), []);
    assert_eq!(process.receive(3, have(0, 1)), []);
    assert_eq!(process.receive(2, Message::Have { key: 1, first: 0, next: 1 }), []);
}

#[test]
fn an_answer_covers_all_messages_before_it_and_messages_share_questions() {
    let mut process = process(1, settings());
    for number in 0..10 {
        send(&mut process, number, RecipientSet::Members, all_within(1000));
    }
    assert_eq!(asked(&mut process), Some((vec![1], 9)));
    assert_eq!(notices(&process.receive(1, have(0, 4))).len(), 8);
    assert_eq!(process.node.protocol.followed(), 6);
    assert_eq!(notices(&process.receive(1, have(0, 10))).len(), 12);
}

#[test]
fn questions_are_repeated_less_and_less_often_until_the_time_is_over() {
    let mut process = process(1, settings());
    send(&mut process, 0, listed(1), all_within(2500));
    let at: Vec<u32> = (1..=300).filter(|_| asked(&mut process).is_some()).collect();
    assert_eq!(at, [21, 41, 61, 101, 141, 181, 241]);
}

#[test]
fn many_questions_are_spread_over_ticks() {
    let mut process = process(50, Settings { at_once: 10, ..settings() });
    send(&mut process, 0, listed(50), all_within(1000));
    let asked: Vec<usize> =
        (0..5).map(|_| asked(&mut process).map_or(0, |(to, _)| to.len())).collect();
    assert_eq!(asked.iter().sum::<usize>(), 50);
    assert!(asked.iter().all(|&count| count < 25), "{asked:?}");
}

#[test]
fn a_message_asks_all_members_unless_the_previous_one_is_pending() {
    let mut process = process(2, settings());
    let ask = |ticket| to_send(ticket, RecipientSet::Members, all_within(1000));
    let broadcast = |key| [Notice::Broadcast { payload: PAYLOAD, key }];
    assert_eq!(notices(&process.ask(ask(1))), broadcast(Some(0)));
    process.ask(has(0, 0, 1));
    process.receive(1, have(0, 1));
    let questions: Vec<_> = (1..=21).map(|_| asked(&mut process)).collect();
    assert!(questions[..20].iter().all(Option::is_none), "{questions:?}");
    assert_eq!(questions[20], Some((vec![2], 0)), "a period later, the silent one is asked");

    assert_eq!(notices(&process.ask(ask(2))), broadcast(None));
    process.ask(has(0, 0, 2));
    assert_eq!(asked(&mut process), Some((vec![1, 2], 1)));

    process.receive(1, have(0, 2));
    process.receive(2, have(0, 2));
    assert_eq!(notices(&process.ask(ask(3))), broadcast(Some(0)), "no tick has passed");
}

#[test]
fn a_message_that_cannot_carry_its_request_is_asked_about_at_once() {
    let mut process = process(2, settings());
    let step = send_step(&mut process, 0, listed(1), all_within(1000));
    assert_eq!(sent(&step), [(vec![1], ask(0))]);
    assert!(notices(&step).contains(&Notice::Flush));
}

#[test]
fn messages_behind_a_request_share_the_next_one_which_leaves_at_its_outcome() {
    for recipients in [RecipientSet::Members, listed(2)] {
        let mut process = process(2, settings());
        send(&mut process, 0, recipients.clone(), all_within(1000));
        for number in 1..4 {
            let step = send_step(&mut process, number, recipients.clone(), all_within(1000));
            assert_eq!(sent(&step), []);
        }
        assert_eq!(sent(&process.receive(1, have(0, 1))), []);
        let outcome = process.receive(2, have(0, 1));
        assert_eq!(sent(&outcome), [(vec![1, 2], ask(3))]);
        assert!(notices(&outcome).contains(&Notice::Flush));
        assert_eq!(asked(&mut process), None);
    }
}

#[test]
fn a_message_that_waits_for_a_crashed_member_delays_no_other_recipients() {
    let mut process = process(2, settings());
    send(&mut process, 0, RecipientSet::Members, all_within(1000));
    let step = send_step(&mut process, 1, listed(1), all_within(1000));
    assert_eq!(sent(&step), [(vec![1], ask(1))]);
}

#[test]
fn a_silent_member_is_not_asked_about_each_new_message() {
    let mut process = process(1, settings());
    let mut requests = 0;
    for number in 0..100 {
        send(&mut process, number, listed(1), all_within(5000));
        requests += sent(&process.act(Event::Timer(Tick), &mut source(1))).len();
    }
    assert_eq!(requests, 20 + 3, "one in each tick of the first period, and then only retries");
}

#[test]
fn many_members_are_asked_again_in_turn_while_messages_overlap() {
    let mut process = process(50, Settings { at_once: 10, ..settings() });
    let mut requests = Vec::new();
    for number in 0..20 {
        send(&mut process, number, listed(50), all_within(1000));
        let step = process.act(Event::Timer(Tick), &mut source(number));
        let to = sent(&step).pop().map_or(Vec::new(), |(to, _)| to);
        to.iter().for_each(|&member| _ = process.receive(member, have(0, number + 1)));
        requests.push(to.len());
    }
    let total: usize = requests.iter().sum();
    assert!((100..=200).contains(&total) && requests.iter().all(|&it| it < 25), "{requests:?}");
}

#[test]
fn a_member_reports_its_progress_if_the_requests_stay_ahead_of_the_messages() {
    let mut process = process(1, settings());
    assert_eq!(process.receive(1, ask(5)), []);
    assert_eq!(process.receive(1, ask(6)), [], "it has nothing to report");
    assert_eq!(process.ask(has(1, 0, 3)), []);
    assert_eq!(sent(&process.receive(1, ask(9))), [(vec![1], have(0, 3))]);
    assert_eq!(sent(&process.ask(has(1, 0, 10))), [(vec![1], have(0, 10))]);
}

#[test]
fn a_request_is_not_forgotten_for_an_earlier_one_that_it_has_overtaken() {
    let carried = Event::Request(Request::Has { origin: 1, first: 0, next: 1, key: Some(0) });
    for earlier in [carried, Event::Message { from: 1, message: ask(0) }] {
        let mut process = process(1, settings());
        process.receive(1, ask(4));
        process.act(earlier, &mut common::NoDraw);
        process.ask(has(1, 0, 2));
        assert_eq!(sent(&process.ask(has(1, 0, 5))), [(vec![1], have(0, 5))]);
    }
}

#[test]
fn a_member_that_has_acknowledged_in_advance_still_counts() {
    let mut process = process(2, settings());
    send(&mut process, 0, listed(2), all_within(1000));
    process.receive(1, have(0, 9));
    send(&mut process, 1, listed(2), all_within(1000));
    assert_eq!(asked(&mut process), Some((vec![1, 2], 1)));
    assert_eq!(notices(&process.receive(1, have(0, 9))), [Notice::Has { ticket: 101, member: 1 }]);
}

#[test]
fn many_answers_to_a_message_that_asks_are_spread_over_ticks() {
    let mut at = [0; 6];
    for seed in 0..50 {
        let mut process = process(50, Settings { at_once: 10, ..settings() });
        let asks = Request::Has { origin: 1, first: 0, next: 3, key: Some(7) };
        let mut effects = process.act(Event::Request(asks), &mut source(seed));
        let mut ticks = 0;
        while sent(&effects).is_empty() {
            assert_eq!(process.ask(has(1, 3, 4 + ticks)), [], "further messages wait, too");
            assert_eq!(armed(&effects), [(Tick, Ticks(10))]);
            effects = process.act(Event::Timer(Tick), &mut common::NoDraw);
            ticks += 1;
        }
        let answer = Message::Have { key: 7, first: 0, next: 3 + ticks };
        assert_eq!(sent(&effects), [(vec![1], answer)]);
        assert_eq!(armed(&effects), []);
        at[ticks as usize] += 1;
    }
    assert!(at[..5].iter().all(|count| (1..25).contains(count)) && at[5] == 0, "{at:?}");
}

#[test]
fn a_member_answers_a_question_once_it_has_the_message() {
    let mut process = process(2, settings());
    let ask = Message::Ask { key: 7, number: 2 };
    assert_eq!(process.receive(1, ask), []);
    assert_eq!(process.ask(has(1, 0, 2)), []);
    let answer = |next| (vec![1], Message::Have { key: 7, first: 0, next });
    assert_eq!(sent(&process.ask(has(1, 2, 3))), [answer(3)]);
    assert_eq!(process.ask(has(1, 3, 4)), [], "it was asked once");
    assert_eq!(sent(&process.receive(1, ask)), [answer(4)]);
}

#[test]
fn a_member_does_not_claim_what_it_has_skipped() {
    let mut process = process(2, settings());
    process.ask(has(1, 0, 2));
    process.ask(has(1, 5, 6));
    let answer = sent(&process.receive(1, Message::Ask { key: 7, number: 3 }));
    assert_eq!(answer, [(vec![1], Message::Have { key: 7, first: 5, next: 6 })]);

    send(&mut process, 0, RecipientSet::Members, all_within(10));
    send(&mut process, 1, RecipientSet::Members, all_within(10));
    assert_eq!(notices(&process.receive(1, have(1, 2))), [Notice::Has { ticket: 101, member: 1 }]);
    assert_eq!(process.receive(1, have(0, 2)), [], "it has said that it skipped the first");
    let outcomes = pass(&mut process, 1);
    let missed = ended(100, Outcome::Missed(reach(1, 3, &[2, 1])));
    assert_eq!(outcomes, [missed, ended(101, Outcome::Open(reach(2, 3, &[2])))]);
}

#[test]
fn a_late_answer_still_counts_but_does_not_change_the_outcome() {
    let mut process = process(1, settings());
    send(&mut process, 0, RecipientSet::Members, all_within(20));
    assert_eq!(pass(&mut process, 2), [ended(100, Outcome::Open(reach(1, 2, &[1])))]);
    let late = notices(&process.receive(1, have(0, 1)));
    assert_eq!(late, [Notice::Has { ticket: 100, member: 1 }]);
    assert_eq!(process.node.protocol.followed(), 0);

    send(&mut process, 1, RecipientSet::Members, all_within(20));
    assert_eq!(pass(&mut process, 4).len(), 1);
    assert_eq!(process.node.protocol.followed(), 0, "it is forgotten after the same time");
}

#[test]
fn a_message_is_missed_if_too_many_members_have_left() {
    let goal = Goal { share: Millionths(600_000), ..all_within(10) };
    for (leaving, is_open) in [(&[1][..], true), (&[1, 2], false)] {
        let mut process = process(3, settings());
        send(&mut process, 0, RecipientSet::Members, goal);
        leaving.iter().for_each(|peer| assert!(process.node.neighborhood.remove(peer)));
        let [Notice::Ended { outcome, .. }] = &pass(&mut process, 1)[..] else {
            panic!("one outcome")
        };
        assert_eq!(matches!(outcome, Outcome::Open(_)), is_open, "{outcome:?}");
    }
}

#[test]
fn a_restarted_member_is_another_one_and_a_contact_becomes_the_incarnation_that_answers() {
    let (me, first, second) = (peer_at(0, 1), peer_at(1, 5), peer_at(1, 6));
    let met_by = |listed: SocketPeer, from: SocketPeer| {
        let mut process: Process<SocketPeer> = Machine::new(me, [], Confirmer::new(settings()));
        process.start();
        process.ask(to_send(1, RecipientSet::These(vec![me, listed]), all_within(1000)));
        process.ask(has(me, 0, 1));
        !process.receive(from, have(0, 1)).is_empty()
    };
    assert!(met_by(first, first) && !met_by(first, second) && !met_by(second, first));
    assert!(met_by(peer_at(1, 0), first));
}

#[test]
fn a_sample_is_drawn_once_and_shows_the_share() {
    let mut process = process(999, settings());
    let goal = Goal { share: Millionths(900_000), doubt: Millionths(1000), ..all_within(1000) };
    let step = send_step(&mut process, 0, RecipientSet::Members, goal);
    let [Notice::Sent { reach, .. }, Notice::Flush] = &notices(&step)[..] else {
        panic!("{step:?}")
    };
    assert_eq!((reach.have, reach.of, reach.silent.len()), (1, 1000, 63));
    let members = reach.silent.clone();
    assert_eq!(sent(&step), [(members.clone(), ask(0))]);
    let answers = members.iter().flat_map(|&from| notices(&process.receive(from, have(0, 1))));
    let Some(Notice::Ended { outcome: Outcome::Met(reach), .. }) = answers.last() else {
        panic!("it is not met")
    };
    assert_eq!((reach.have, reach.doubt), (900, Millionths(1000)));
}

#[test]
fn a_wish_that_cannot_be_proven_is_refused_with_the_nearest_that_can() {
    let mut process = process(30, settings());
    let mut refused = |share, doubt| {
        let goal = Goal { share: Millionths(share), doubt: Millionths(doubt), ..all_within(10) };
        let request = Event::Request(to_send(1, RecipientSet::Sample(100_000), goal));
        match &notices(&process.act(request, &mut source(1)))[..] {
            [Notice::Refused { why: Refusal::Infeasible { nearest }, .. }] => Some(*nearest),
            _ => None,
        }
    };
    let nearest = refused(990_000, 50_000).expect("infeasible");
    assert_eq!((nearest.share, nearest.doubt), (Millionths(900_000), Millionths(50_000)));
    let nearest = refused(1_000_000, 0).expect("infeasible");
    assert!((780_000..800_000).contains(&nearest.share.0), "{nearest:?}");
    assert_eq!(nearest.doubt, Millionths(1000));
    assert_eq!(refused(nearest.share.0, 1000), None, "the nearest is feasible");
}

#[test]
fn a_message_without_audience_or_too_long_is_refused() {
    let mut process = process(2, settings());
    let refused = |why| [Notice::Refused { ticket: 1, why }];
    let nowhere = process.ask(to_send(1, RecipientSet::These(vec![]), all_within(10)));
    assert_eq!(notices(&nowhere), refused(Refusal::NoAudience));
    let why = Refusal::TooLong(PayloadTooLong { length: 9, limit: 8 });
    process.ask(to_send(1, RecipientSet::Members, all_within(10)));
    assert_eq!(notices(&process.ask(Request::NotSent(why))), refused(why));
    assert_eq!(notices(&process.ask(Request::NotSent(why))), [Notice::NotSent(why)]);
}

#[test]
fn a_message_waits_until_the_broadcast_layer_has_room() {
    let mut process = process(2, settings());
    let request = to_send(1, RecipientSet::Members, all_within(1000));
    let effects = process.ask(request.clone());
    assert_eq!(armed(&effects), [(Tick, Ticks(10))]);
    assert_eq!(process.ask(Request::NotSent(Refusal::NoRoom)), []);
    assert!(!Protocol::<u32>::has_room(&process.node.protocol, &request));
    let refused = Notice::Refused { ticket: 1, why: Refusal::NoRoom };
    assert_eq!(notices(&process.ask(request)), [refused]);
    assert_eq!(process.ask(has(0, 0, 1)), [], "a message of another layer");
    assert_eq!(pass(&mut process, 1), [Notice::Broadcast { payload: PAYLOAD, key: Some(0) }]);
    let sent = notices(&process.ask(has(0, 0, 2)));
    assert!(matches!(sent[..], [Notice::Sent { ticket: 1, number: 1, .. }]), "{sent:?}");
}

#[test]
fn the_memory_is_bounded() {
    let mut process = process(2, Settings { messages: 3, origins: 2, ..settings() });
    for number in 0..3 {
        send(&mut process, number, RecipientSet::Members, all_within(30));
    }
    let refused = notices(&process.ask(to_send(9, RecipientSet::Members, all_within(30))));
    assert_eq!(refused, [Notice::Refused { ticket: 9, why: Refusal::NoRoom }]);
    assert_eq!((pass(&mut process, 3).len(), process.node.protocol.followed()), (3, 0));
    for origin in 5..9 {
        process.act(Event::Request(has(origin, 0, 1)), &mut source(1));
    }
    assert_eq!(process.node.protocol.origins().len(), 2);
}

#[test]
fn the_only_member_has_its_message() {
    let mut process = process(0, settings());
    let notices = send(&mut process, 0, RecipientSet::Members, all_within(10));
    assert_eq!(notices.last(), Some(&ended(100, Outcome::Met(reach(1, 1, &[])))));
}

#[test]
fn a_key_is_drawn_at_the_start() {
    let keys = [1, 2].map(|seed| {
        let settings = Settings { keys: u32::MAX, ..settings() };
        let mut process: Process = Machine::new(0, [1], Confirmer::new(settings));
        process.act(Event::Start, &mut source(seed));
        let effects = send_step(&mut process, 0, listed(1), all_within(1000));
        let question = effects.iter().find_map(|effect| match effect {
            Effect::Send { message: Message::Ask { key, .. }, .. } => Some(*key),
            _ => None,
        });
        question.expect("a question")
    });
    assert!(keys[0] != keys[1] && keys.iter().all(|key| key >> 32 != 0), "{keys:?}");
}

#[test]
fn an_unanswered_request_is_repeated_after_a_period() {
    let mut process = process(1, settings());
    send(&mut process, 0, RecipientSet::Members, all_within(1000));
    send(&mut process, 1, RecipientSet::Members, all_within(1000));
    assert_eq!(asked(&mut process), Some((vec![1], 1)));
    process.receive(1, have(0, 1));
    assert_eq!((1..50).find(|_| asked(&mut process).is_some()), Some(20));
}

#[test]
fn a_sample_stands_for_at_least_the_view() {
    let notices = send(&mut process(2, settings()), 0, RecipientSet::Sample(1), all_within(10));
    assert_eq!(notices, [Notice::Sent { ticket: 100, number: 0, reach: reach(1, 3, &[1, 2]) }]);
}

#[test]
fn the_nearest_feasible_share_is_the_greatest() {
    let refusal = |share| {
        let mut process = process(99, Settings { asked: 20, ..settings() });
        let goal = Goal { share, doubt: Millionths(1000), ..all_within(10) };
        let request = Event::Request(to_send(1, RecipientSet::Members, goal));
        match notices(&process.act(request, &mut source(1)))[..] {
            [Notice::Refused { why: Refusal::Infeasible { nearest }, .. }] => Some(nearest.share),
            _ => None,
        }
    };
    let nearest = refusal(Millionths::ONE).expect("infeasible");
    assert_eq!((refusal(nearest), refusal(Millionths(nearest.0 + 1))), (None, Some(nearest)));
}

#[test]
fn each_member_is_in_a_sample_equally_often() {
    let goal = Goal { share: Millionths(500_000), doubt: Millionths(100_000), ..all_within(10) };
    let mut counts = [0_usize; 10];
    for number in 0..500 {
        let sent = send(&mut process(10, settings()), number, RecipientSet::Members, goal);
        let [Notice::Sent { reach, .. }] = &sent[..] else { panic!("{sent:?}") };
        reach.silent.iter().for_each(|member| counts[*member as usize - 1] += 1);
    }
    let mean = counts.iter().sum::<usize>() / 10;
    assert!(mean < 400 && counts.iter().all(|count| count.abs_diff(mean) < 40), "{counts:?}");
}

#[test]
fn a_count_that_reaches_the_share_has_no_error_probability() {
    let mut process = process(9, settings());
    let goal = Goal { share: Millionths(200_000), doubt: Millionths(100_000), ..all_within(10) };
    let sent = send(&mut process, 0, RecipientSet::Members, goal);
    let [Notice::Sent { reach, .. }] = &sent[..] else { panic!("{sent:?}") };
    let answers = notices(&process.receive(reach.silent[0], have(0, 1)));
    let Some(Notice::Ended { outcome, .. }) = answers.last() else { panic!("{answers:?}") };
    assert_eq!((outcome.reach().have, outcome.reach().doubt), (2, Millionths::ZERO));
}

#[test]
fn each_message_has_its_own_recipients() {
    let mut process = process(2, settings());
    let recipients =
        [RecipientSet::Members, RecipientSet::These(vec![0, 1, 7]), RecipientSet::Members];
    for (number, (among, silent)) in (0..).zip(recipients.into_iter().zip([2, 7, 2])) {
        let (ticket, reach) = (100 + number, reach(1, 3, &[1, silent]));
        let sent = send(&mut process, number, among, all_within(1000));
        assert_eq!(sent, [Notice::Sent { ticket, number, reach }]);
    }
}

#[test]
fn a_restart_changes_the_recipients_of_later_messages_and_earlier_ones_are_missed() {
    let (me, first, second) = (peer_at(0, 1), peer_at(1, 5), peer_at(1, 6));
    for among in [RecipientSet::Members, RecipientSet::These(vec![me, first])] {
        let mut process: Process<SocketPeer> =
            Machine::new(me, [first], Confirmer::new(settings()));
        process.start();
        process.ask(to_send(1, among, all_within(10)));
        process.ask(has(me, 0, 1));
        process.receive(second, Message::Ask { key: 7, number: 0 });
        process.ask(to_send(2, RecipientSet::Members, all_within(1000)));
        let sent = notices(&process.ask(has(me, 0, 2)));
        assert!(matches!(&sent[..], [Notice::Sent { reach, .. }] if reach.silent == [second]));
        let ended = notices(&process.act(Event::Timer(Tick), &mut source(1)));
        assert!(matches!(ended[..], [Notice::Ended { ticket: 1, outcome: Outcome::Missed(_) }]));
    }
}

#[test]
fn a_message_that_all_have_skipped_still_gets_its_outcome() {
    let mut process = process(1, settings());
    send(&mut process, 0, RecipientSet::Members, all_within(10));
    assert_eq!(process.receive(1, have(1, 2)), []);
    assert_eq!(pass(&mut process, 1), [ended(100, Outcome::Missed(reach(1, 2, &[1])))]);
    assert_eq!(process.act(Event::Timer(Tick), &mut common::NoDraw), [], "no timer is left");
}

#[test]
fn late_answers_are_awaited_while_at_most_half_of_the_capacity_is_used() {
    for (messages, followed) in [(2, 2), (3, 0)] {
        let mut process = process(1, Settings { messages: 4, ..settings() });
        for number in 0..messages {
            send(&mut process, number, RecipientSet::Members, all_within(10));
        }
        pass(&mut process, 1);
        assert_eq!(process.node.protocol.followed(), followed);
    }
}

#[test]
fn a_node_is_flushed_and_takes_another_message_once_the_broadcast_layer_has_the_last() {
    let mut process = process(2, settings());
    let request = to_send(1, RecipientSet::Members, all_within(1000));
    let is_idle = |process: &Process| {
        let node = &process.node;
        [node.protocol.is_flushed(&node.neighborhood), node.has_room(&request)]
    };
    process.ask(request.clone());
    assert_eq!(is_idle(&process), [false, false]);
    process.ask(has(0, 0, 1));
    assert_eq!(is_idle(&process), [true, true]);
}

#[test]
fn the_progress_of_a_message_follows_its_notices() {
    let mut process = process(2, settings());
    let sent = send(&mut process, 3, RecipientSet::Members, all_within(10));
    let (ticket, mut progress) = Progress::begin(&sent[0]).expect("it was sent");
    assert_eq!((ticket, progress.number), (103, 3));
    progress.note(&notices(&process.receive(1, have(0, 4)))[0]);
    assert_eq!((&progress.reach, &progress.outcome), (&reach(2, 3, &[2]), &None));
    progress.note(&pass(&mut process, 1)[0]);
    assert_eq!(progress.outcome, Some(Outcome::Open(reach(2, 3, &[2]))));
}

#[test]
fn a_period_has_twenty_ticks_if_it_is_long_enough() {
    let ticks = [1000, 5].map(|period| Settings::asking_every(Ticks(period)).tick);
    assert_eq!(ticks, [Ticks(50), Ticks(1)]);
}

proptest! {
    #[test]
    fn a_message_is_decoded_as_it_was_encoded(
        (is_question, key, first, next) in any::<(bool, u64, u64, u64)>(),
        cut in 1..30_usize,
        tail in proptest::collection::vec(any::<u8>(), 0..50),
    ) {
        let message = if is_question {
            Message::Ask { key, number: next }
        } else {
            Message::Have { key, first, next }
        };
        let header = Header { label: Label::default(), from: Epoch(1), to: Epoch(2) };
        let mut frame = Vec::new();
        encode_frame(&header, &message, &mut frame);
        let read = |frame: Vec<u8>| decode_frame::<Message>(&header.label, &Bytes::from(frame));
        prop_assert_eq!(read(frame.clone()), Ok((header, message)));
        let mut longer = frame.clone();
        longer.push(0);
        prop_assert_eq!(read(longer), Err(Malformed::Trailing));
        frame.truncate(frame.len().saturating_sub(cut));
        prop_assert!(read(frame.clone()).is_err());
        frame.extend(tail);
        let _any_bytes = read(frame);
    }
}
