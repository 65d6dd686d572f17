//! Single steps of the membership.

use proptest::prelude::*;
use rumormill_contract::{Effect, Event, SocketPeer};
use rumormill_protocols::protocols::membership::{
    Cause, Kind, Membership, Message, Notice, Profile, Record, Request, State, Timer, Versioned,
};

use super::node::{SUSPECTED, fail, member, news, pass_periods, started, state};
use super::small;
use crate::common::{notices, peer_at, sent, sorted, source};

#[test]
fn a_suspicion_of_oneself_is_refuted_at_once() {
    let mut machine = member([1]);
    let effects = machine.receive(1, news([Record::new(0, 1, SUSPECTED)]));
    assert_eq!(notices(&effects), [Notice::Refuted(1)]);
    let [(to, message)] = &sent(&effects)[..] else { panic!("{effects:?}") };
    assert_eq!((&to[..], message.records[0].incarnation), (&[1][..], 2));
    assert_eq!(message.records[0].state, State::Alive);
    let effects = machine.receive(1, news([Record::new(0, 1, SUSPECTED)]));
    assert_eq!(notices(&effects), [], "the old suspicion");
    assert_eq!(machine.node.protocol.member(&0).expect("itself").incarnation, 2);
}

#[test]
fn old_messages_do_not_revive_a_failed_member() {
    let mut machine = member([1, 2]);
    let effects = fail(&mut machine, 2);
    assert_eq!(notices(&effects), [Notice::Failed { peer: 2, cause: Cause::Silence }]);
    assert_eq!(machine.neighbors(), [1]);
    for kind in [Kind::News, Kind::Ping { number: 0, prober: None }, Kind::Ask { at: 0 }] {
        let records = vec![Record::new(2, 1, State::Alive)];
        machine.receive(2, Message { kind, digest: 7, records });
        assert_eq!((state(&machine, 2), machine.neighbors()), (Some(State::Failed), vec![1]));
    }
    let effects = machine.receive(2, news([Record::new(2, 2, State::Alive)]));
    assert_eq!(notices(&effects), [Notice::Recovered(2)]);
    assert_eq!(machine.neighbors(), [1, 2]);
}

#[test]
fn a_process_that_is_not_a_member_is_told_so_and_its_news_is_ignored() {
    let mut machine = member([1]);
    let ping = Kind::Ping { number: 3, prober: None };
    let records = vec![Record::new(1, 1, State::Failed)];
    let effects = machine.receive(7, Message { kind: ping, digest: 0, records });
    assert_eq!((machine.neighbors(), state(&machine, 7)), (vec![1], None));
    let [(to, message)] = &sent(&effects)[..] else { panic!("{effects:?}") };
    assert_eq!((&to[..], message.kind), (&[7][..], Kind::Ack { number: 3, prober: None }));
    assert_eq!(message.records[0], Record::new(7, 0, State::Failed));
    machine.receive(7, news([Record::new(7, 1, State::Alive)]));
    assert_eq!(machine.neighbors(), [1, 7]);
}

#[test]
fn a_silent_member_is_suspected_and_then_fails() {
    let mut machine = member([1]);
    pass_periods(&mut machine, 1);
    let effects = pass_periods(&mut machine, 1);
    let suspicion = Notice::Suspected { peer: 1, cause: Cause::Silence };
    assert_eq!((notices(&effects), machine.neighbors()), (vec![suspicion], vec![1]));
    let effects = pass_periods(&mut machine, 1);
    assert_eq!(notices(&effects), [Notice::Failed { peer: 1, cause: Cause::Silence }]);
    assert!(machine.neighbors().is_empty(), "{:?}", machine.neighbors());
    pass_periods(&mut machine, 20);
    assert_eq!(state(&machine, 1), None, "it is forgotten");
}

#[test]
fn an_answer_ends_the_probe() {
    let mut machine = member([1]);
    for number in 0..5 {
        let effects = pass_periods(&mut machine, 1);
        assert_eq!(notices(&effects), []);
        let ack = Kind::Ack { number, prober: None };
        machine.receive(1, Message { kind: ack, digest: 0, records: vec![] });
    }
    assert_eq!(state(&machine, 1), Some(State::Alive));
}

#[test]
fn only_late_answers_in_a_row_slow_down_a_process() {
    let mut machine = member([1]);
    let answers = [(true, 1), (false, 1), (true, 1), (true, 2), (false, 1)];
    for (number, (is_late, slowdown)) in (0..).zip(answers) {
        pass_periods(&mut machine, 1);
        if is_late {
            machine.act(Event::Timer(Timer::TimeOut), &mut source(1));
        }
        machine.receive(1, Message { kind: Kind::Ack { number, prober: None }, ..news([]) });
        assert_eq!(machine.node.protocol.slowdown(), slowdown, "after answer {number}");
    }
}

#[test]
fn a_member_that_only_others_reach_is_reported() {
    let mut machine = member([1, 2]);
    let mut reported = Vec::new();
    for number in 0..8 {
        pass_periods(&mut machine, 1);
        let effects = machine.act(Event::Timer(Timer::TimeOut), &mut source(1));
        let asked = sent(&effects);
        let [(helpers, Message { kind: Kind::Relay { to, .. }, .. })] = &asked[..] else {
            panic!("{asked:?}")
        };
        assert_eq!(helpers.len(), 1, "the other one");
        // Member 2 answers directly, and member 1 through member 2.
        let ack = Kind::Ack { number, prober: None };
        assert!([1, 2].contains(to));
        let effects = machine.receive(2, Message { kind: ack, digest: 0, records: vec![] });
        reported.extend(notices(&effects));
    }
    assert_eq!(reported, [Notice::OnlyThroughOthers(1)]);
}

#[test]
fn a_ping_is_relayed_and_its_answer_returned() {
    let mut machine = member([1, 2]);
    let bare = |kind| Message { kind, digest: 0, records: vec![] };
    let kinds = |effects: &[Effect<'_, u32, Membership<u32>>]| -> Vec<_> {
        sent(effects).into_iter().map(|(to, message)| (to, message.kind)).collect()
    };
    machine.act(Event::Timer(Timer::Beat), &mut source(1));
    let effects = machine.receive(1, bare(Kind::Relay { number: 9, to: 2 }));
    let ping = (vec![2], Kind::Ping { number: 9, prober: Some(1) });
    assert_eq!(kinds(&effects), [ping, (vec![1], Kind::Nack { number: 9 })]);
    let effects = machine.receive(2, bare(Kind::Ack { number: 9, prober: Some(1) }));
    assert_eq!(kinds(&effects), [(vec![1], Kind::Ack { number: 9, prober: None })]);
    let effects = machine.receive(1, bare(Kind::Relay { number: 9, to: 5 }));
    assert_eq!(kinds(&effects), [], "5 is no member");
}

#[test]
fn a_ping_is_relayed_to_a_failed_member_but_not_to_a_departed_one() {
    let relay = || Message { kind: Kind::Relay { number: 9, to: 2 }, ..news([]) };
    let mut machine = member([1, 2]);
    fail(&mut machine, 2);
    let effects = machine.receive(1, relay());
    let kinds = Vec::from_iter(sent(&effects).into_iter().map(|(to, it)| (to, it.kind)));
    let ping = (vec![2], Kind::Ping { number: 9, prober: Some(1) });
    assert_eq!(kinds, [ping, (vec![1], Kind::Nack { number: 9 })]);

    machine.receive(1, news([Record::new(2, 1, State::Left)]));
    assert!(sent(&machine.receive(1, relay())).is_empty());
}

#[test]
fn a_full_list_reports_once_in_a_period_what_it_turns_away() {
    let mut machine = member([1]);
    let invented =
        |peers: std::ops::Range<u32>| news(peers.map(|peer| Record::new(peer, 1, State::Alive)));
    let effects = machine.receive(1, invented(10..60));
    assert_eq!(machine.neighbors(), [1, 10, 11, 12]);
    assert_eq!(notices(&effects)[3..], [Notice::TurnedAway(13)]);
    assert_eq!(notices(&machine.receive(1, invented(60..90))), []);
    pass_periods(&mut machine, 1);
    assert_eq!(notices(&machine.receive(1, invented(60..90))), [Notice::TurnedAway(60)]);
}

#[test]
fn a_restarted_member_replaces_its_earlier_incarnation() {
    let [me, first, second] = [peer_at(1, 5), peer_at(2, 5), peer_at(2, 6)];
    let mut machine = started(me, [first], small());
    let record = Record::new(second, 1, State::Alive);
    let effects = machine.receive(second, news([record.clone()]));
    assert_eq!(
        notices(&effects),
        [Notice::Failed { peer: first, cause: Cause::Restart }, Notice::Joined(second)]
    );
    assert_eq!(machine.neighbors(), [second]);
    machine.receive(second, news([Record::new(first, 1, State::Alive)]));
    assert_eq!(machine.neighbors(), [second], "a late message of the earlier life");
    // A clock that was set back gives a lower epoch. The restarted node must then outrank its known
    // record.
    let third = peer_at(2, 4);
    machine.receive(second, news([Record::new(second, 1, State::Failed)]));
    machine.receive(third, news([Record::new(third, 1, State::Alive)]));
    assert!(machine.neighbors().is_empty(), "{:?}", machine.neighbors());
    machine.receive(third, news([Record::new(third, 2, State::Alive)]));
    assert_eq!(machine.neighbors(), [third]);
}

/// Each of the two nodes learns of the other through a third member.
#[test]
fn processes_that_claim_the_same_address_are_told() {
    let [first, second, witness] = [peer_at(1, 5), peer_at(1, 6), peer_at(2, 5)];
    let mut rivals = [(first, second), (second, first)]
        .map(|(me, other)| (me, other, started(me, [witness], small()), false));
    let mut heard = Record::new(second, 1, State::Alive);
    for turn in 0..4 {
        let (me, other, machine, is_told) = &mut rivals[turn % 2];
        let effects = machine.receive(witness, news([heard]));
        *is_told |= notices(&effects).contains(&Notice::SameAddress(*other));
        heard = machine.node.protocol.member(me).expect("itself").record(false);
        assert_eq!((heard.state, heard.incarnation), (State::Alive, 2 + turn as u32));
    }
    assert!(rivals.iter().all(|(.., is_told)| *is_told));
}

#[test]
fn addresses_at_which_no_process_listens_are_refused() {
    let mut machine = started(peer_at(1, 5), [peer_at(2, 5)], small());
    let nowhere = SocketPeer::new(([0, 0, 0, 0], 7).into(), rumormill_contract::Epoch(1));
    for peer in [nowhere, peer_at(3, 0)] {
        machine.receive(peer_at(2, 5), news([Record::new(peer, 1, State::Alive)]));
    }
    assert_eq!(machine.neighbors(), [peer_at(2, 5)]);
}

#[test]
fn members_with_the_same_name_are_told() {
    let named = |version| {
        let profile = Profile::new("web", []).expect("a profile");
        Versioned { version, profile }
    };
    let mut machine = member([1]);
    machine.ask(Request::Describe(named(0).profile));
    let record = |version| {
        news([Record { profile: Some(named(version)), ..Record::new(1, 1, State::Alive) }])
    };
    let effects = machine.receive(1, record(1));
    assert_eq!(notices(&effects), [Notice::Described(1), Notice::SameName(1)]);
    let effects = machine.receive(1, record(2));
    assert_eq!(notices(&effects), [Notice::Described(1)], "it keeps its name");
}

#[test]
fn a_process_that_takes_the_name_of_a_member_is_told() {
    let profile = |name, role| Profile::new(name, [("role", role)]).expect("a profile");
    let mut machine = member([1, 2]);
    let versioned = Versioned { version: 1, profile: profile("web", "a") };
    let record = Record { profile: Some(versioned), ..Record::new(1, 1, State::Alive) };
    machine.receive(1, news([record]));
    let mut describe = |name, role| notices(&machine.ask(Request::Describe(profile(name, role))));
    assert_eq!(describe("web", "a"), [Notice::SameName(1)]);
    assert_eq!(describe("web", "b"), [], "it keeps its name");
    assert_eq!((describe("db", "b"), describe("", "b")), (vec![], vec![]), "2 has no name either");
}

/// A wrong advertised address causes this.
#[test]
fn a_process_that_others_see_at_another_address_is_told_once() {
    let [me, seen, witness] = [peer_at(1, 5), peer_at(9, 5), peer_at(2, 7)];
    let mut machine = started(me, [witness], small());
    let ping = Kind::Ping { number: 0, prober: None };
    let ping = Message { kind: ping, digest: 0, records: vec![Record::new(me, 1, State::Alive)] };
    let answer = sent(&started(witness, [], small()).receive(seen, ping.clone()));
    let [(to, answer)] = &answer[..] else { panic!("{answer:?}") };
    assert_eq!(to[..], [seen]);
    let effects = machine.receive(witness, answer.clone());
    assert_eq!(notices(&effects), [Notice::SeenElsewhere(seen), Notice::Described(witness)]);
    assert_eq!(notices(&machine.receive(witness, answer.clone())), []);
    assert_eq!(machine.node.protocol.member(&seen), None, "it does not list itself twice");
    assert!(machine.node.protocol.is_unlisted());
    machine.receive(witness, ping);
    assert_eq!(notices(&machine.receive(witness, answer.clone())), []);
    assert!(!machine.node.protocol.is_unlisted(), "only a member on the list is pinged");
}

fn records() -> impl Strategy<Value = Record<u32>> {
    let states = prop_oneof![
        Just(State::Alive),
        (0..3_u8).prop_map(|confirmations| State::Suspected { confirmations }),
        Just(State::Failed),
        Just(State::Left),
    ];
    let versions = proptest::option::of(1..4_u32);
    (1..4_u32, 0..4_u32, states, versions).prop_map(|(peer, incarnation, state, version)| {
        let profile = |version: u32| Versioned {
            version,
            profile: Profile::new(&version.to_string(), []).expect("a profile"),
        };
        Record { profile: version.map(profile), ..Record::new(peer, incarnation, state) }
    })
}

proptest! {
    #[test]
    fn the_newest_information_wins_in_every_order(
        records in proptest::collection::vec(records(), 0..12),
        seed in 0..100_u64,
    ) {
        let learn = |records: &[Record<u32>]| {
            let mut machine = member([1, 2, 3, 9]);
            for record in records {
                // A failure that another node reports would only be a suspicion.
                let from = if record.state == State::Failed { record.peer } else { 9 };
                machine.receive(from, news([record.clone()]));
            }
            let members = machine.node.protocol.members().iter();
            let known = members.map(|it| (it.peer, it.incarnation, it.state, it.version));
            (sorted(known), machine.neighbors())
        };
        let mut shuffled = records.clone();
        let mut random = source(seed);
        for last in (1..shuffled.len()).rev() {
            let other = rumormill_contract::Randomness::below(&mut random, last as u32 + 1) as usize;
            shuffled.swap(last, other);
        }
        prop_assert_eq!(learn(&records), learn(&shuffled));
    }

    /// Forged messages exceed no limit.
    #[test]
    fn the_list_is_bounded(
        peers in proptest::collection::vec((1..1000_u32, any::<u32>(), records()), 1..200),
    ) {
        let mut machine = member([1]);
        let mut random = source(1);
        for (number, (peer, incarnation, record)) in peers.into_iter().enumerate() {
            let record = Record { peer, incarnation, ..record };
            let message = news([record]);
            machine.act(Event::Message { from: 1, message }, &mut random);
            if number % 10 == 0 {
                machine.act(Event::Timer(Timer::Period), &mut random);
            }
            prop_assert!(machine.node.protocol.members().len() <= 5 + 3);
            prop_assert!(machine.neighbors().len() <= 4);
        }
    }
}

#[test]
fn a_reported_failure_is_a_confirmed_suspicion_of_which_the_member_learns_at_once() {
    let mut machine = member([1, 2]);
    let effects = machine.receive(1, news([Record::new(2, 1, State::Failed)]));
    assert_eq!(notices(&effects), [Notice::Suspected { peer: 2, cause: Cause::Report }]);
    let [(to, message)] = &sent(&effects)[..] else { panic!("{effects:?}") };
    let confirmed = Record::new(2, 1, State::Suspected { confirmations: 1 });
    assert_eq!((&to[..], &message.records[..]), (&[2][..], &[confirmed][..]));
}
