//! Failure detection: probes, suspicions and their timeouts.

use rumormill_protocols::protocols::membership::{
    Cause, Kind, Notice, Record, Settings, State, Timer,
};

use super::node::{
    PING, SUSPECTED, Tested, acknowledge, alive, answer, bare, fail, fire, gossip, healthy_period,
    named, news, node, only_message, ping_in, state,
};
use super::small;
use crate::common::{notices, sent, sorted};

const CONFIRMED: State = State::Suspected { confirmations: 2 };

fn lifeguard() -> Settings {
    Settings { helpers: 3, confirmations: 2, suspicion: 3, remember: 100, ..small() }
}

fn probed(machine: &mut Tested) -> u32 {
    ping_in(&healthy_period(machine)).expect("a ping").0
}

#[test]
fn a_round_probes_each_member_once_with_those_that_join_and_without_those_that_fail() {
    let mut machine = node(6, &[], small());
    let first = probed(&mut machine);
    let mut waiting: Vec<u32> = (1..=9).filter(|peer| *peer != first).collect();
    let failure = Record::new(waiting.remove(2), 1, State::Failed);
    machine.receive(first, news([alive(7), alive(8), alive(9), failure]));
    assert_eq!(sorted((0..7).map(|_| probed(&mut machine))), waiting);
}

#[test]
fn the_numbers_of_probes_are_reused() {
    let mut machine = node(1, &[], Settings { numbers: 3, ..small() });
    let numbers = [(); 5].map(|()| ping_in(&healthy_period(&mut machine)).expect("a ping").1);
    assert_eq!(numbers, [0, 1, 2, 0, 1]);
}

#[test]
fn a_silent_member_is_probed_once_more_before_it_is_suspected() {
    let mut machine = node(5, &[], Settings { patience: 3, ..small() });
    let (silent, ..) = ping_in(&fire(&mut machine, Timer::Period)).expect("a ping");
    assert_ne!(probed(&mut machine), silent);
    let last_try = fire(&mut machine, Timer::Period);
    assert_eq!((ping_in(&last_try).expect("a ping").0, notices(&last_try)), (silent, vec![]));
    let suspicion = Notice::Suspected { peer: silent, cause: Cause::Silence };
    assert_eq!(notices(&fire(&mut machine, Timer::Period)), [suspicion]);
}

#[test]
fn an_acknowledgement_of_another_probe_does_not_count() {
    let mut machine = node(1, &[], small());
    fire(&mut machine, Timer::Period);
    machine.receive(1, bare(Kind::Ack { number: 7, prober: None }));
    fire(&mut machine, Timer::Period);
    assert_eq!(state(&machine, 1), Some(SUSPECTED));
    assert_eq!(machine.node.protocol.slowdown(), 1, "there was no helper to miss");
}

#[test]
fn helpers_confirm_a_suspicion_and_a_node_that_hears_none_slows_down() {
    for (helpers, confirmations, slowdown) in [(0, 0, 2), (1, 1, 1), (2, 2, 1), (3, 2, 1)] {
        let mut machine = node(4, &[], lifeguard());
        let (silent, number, _) = ping_in(&fire(&mut machine, Timer::Period)).expect("a ping");
        let (asked, _) = sent(&fire(&mut machine, Timer::TimeOut)).remove(0);
        machine.receive(asked[0], bare(Kind::Nack { number: number + 1 }));
        for helper in &asked[..helpers] {
            machine.receive(*helper, bare(Kind::Nack { number }));
        }
        fire(&mut machine, Timer::Period);
        assert_eq!(state(&machine, silent), Some(State::Suspected { confirmations }));
        assert_eq!(machine.node.protocol.slowdown(), slowdown, "{helpers} helpers");
    }
}

#[test]
fn answers_through_a_helper_do_not_slow_down_a_node() {
    let mut machine = node(2, &[], small());
    for number in 0..3 {
        fire(&mut machine, Timer::Period);
        let (helpers, _) = sent(&fire(&mut machine, Timer::TimeOut)).remove(0);
        machine.receive(helpers[0], bare(Kind::Ack { number, prober: None }));
    }
    assert_eq!(machine.node.protocol.slowdown(), 1);
}

#[test]
fn indirect_probes_have_no_digest_and_are_answered_only_to_members() {
    let mut machine = node(2, &[], small());
    let relayed = sent(&machine.receive(1, bare(Kind::Relay { number: 9, to: 2 })));
    assert!(relayed.iter().all(|(_, message)| message.digest == 0), "{relayed:?}");
    assert_ne!(only_message(&machine.receive(1, bare(PING))).digest, 0);
    assert_eq!(machine.receive(2, bare(Kind::Ack { number: 9, prober: Some(5) })), []);
}

/// A suspicion lasts for `suspicion + log4(size)` periods, doubled for each missing confirmation.
#[test]
fn a_suspicion_lasts_longer_in_large_clusters_and_without_confirmations() {
    for (size, confirmations, periods) in [(3, 0, 6), (4, 2, 4), (4, 1, 8), (4, 0, 16), (16, 2, 5)]
    {
        let mut machine = node(size - 1, &[], lifeguard());
        machine.receive(1, news([Record::new(2, 1, State::Suspected { confirmations })]));
        let failure = (1..50).find(|_| !notices(&healthy_period(&mut machine)).is_empty());
        assert_eq!(failure, Some(periods), "{size} members, {confirmations} confirmations");
        assert_eq!(state(&machine, 2), Some(State::Failed));
    }
}

/// The node waits for eight normal periods instead of four. The first of its doubled periods counts
/// as one.
#[test]
fn a_slow_node_waits_twice_as_long_for_a_refutation() {
    let mut machine = node(3, &[], lifeguard());
    let slow_period = |machine: &mut Tested| {
        let effects = fire(machine, Timer::Period);
        fire(machine, Timer::TimeOut);
        acknowledge(machine, &effects);
        notices(&effects)
    };
    (0..3).for_each(|_| drop(slow_period(&mut machine)));
    assert_eq!(machine.node.protocol.slowdown(), 2);
    machine.receive(1, news([Record::new(2, 1, CONFIRMED)]));
    assert_eq!((1..50).find(|_| !slow_period(&mut machine).is_empty()), Some(5));
}

/// With these settings, a suspicion expires after five periods.
#[test]
fn a_ping_carries_up_to_twelve_suspicions_of_which_half_the_time_has_passed() {
    for (suspects, carried) in [(3, 3), (20, 12)] {
        let mut machine = node(30, &[], lifeguard());
        machine.receive(30, news((1..=suspects).map(|peer| Record::new(peer, 1, CONFIRMED))));
        gossip(&mut machine);
        for expected in [0, 0, carried, carried] {
            let (to, _, records) = ping_in(&healthy_period(&mut machine)).expect("a ping");
            // A suspect is also told of its own suspicion.
            assert_eq!(records.len() - usize::from(to <= suspects), expected);
        }
    }
}

#[test]
fn an_acknowledgement_corrects_outdated_records_but_not_with_a_failure() {
    let mut machine = node(3, &[], small());
    let refutation = Record::new(2, 2, State::Alive);
    machine.receive(1, news([refutation.clone()]));
    fail(&mut machine, 3);
    gossip(&mut machine);
    assert_eq!(answer(&mut machine, &[Record::new(2, 1, SUSPECTED), alive(3)]), [refutation]);
}

#[test]
fn a_suspect_learns_of_the_suspicion_with_any_acknowledgement() {
    let mut machine = node(2, &[], small());
    machine.receive(2, news([Record::new(1, 1, SUSPECTED)]));
    gossip(&mut machine);
    assert_eq!(answer(&mut machine, &[]), [Record::new(1, 1, SUSPECTED)]);
}

#[test]
fn a_node_introduces_itself_to_a_member_that_has_an_old_record_of_it() {
    let mut machine = node(1, &[], small());
    let effects = machine.receive(1, news([Record::new(0, 0, State::Failed)]));
    assert_eq!(only_message(&effects).records, [named(0, "", 1)]);
    assert_eq!(machine.receive(1, news([alive(0)])), [], "the current record");
}
