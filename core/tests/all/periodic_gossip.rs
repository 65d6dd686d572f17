//! Periodic gossip in its three modes.

use std::collections::BTreeSet;
use std::num::NonZeroU16;

use proptest::prelude::*;
use rumormill_contract::bytes::Bytes;
use rumormill_contract::rumor::{MAX_PAYLOAD, Notice, PayloadTooLong, RUMOR_OVERHEAD, Rumor};
use rumormill_contract::util::seen::{Memory, Refusal};
use rumormill_contract::wire::{Header, Label, Wire, encode_frame};
use rumormill_contract::{
    Bias, Draw, Effect, Epoch, Event, MAX_FANOUT, Peer, Randomness, Script, SocketPeer, Ticks,
};
use rumormill_protocols::protocols::periodic_gossip::{
    Interest, MAX_RUMORS, MIN_MESSAGE, Message, Mode, Period, PeriodicGossip, Removal, Request,
    Response, Settings, Verdict,
};

use crate::common::{
    Machine, NoDraw, armed, gossip, longest_peer, mongering, notices, rumor, rumor_of, sent, source,
};

type Effects = Vec<Effect<'static, u32, PeriodicGossip<u32>>>;

/// A node with four neighbours.
fn machine(settings: Settings) -> Machine<u32, PeriodicGossip<u32>> {
    Machine::new(0, 1..5, PeriodicGossip::new(settings))
}

/// Settings whose fanout covers all four neighbours, so that the node draws nothing.
fn to_all(mode: Mode) -> Settings {
    Settings { fanout: 9, ..gossip(mode) }
}

fn tick(machine: &mut Machine<u32, PeriodicGossip<u32>>, random: &mut dyn Randomness) -> Effects {
    machine.act(Event::Timer(Period), random)
}

fn receive(machine: &mut Machine<u32, PeriodicGossip<u32>>, rumors: &[Rumor<u32>]) -> Effects {
    machine.receive(9, Message::Push { rumors: rumors.to_vec() })
}

fn ids<P: Peer>(rumors: &[Rumor<P>]) -> Vec<(P, u64)> {
    rumors.iter().map(|rumor| (rumor.id.origin, rumor.id.sequence)).collect()
}

#[test]
fn the_timer_is_set_again() {
    let mut machine = machine(gossip(Mode::Push));
    let next = [(Period, Ticks(10))];
    assert_eq!(armed(&machine.act(Event::Start, &mut NoDraw)), next);
    assert_eq!(armed(&tick(&mut machine, &mut NoDraw)), next);
}

#[test]
fn a_rumor_is_pushed_to_fanout_peers_in_each_period_while_it_is_hot() {
    let mut machine = machine(gossip(Mode::Push));
    let news = rumor(7, 0, 5);
    let effects = receive(&mut machine, std::slice::from_ref(&news));
    assert_eq!(notices(&effects), [Notice::Delivered(news.clone())]);
    assert!(sent(&effects).is_empty(), "not before the period ends");
    for _ in 0..3 {
        let sent = sent(&tick(&mut machine, &mut source(1)));
        assert_eq!(sent.len(), 1);
        assert_eq!(sent[0].0.len(), 2);
        assert_eq!(sent[0].1, Message::Push { rumors: vec![news.clone()] });
    }
    assert!(sent(&tick(&mut machine, &mut NoDraw)).is_empty());
    assert!(receive(&mut machine, &[news]).is_empty(), "cold, but not forgotten");
}

#[test]
fn a_rumor_that_is_hot_for_ever_is_sent_for_ever() {
    let mut machine = machine(Settings { hot: Interest::ForEver, ..gossip(Mode::Push) });
    receive(&mut machine, &[rumor(7, 0, 5)]);
    let started = machine.node.clone();
    for _ in 0..100 {
        assert_eq!(sent(&tick(&mut machine, &mut source(1))).len(), 1);
    }
    assert_ne!(machine.node, started, "the silence of the origin is counted");
    assert_eq!(machine.node.protocol.hot().count(), 1);
}

#[test]
fn a_fanout_larger_than_the_view_reaches_all_without_a_draw() {
    let mut machine = machine(to_all(Mode::Push));
    receive(&mut machine, &[rumor(7, 0, 5)]);
    assert_eq!(sent(&tick(&mut machine, &mut NoDraw))[0].0, [1, 2, 3, 4]);
}

#[test]
fn a_push_of_an_empty_buffer_draws_nothing_and_a_pull_is_always_sent() {
    assert!(sent(&tick(&mut machine(gossip(Mode::Push)), &mut NoDraw)).is_empty());
    let asked = sent(&tick(&mut machine(gossip(Mode::Pull)), &mut source(1)));
    assert_eq!((asked[0].0.len(), &asked[0].1), (2, &Message::Pull { have: vec![] }));
    let both = sent(&tick(&mut machine(gossip(Mode::PushPull)), &mut source(1)));
    assert_eq!(both[0].1, Message::Exchange { have: vec![], rumors: vec![] });
}

#[test]
fn a_pull_is_answered_with_the_rumors_that_it_does_not_name() {
    let mut machine = machine(gossip(Mode::Pull));
    let (old, new) = (rumor(7, 0, 5), rumor(8, 0, 5));
    receive(&mut machine, &[old.clone(), new.clone()]);
    let answer = machine.receive(3, Message::Pull { have: vec![old.id, rumor(6, 0, 0).id] });
    assert_eq!(sent(&answer), [(vec![3], Message::Push { rumors: vec![new.clone()] })]);
    let nothing = machine.receive(3, Message::Pull { have: vec![new.id, old.id] });
    assert!(nothing.is_empty());

    let asked = sent(&tick(&mut machine, &mut source(1)));
    assert_eq!(asked[0].1, Message::Pull { have: vec![old.id, new.id] });
    assert_eq!(asked.len(), 1, "a pull pushes nothing");
    tick(&mut machine, &mut source(1));
    let answer = machine.receive(3, Message::Pull { have: vec![] });
    assert_eq!(sent(&answer).len(), 1, "hot for three periods");
    tick(&mut machine, &mut source(1));
    assert!(machine.receive(3, Message::Pull { have: vec![] }).is_empty());
}

#[test]
fn an_exchange_is_answered_before_its_rumors_are_added() {
    let mut machine = machine(to_all(Mode::PushPull));
    let (mine, yours) = (rumor(7, 0, 5), rumor(8, 0, 5));
    receive(&mut machine, std::slice::from_ref(&mine));
    let exchange = Message::Exchange { have: vec![], rumors: vec![yours.clone(), mine.clone()] };
    let effects = machine.receive(3, exchange);
    assert_eq!(sent(&effects), [(vec![3], Message::Push { rumors: vec![mine.clone()] })]);
    assert_eq!(notices(&effects), [Notice::Delivered(yours.clone())]);

    let (have, rumors) = (vec![mine.id, yours.id], vec![mine, yours]);
    let sent = sent(&tick(&mut machine, &mut NoDraw));
    assert_eq!(sent, [(vec![1, 2, 3, 4], Message::Exchange { have, rumors })]);
}

#[test]
fn published_rumors_are_numbered_and_ignored_when_they_return() {
    let mut machine = machine(to_all(Mode::Push));
    for sequence in 0..3 {
        let own = rumor(0, sequence, 5);
        let effects = machine.ask(Request::Publish(own.payload.clone()));
        assert_eq!(notices(&effects), [Notice::Delivered(own.clone())]);
        assert!(machine.node.protocol.knows(&own.id));
        assert!(receive(&mut machine, &[own]).is_empty());
    }
    assert!(receive(&mut machine, &[rumor(0, 9, 5)]).is_empty(), "nor what was never published");
}

#[test]
fn a_rumor_of_another_layer_is_delivered_once_and_spread() {
    let mut machine = machine(to_all(Mode::Push));
    let news = rumor(0, 0, 5);
    let effects = machine.ask(Request::Spread(news.clone()));
    assert_eq!(notices(&effects), [Notice::Delivered(news.clone())]);
    assert!(machine.ask(Request::Spread(news.clone())).is_empty());
    assert_eq!(sent(&tick(&mut machine, &mut NoDraw))[0].1, Message::Push { rumors: vec![news] });
}

#[test]
fn a_full_buffer_drops_and_reports_the_oldest_rumor() {
    for (buffer, room) in [(0, 1), (1, 1), (4, 4)] {
        let mut machine = machine(Settings { buffer, ..gossip(Mode::Push) });
        let rumors: Vec<_> = (0..6).map(|sequence| rumor(7, sequence, 0)).collect();
        let effects = receive(&mut machine, &rumors);
        let crowded_out: Vec<_> = notices(&effects)
            .into_iter()
            .filter_map(|notice| match notice {
                Notice::CrowdedOut(id) => Some(id.sequence),
                _ => None,
            })
            .collect();
        assert_eq!(crowded_out, (0..6 - room).collect::<Vec<_>>());
        let hot: Vec<_> = machine.node.protocol.hot().map(|rumor| rumor.id.sequence).collect();
        assert_eq!(hot, (6 - room..6).collect::<Vec<_>>());
    }
}

#[test]
fn a_payload_that_fits_into_no_message_is_not_started_and_not_spread() {
    let settings = gossip(Mode::PushPull);
    let limit = settings.max_payload();
    let mut machine = machine(settings);
    let payload = Bytes::from(vec![0; limit as usize + 1]);
    let length = u64::from(limit) + 1;
    let effects = machine.ask(Request::Publish(payload.clone()));
    assert_eq!(notices(&effects), [Notice::NotStarted(PayloadTooLong { length, limit })]);
    let effects = machine.ask(Request::Publish(payload.slice(1..)));
    assert!(matches!(&notices(&effects)[..], [Notice::Delivered(own)] if own.id.sequence == 0));

    let long = rumor(7, 0, limit as usize + 1);
    let effects = receive(&mut machine, std::slice::from_ref(&long));
    let id = long.id;
    assert_eq!(notices(&effects), [Notice::Delivered(long), Notice::CrowdedOut(id)]);
    assert_eq!(machine.node.protocol.hot().count(), 1);
}

#[test]
fn a_rumor_that_the_filter_cannot_judge_is_refused() {
    let memory = Memory { origins: 1, forget_after: Some(2) };
    let mut machine = machine(Settings { memory, ..gossip(Mode::Push) });
    receive(&mut machine, &[rumor(7, 200, 0)]);
    for (other, refusal) in [(rumor(7, 0, 0), Refusal::TooOld), (rumor(8, 0, 0), Refusal::NoRoom)] {
        let id = other.id;
        let effects = receive(&mut machine, &[other]);
        assert_eq!(notices(&effects), [Notice::TurnedAway { id, refusal }]);
    }
    tick(&mut machine, &mut source(1));
    tick(&mut machine, &mut source(1));
    assert_eq!(notices(&receive(&mut machine, &[rumor(8, 0, 0)])).len(), 1);
    assert!(!machine.node.protocol.knows(&rumor(7, 200, 0).id), "forgotten for it");
}

/// An answer contains a random subset of the buffer. Each rumor must be in some subset.
#[test]
fn every_rumor_is_sent_in_some_answer() {
    let mut machine =
        machine(Settings { buffer: 20, hot: Interest::ForEver, ..gossip(Mode::Pull) });
    let rumors: Vec<_> = (0..20).map(|sequence| rumor(7, sequence, 60)).collect();
    receive(&mut machine, &rumors);
    let have: Vec<_> = rumors[..5].iter().map(|rumor| rumor.id).collect();
    let mut named = BTreeSet::new();
    for got in 0..15 {
        let draws = [Draw::Below { outcomes: 15, got }];
        let mut script = Script::new(&draws);
        let event = Event::Message { from: 3, message: Message::Pull { have: have.clone() } };
        let answers = sent(&machine.act(event, &mut script));
        assert!(script.was_followed());
        let [(_, Message::Push { rumors })] = &answers[..] else { panic!("one push: {answers:?}") };
        assert_eq!(ids(rumors)[0], (7, 5 + u64::from(got)));
        named.extend(ids(rumors));
    }
    assert_eq!(named, (5..20).map(|sequence| (7, sequence)).collect());
}

#[test]
fn a_message_names_the_latest_rumors_that_fit() {
    let settings =
        Settings { buffer: 200, hot: Interest::ForEver, max_message: 10_000, ..to_all(Mode::Pull) };
    for (max_message, names) in [(10_000, MAX_RUMORS), (3 + 10 * 43, 10), (2 + 10 * 43, 9)] {
        let mut machine = machine(Settings { max_message, ..settings.clone() });
        let rumors: Vec<_> = (0..100).map(|sequence| rumor(7, sequence, 0)).collect();
        receive(&mut machine, &rumors);
        let asked = sent(&tick(&mut machine, &mut NoDraw));
        let Message::Pull { have } = &asked[0].1 else { panic!("a pull") };
        assert_eq!(have.len(), names);
        assert_eq!(have.last(), Some(&rumors[99].id));
    }
}

/// Half of an exchange holds two rumor ids. The other half holds a rumor whose payload is as long
/// as its overhead.
#[test]
fn the_smallest_message_that_is_allowed_is_the_smallest_that_exchanges_something_useful() {
    for (max_message, named, notices) in [(MIN_MESSAGE, 2, 1), (MIN_MESSAGE - 1, 1, 0)] {
        let mut machine = machine(Settings { max_message, ..to_all(Mode::PushPull) });
        receive(&mut machine, &[rumor(7, 0, RUMOR_OVERHEAD), rumor(7, 1, 0)]);
        let exchanged = sent(&tick(&mut machine, &mut NoDraw));
        let (_, Message::Exchange { have, rumors }) = &exchanged[0] else { panic!("an exchange") };
        assert_eq!((have.len(), rumors.len()), (named, notices));
    }
}

/// The size of a message without its frame.
fn size<M: Wire>(message: &M) -> usize {
    let header = Header { label: Label::default(), from: Epoch(0), to: Epoch(0) };
    let mut frame = Vec::new();
    encode_frame(&header, message, &mut frame);
    frame.len() - 6
}

#[test]
fn the_overhead_of_a_rumor_is_an_upper_bound_that_is_reached() {
    let worst = rumor_of(longest_peer(u16::MAX), u64::MAX, MAX_PAYLOAD);
    assert_eq!(size(&worst), MAX_PAYLOAD + RUMOR_OVERHEAD);
}

fn modes() -> impl Strategy<Value = Mode> {
    prop_oneof![Just(Mode::Push), Just(Mode::Pull), Just(Mode::PushPull)]
}

proptest! {
    /// For rumors of any length, and with the longest names, no message exceeds the limit, and each
    /// period sends each rumor exactly once.
    #[test]
    fn messages_keep_their_bound_and_hold_everything(
        mode in modes(),
        max_message in MIN_MESSAGE..20_000,
        lengths in proptest::collection::vec(0..8000_usize, 0..150),
    ) {
        let settings = Settings { max_message, buffer: 100, ..to_all(mode) };
        let limit = settings.max_payload() as usize;
        let neighbors = (1..5).map(longest_peer);
        let mut machine = Machine::new(longest_peer(0), neighbors, PeriodicGossip::new(settings));
        for (number, length) in lengths.into_iter().enumerate() {
            let origin = longest_peer(number as u16 + 10);
            let news = rumor_of(origin, u64::MAX, length.min(limit));
            machine.receive(longest_peer(9), Message::Push { rumors: vec![news] });
        }
        let hot: Vec<Rumor<SocketPeer>> = machine.node.protocol.hot().cloned().collect();

        let messages = sent(&machine.act(Event::Timer(Period), &mut NoDraw));
        let mut pushed = Vec::new();
        for (_, message) in &messages {
            prop_assert!(size(message) <= max_message as usize, "{} bytes", size(message));
            match message {
                Message::Push { rumors } | Message::Exchange { rumors, .. } => {
                    prop_assert!(rumors.len() <= MAX_RUMORS);
                    pushed.extend(ids(rumors));
                }
                Message::Pull { .. } | Message::Feedback { .. } => {}
            }
        }
        match mode {
            Mode::Pull => prop_assert!(pushed.is_empty() && messages.len() == 1),
            Mode::Push | Mode::PushPull => prop_assert_eq!(pushed, ids(&hot)),
        }

        let pull = Event::Message { from: longest_peer(2), message: Message::Pull { have: vec![] } };
        let answer = sent(&machine.act(pull, &mut source(1)));
        prop_assert_eq!(answer.len(), usize::from(!hot.is_empty()));
        prop_assert!(answer.iter().all(|(_, message)| size(message) <= max_message as usize));
    }
}

#[test]
fn a_period_ends_even_if_no_message_may_hold_anything() {
    for max_message in [0, 3, RUMOR_OVERHEAD as u32] {
        let hot = Interest::Periods(NonZeroU16::MIN);
        let mut machine = machine(Settings { max_message, hot, ..to_all(Mode::Push) });
        receive(&mut machine, &[rumor(7, 0, 0), rumor(7, 1, 0), rumor(7, 2, 1)]);
        assert_eq!(sent(&tick(&mut machine, &mut NoDraw)).len(), 2);
    }
}

/// Rumor mongering to all four neighbours, so that nothing is drawn but coins.
fn to_all_until(mode: Mode, response: Response, removal: Removal) -> Settings {
    Settings { fanout: 9, ..mongering(mode, response, removal) }
}

fn feedback(rumors: &[&Rumor<u32>], needed: bool) -> Message<u32> {
    let verdicts = rumors.iter().map(|rumor| Verdict { id: rumor.id, needed }).collect();
    Message::Feedback { verdicts }
}

fn is_hot(machine: &Machine<u32, PeriodicGossip<u32>>, rumor: &Rumor<u32>) -> bool {
    machine.node.protocol.hot().any(|hot| hot == rumor)
}

/// Spreads a rumor, sends the given feedback in each period, and returns in how many periods it was
/// sent.
fn periods_of(removal: Removal, said: &[Option<bool>]) -> usize {
    let mut machine = machine(to_all_until(Mode::Push, Response::Feedback, removal));
    let news = rumor(7, 0, 5);
    receive(&mut machine, std::slice::from_ref(&news));
    for (period, needed) in said.iter().enumerate() {
        if sent(&tick(&mut machine, &mut NoDraw)).is_empty() {
            return period;
        }
        if let Some(needed) = needed {
            assert!(machine.receive(2, feedback(&[&news], *needed)).is_empty());
        }
    }
    said.len()
}

#[test]
fn a_counter_counts_useless_periods_in_a_row_or_in_all() {
    let (needed, not_needed, silence) = (Some(true), Some(false), None);
    for (said, in_a_row, in_all) in [
        (&[not_needed, not_needed, silence][..], 2, 2),
        (&[not_needed, silence, silence, not_needed, silence], 4, 4),
        (&[not_needed, needed, not_needed, not_needed, silence], 4, 3),
        (&[silence; 100], 100, 100),
        (&[needed; 100], 100, 100),
    ] {
        assert_eq!(periods_of(Removal::Counter, said), in_a_row);
        assert_eq!(periods_of(Removal::CounterWithoutReset, said), in_all);
    }
}

#[test]
fn a_coin_ends_the_interest_after_a_useless_period() {
    let half = Bias::new(1, 2).expect("a probability");
    for got in [false, true] {
        let mut machine = machine(to_all_until(Mode::Push, Response::Blind, Removal::Coin));
        let news = rumor(7, 0, 5);
        receive(&mut machine, std::slice::from_ref(&news));
        assert_eq!(sent(&tick(&mut machine, &mut NoDraw)).len(), 1, "not before it was sent");
        let draws = [Draw::Coin { bias: half, got }];
        let mut script = Script::new(&draws);
        assert_eq!(sent(&tick(&mut machine, &mut script)).is_empty(), got);
        assert!(script.was_followed());
    }
}

#[test]
fn without_feedback_a_period_counts_if_the_rumor_was_sent() {
    let settings = to_all_until(Mode::Push, Response::Blind, Removal::Counter);
    let mut alone = Machine::new(0, [], PeriodicGossip::new(settings.clone()));
    let news = rumor(7, 0, 5);
    receive(&mut alone, std::slice::from_ref(&news));
    for _ in 0..5 {
        tick(&mut alone, &mut NoDraw);
    }
    assert!(is_hot(&alone, &news), "there was no neighbour");

    let mut machine = machine(settings);
    assert!(sent(&receive(&mut machine, std::slice::from_ref(&news))).is_empty(), "blind");
    assert_eq!(sent(&tick(&mut machine, &mut NoDraw)).len(), 1);
    let effects = machine.receive(2, feedback(&[&news], true));
    assert_eq!(notices(&effects), [Notice::FeedbackRefused(2)], "no rumor was sent");
    assert_eq!(sent(&tick(&mut machine, &mut NoDraw)).len(), 1);
    assert!(sent(&tick(&mut machine, &mut NoDraw)).is_empty());
}

#[test]
fn a_rumor_that_arrived_in_this_period_was_needed() {
    let mut machine = machine(to_all_until(Mode::Push, Response::Feedback, Removal::Counter));
    let (old, new, own) = (rumor(7, 0, 5), rumor(7, 1, 5), rumor(0, 0, 5));
    let named = |effects: &Effects| match &sent(effects)[..] {
        [(to, Message::Feedback { verdicts })] if to == &[9] => {
            verdicts.iter().map(|verdict| verdict.needed).collect::<Vec<_>>()
        }
        other => panic!("one feedback: {other:?}"),
    };
    machine.ask(Request::Publish(own.payload.clone()));
    assert_eq!(named(&receive(&mut machine, std::slice::from_ref(&old))), [true]);
    assert_eq!(named(&receive(&mut machine, std::slice::from_ref(&old))), [true], "in this period");
    tick(&mut machine, &mut NoDraw);
    let all = [old, new, own];
    assert_eq!(named(&receive(&mut machine, &all)), [false, true, false]);
    assert!(receive(&mut machine, &[]).is_empty(), "nothing to say");
}

#[test]
fn a_refused_rumor_was_not_needed_and_a_new_one_that_is_not_kept_was() {
    let memory = Memory { origins: 1, forget_after: None };
    let settings = to_all_until(Mode::Push, Response::Feedback, Removal::Counter);
    let mut machine = machine(Settings { memory, ..settings });
    let limit = gossip(Mode::Push).max_payload() as usize;
    let (long, strange) = (rumor(7, 0, limit + 1), rumor(8, 0, 5));
    let effects = receive(&mut machine, &[long.clone(), strange.clone()]);
    let verdict = |rumor: &Rumor<u32>, needed| Verdict { id: rumor.id, needed };
    let verdicts = vec![verdict(&long, true), verdict(&strange, false)];
    assert_eq!(sent(&effects), [(vec![9], Message::Feedback { verdicts })]);
}

#[test]
fn feedback_is_accepted_only_from_peers_that_were_contacted_in_this_period() {
    let mut machine = machine(to_all_until(Mode::Push, Response::Feedback, Removal::Counter));
    let (first, second) = (rumor(7, 0, 5), rumor(7, 1, 5));
    receive(&mut machine, std::slice::from_ref(&first));
    let refused = |effects: Effects, from| {
        assert_eq!(notices(&effects), [Notice::FeedbackRefused(from)]);
        assert!(sent(&effects).is_empty());
    };
    let before = machine.node.clone();
    refused(machine.receive(2, feedback(&[&first], false)), 2);
    assert_eq!(machine.node, before, "nothing was sent to it yet");
    tick(&mut machine, &mut NoDraw);
    let before = machine.node.clone();
    refused(machine.receive(5, feedback(&[&first], false)), 5);
    assert_eq!(machine.node, before, "a stranger");
    receive(&mut machine, std::slice::from_ref(&second));
    let before = machine.node.clone();
    assert!(machine.receive(2, feedback(&[&second, &rumor(6, 0, 0)], false)).is_empty());
    assert_eq!(machine.node, before, "not what was sent");

    for _ in 0..20 {
        machine.receive(2, feedback(&[&first, &first], false));
    }
    tick(&mut machine, &mut NoDraw);
    assert!(is_hot(&machine, &first), "repeated feedback counts once");
    machine.receive(2, feedback(&[&first], false));
    machine.receive(3, feedback(&[&first], true));
    machine.receive(4, feedback(&[&first], false));
    tick(&mut machine, &mut NoDraw);
    machine.receive(2, feedback(&[&first], false));
    tick(&mut machine, &mut NoDraw);
    assert!(is_hot(&machine, &first), "one that needed it makes a period useful");
    machine.receive(2, feedback(&[&first], false));
    tick(&mut machine, &mut NoDraw);
    assert!(!is_hot(&machine, &first) && is_hot(&machine, &second));
}

#[test]
fn feedback_is_refused_if_it_is_not_used() {
    for mode in [Mode::Push, Mode::Pull, Mode::PushPull] {
        let mut machine = machine(to_all(mode));
        let news = rumor(7, 0, 5);
        assert!(sent(&receive(&mut machine, std::slice::from_ref(&news))).is_empty());
        tick(&mut machine, &mut NoDraw);
        let before = machine.node.clone();
        let effects = machine.receive(2, feedback(&[&news], false));
        assert_eq!(notices(&effects), [Notice::FeedbackRefused(2)]);
        assert_eq!(machine.node, before);
    }
}

/// As in Table 3: a pull is answered with all rumors, and a period counts once.
#[test]
fn a_mongering_pull_is_answered_with_everything_and_a_period_counts_once() {
    let mut machine = machine(to_all_until(Mode::Pull, Response::Feedback, Removal::Counter));
    let news = rumor(7, 0, 5);
    receive(&mut machine, std::slice::from_ref(&news));
    let asked = sent(&tick(&mut machine, &mut NoDraw));
    assert_eq!(asked[0].1, Message::Pull { have: vec![] });
    let ask_and_say = |machine: &mut Machine<u32, _>, from, needed| {
        let answer = sent(&machine.receive(from, Message::Pull { have: vec![] }));
        assert_eq!(answer, [(vec![from], Message::Push { rumors: vec![news.clone()] })]);
        assert!(machine.receive(from, feedback(&[&news], needed)).is_empty());
    };
    for from in 1..5 {
        ask_and_say(&mut machine, from, false);
    }
    tick(&mut machine, &mut NoDraw);
    tick(&mut machine, &mut NoDraw);
    assert!(is_hot(&machine, &news), "the second period did not count: there was no pull");
    ask_and_say(&mut machine, 8, false);
    tick(&mut machine, &mut NoDraw);
    assert!(!is_hot(&machine, &news));
}

/// The answer gets feedback, too. Rumors that the exchange names are not sent back, and do not
/// count.
#[test]
fn an_exchange_is_judged_both_ways() {
    let mut machine = machine(to_all_until(Mode::PushPull, Response::Feedback, Removal::Counter));
    let (mine, yours, ours) = (rumor(7, 0, 5), rumor(7, 1, 5), rumor(7, 2, 5));
    receive(&mut machine, &[mine.clone(), ours.clone()]);
    let have = vec![yours.id, ours.id];
    let effects = machine.receive(8, Message::Exchange { have, rumors: vec![yours.clone()] });
    let verdicts = vec![Verdict { id: yours.id, needed: true }];
    assert_eq!(
        sent(&effects),
        [
            (vec![8], Message::Push { rumors: vec![mine.clone()] }),
            (vec![8], Message::Feedback { verdicts }),
        ]
    );
    for _ in 0..2 {
        machine.receive(8, Message::Exchange { have: vec![], rumors: vec![] });
        machine.receive(8, feedback(&[&mine], false));
        tick(&mut machine, &mut NoDraw);
    }
    let hot = machine.node.protocol.hot().cloned().collect::<Vec<_>>();
    assert_eq!(hot, [ours, yours]);
}

/// The limit covers as many peers as a node may push to in a period, and as many again that pull.
#[test]
fn the_number_of_contacts_is_limited() {
    let mut machine = machine(to_all_until(Mode::Pull, Response::Feedback, Removal::Counter));
    let news = rumor(7, 0, 5);
    receive(&mut machine, std::slice::from_ref(&news));
    let askers = 100..101 + 2 * MAX_FANOUT as u32;
    for asker in askers.clone().chain(askers.clone()) {
        let answer = sent(&machine.receive(asker, Message::Pull { have: vec![] }));
        assert_eq!(answer.len(), 1, "every pull is answered");
    }
    let refused = |asker: &u32| !machine.receive(*asker, feedback(&[&news], false)).is_empty();
    assert_eq!(askers.clone().filter(refused).collect::<Vec<_>>(), [askers.end - 1]);
}

/// The answer has a new epoch if the peer has restarted, or was known only by its address.
#[test]
fn a_contact_may_turn_out_to_be_a_process() {
    let at = |epoch| SocketPeer::new(([10, 0, 0, 1], 7000).into(), Epoch(epoch));
    let settings = to_all_until(Mode::Push, Response::Feedback, Removal::Counter);
    let me = longest_peer(0);
    let mut machine = Machine::new(me, [at(0)], PeriodicGossip::new(settings));
    machine.receive(longest_peer(9), Message::Push { rumors: vec![rumor_of(me, 0, 0)] });
    let news = rumor_of(longest_peer(9), 0, 0);
    machine.receive(longest_peer(9), Message::Push { rumors: vec![news.clone()] });
    machine.act(Event::Timer(Period), &mut NoDraw);
    let verdicts = vec![Verdict { id: news.id, needed: true }];
    assert!(machine.receive(at(5), Message::Feedback { verdicts }).is_empty());
}

/// A node's `max_message` also limits the feedback that it sends.
#[test]
fn feedback_is_no_longer_than_a_message_may_be() {
    let settings = to_all_until(Mode::Push, Response::Feedback, Removal::Counter);
    let settings = Settings { max_message: MIN_MESSAGE, ..settings };
    let mut machine = Machine::new(longest_peer(0), [], PeriodicGossip::new(settings));
    let rumors: Vec<_> = (0..64).map(|number| rumor_of(longest_peer(number), 1 << 63, 0)).collect();
    let effects = machine.receive(longest_peer(9), Message::Push { rumors });
    let sent = sent(&effects);
    let [(_, feedback @ Message::Feedback { verdicts })] = &sent[..] else { panic!("feedback") };
    assert_eq!(verdicts.len(), 4);
    assert!(size(feedback) <= MIN_MESSAGE as usize);
}
