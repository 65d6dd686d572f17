//! Dissemination: which updates a message carries, and how often.

use rumormill_protocols::protocols::membership::{
    MAX_RECORDS, MIN_MESSAGE, Profile, Record, Request, Settings, State, Timer,
};

use super::node::{
    SUSPECTED, Tested, about_to_fail, alive, answer, fire, gossip, named, news, node, state,
};
use super::small;
use crate::common::{armed, sent, sorted};

/// How many answers in a row carry updates.
fn copies(machine: &mut Tested) -> usize {
    (0..100).take_while(|_| !answer(machine, &[]).is_empty()).count()
}

/// Among three members, an update is sent 3 · ⌈ln 4⌉ times.
#[test]
fn an_update_is_sent_less_often_if_others_repeat_it() {
    let update = Record::new(2, 2, SUSPECTED);
    let older = [Record::new(2, 1, SUSPECTED), Record::new(2, 2, State::Alive)];
    for (heard, expected) in [(&[][..], 6), (&[update.clone(), update.clone()], 4), (&older, 6)] {
        let mut machine = node(2, &[], small());
        machine.receive(1, news([update.clone()]));
        machine.receive(1, news(heard.to_vec()));
        assert_eq!(copies(&mut machine), expected, "{heard:?}");
    }
}

#[test]
fn the_gossip_timer_runs_only_while_there_are_updates_and_other_members() {
    let timer = [(Timer::Beat, small().beat)];
    let mut machine = node(2, &[], small());
    assert_eq!(machine.receive(1, news([])), []);
    assert_eq!(armed(&machine.receive(1, news([alive(1)]))), timer);
    assert_eq!(armed(&machine.receive(1, news([alive(2)]))), [], "it is armed");
    let effects = fire(&mut machine, Timer::Beat);
    let [(to, message)] = &sent(&effects)[..] else { panic!("{effects:?}") };
    assert_eq!(
        (sorted(to.clone()), sorted(message.records.clone())),
        (vec![1, 2], vec![alive(1), alive(2)])
    );
    assert_eq!(armed(&effects), timer);
    let effects = fire(&mut machine, Timer::Beat);
    assert_eq!((sent(&effects).len(), armed(&effects)), (1, vec![]));
    assert_eq!(fire(&mut machine, Timer::Beat), []);

    let profile = Profile::new("alone", []).expect("a profile");
    assert_eq!(node(0, &[], small()).ask(Request::Describe(profile)), []);
}

#[test]
fn a_message_is_filled_with_the_updates_that_were_sent_least_often() {
    for max_message in (MIN_MESSAGE as u32..).take(40).chain([100_000]) {
        let settings = Settings { max_message, ..small() };
        let fitting = (settings.room() / alive(1).length()).min(MAX_RECORDS);
        let mut machine = node(1, &[], settings);
        machine.receive(1, news((10..50).map(alive)));
        machine.receive(1, news((50..90).map(alive)));
        let answers: Vec<_> =
            (0..80_usize.div_ceil(fitting)).map(|_| answer(&mut machine, &[])).collect();
        assert!(answers.iter().all(|records| records.len() == fitting), "{max_message}");
        let mut peers = sorted(answers.concat().iter().map(|record| record.peer));
        peers.dedup();
        assert_eq!(peers, Vec::from_iter(10..90));
    }
}

#[test]
fn a_later_update_replaces_a_pending_one_and_has_a_profile_only_if_that_is_new() {
    let mut machine = node(3, &[], small());
    let refutation = |incarnation| Record::new(2, incarnation, State::Alive);
    machine.receive(1, news([alive(3), named(2, "web", 1), refutation(2)]));
    let both = Record { incarnation: 2, ..named(2, "web", 1) };
    assert_eq!(sorted(answer(&mut machine, &[])), [both, alive(3)]);
    gossip(&mut machine);
    machine.receive(1, news([refutation(3)]));
    assert_eq!(answer(&mut machine, &[]), [refutation(3)]);
}

#[test]
fn the_failure_of_an_unknown_node_is_not_passed_on() {
    let mut machine = about_to_fail();
    let [known, unknown] = [2, 7].map(|peer| Record::new(peer, 1, State::Failed));
    machine.receive(1, news([known.clone(), unknown, alive(8)]));
    assert_eq!(sorted(answer(&mut machine, &[])), [known, alive(8)]);
}

#[test]
fn an_unchanged_profile_keeps_its_version() {
    let mut machine = node(2, &[], small());
    for _ in 0..2 {
        machine.ask(Request::Describe(Profile::new("web", []).expect("a profile")));
        assert_eq!(machine.node.protocol.member(&0).expect("itself").version, 2);
    }
}

#[test]
fn neither_a_new_profile_nor_a_minority_spreads_a_failure() {
    let failed = |peer| Record::new(peer, 1, State::Failed);
    let mut machine = node(1, &[], small());
    machine.receive(1, news([failed(2)]));
    machine.receive(1, news([named(2, "new", 2)]));
    assert_eq!((gossip(&mut machine), state(&machine, 2)), (vec![], Some(State::Failed)));

    let again = |incarnation| Record { incarnation, ..failed(2) };
    machine.receive(1, news([again(2)]));
    assert!(gossip(&mut machine).contains(&again(2)));
    machine.receive(1, news([again(3), failed(3), failed(4)]));
    assert_eq!(gossip(&mut machine), []);
}
