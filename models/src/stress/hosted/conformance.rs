//! Tests that real `Endpoint`s treat a hosted (user-defined) protocol as the model checker assumes.
//! The assumptions are those of its [hosted world](rumormill_engine::world::hosted).
//!
//! A *spy* protocol logs all that it observes, including its *view*: the peers that it is told are
//! up. The log is then checked against the model's rules.
//!
//! `tools/stress/seeded.py` plants bugs in the node to confirm that these tests catch them.

mod rules;
mod spy;
mod storage;

use std::collections::BTreeSet;
use std::time::Duration;

use rules::{Behaviour, replay};
use rumormill_contract::{Change, SocketPeer};
use spy::{Entry, Input, LOG, Spy};

use super::target::Target;
use super::{Calls, Start, StressCheck, Typed};
use crate::ClusterProperty;
use crate::stress::Scenario;
use crate::stress::scenario::{Action, Fate, Fault, Step};

/// The spy protocol under test. Its property is the model's fairness assumption: eventually all
/// views stay correct, and each node has heard from every running node.
fn target() -> Typed<Spy> {
    let name = "each view is right, and messages arrive";
    let fairness = ClusterProperty::<SocketPeer, Spy>::eventually_always(name, |cluster| {
        let running = BTreeSet::from_iter(cluster.nodes().map(|it| it.0));
        LOG.with_borrow_mut(|log| log.push(Entry::Running(running.clone())));
        cluster.nodes().all(|(me, spy)| {
            let listed = BTreeSet::from_iter(spy.view.iter().copied().chain([me]));
            listed == running && spy.heard.is_superset(&running)
        })
    });
    let (start, requests) = (Start::new(|_| Spy::default()), vec![(0, ()); 4]);
    Typed {
        start,
        requests,
        properties: vec![fairness],
        watch: Default::default(),
        calls: Calls::default(),
    }
}

fn check() -> StressCheck {
    StressCheck::new(4).observe_for(Duration::from_secs(2))
}

fn record(scenario: &Scenario) -> Vec<Entry> {
    let violation = check().play(&target(), scenario, None).run.violation;
    assert_eq!(violation, None, "seed {}: {scenario}", scenario.seed);
    LOG.take()
}

/// Checks `at_least` scenarios, and then continues until each of the `behaviours` has occurred.
fn expect(behaviours: &[Behaviour], at_least: u64, scenario: impl Fn(u64) -> Scenario) {
    let mut unseen = behaviours.to_vec();
    for seed in 0..1000 {
        let scenario = scenario(seed);
        let seen = replay(&record(&scenario));
        let seen = seen.unwrap_or_else(|rule| panic!("{rule}\nseed {seed}: {scenario}"));
        unseen.retain(|it| !seen.contains(it));
        if unseen.is_empty() && seed + 1 >= at_least {
            return;
        }
    }
    panic!("never seen: {unseen:?}");
}

/// A scenario of three nodes. Each step has its time in milliseconds, its node and its action.
fn script(seed: u64, steps: impl IntoIterator<Item = (u64, usize, Action)>) -> Scenario {
    let step = |(at, node, action)| Step { at: Duration::from_millis(at), node, action };
    let steps = steps.into_iter().map(step).collect();
    Scenario { steps, latency: Duration::from_millis(20), ..Scenario::idle(seed, 3) }
}

fn network(fault: Fault, seconds: u64) -> Action {
    Action::Network(fault, Duration::from_secs(seconds))
}

/// A partition that lasts until both sides have discarded the state of their connections.
fn partition() -> Action {
    network(Fault::Partition { others: Vec::new(), is_one_way: false }, 150)
}

const START: Action = Action::Start { moves: false };

#[test]
fn random_faults_keep_the_rules() {
    use Behaviour::*;
    let common = [
        StartWithoutRunningPeer,
        UpBeforeStart,
        DownOfRunningPeer,
        DownOfStoppedPeer,
        UpAfterDown,
        UpOfLaterEpoch,
        NewAddress,
        MessageToItself,
        MessageBeforeStart,
        RequestAfterWaiting,
    ];
    expect(&common, 30, |seed| Scenario::draw_hosted(seed, &check(), &target().requests()));
}

#[test]
fn a_datagram_that_outlasts_a_failure_repeats_a_message() {
    expect(&[Behaviour::MessageAfterDown, Behaviour::Duplicate, Behaviour::Loss], 3, |seed| {
        let repeat = |skip| (5000, 1, network(Fault::Datagram { skip, fate: Fate::Repeated }, 140));
        script(seed, (0..10).map(repeat).chain([(7000, 1, partition())]))
    });
}

#[test]
fn a_peer_that_crashes_during_a_join_comes_up() {
    expect(&[Behaviour::UpOfStoppedPeer], 10, |seed| {
        let steps = [(3000, 2, START), (3000 + 20 * (seed % 60), 1, Action::Crash)];
        Scenario { late: vec![2], ..script(seed, steps) }
    });
}

#[test]
fn a_message_that_waits_for_the_start_outlasts_its_sender() {
    expect(&[Behaviour::MessageBeforeUp, Behaviour::MessageOfEarlierEpoch], 10, |seed| {
        let (silence, at) = (network(Fault::Block { other: 3 }, 20), 4000 + 500 * (seed % 10));
        let steps = [(3000, 2, silence), (3000, 2, START), (at, 1, Action::Crash), (at, 1, START)];
        Scenario { nodes: 4, late: vec![2], ..script(seed, steps) }
    });
}

#[test]
fn a_record_without_one_of_its_steps_is_rejected() {
    let log = record(&script(0, [(5000, 1, partition())]));
    assert!(replay(&log).is_ok());
    let omissions: [fn(&Input) -> bool; 4] = [
        |it| matches!(it, Input::Start),
        |it| matches!(it, Input::Change(Change::Up(_))),
        |it| matches!(it, Input::Change(Change::Down(_))),
        |it| matches!(it, Input::Sent(..)),
    ];
    for is_omitted in omissions {
        let mut log = log.clone();
        let at =
            log.iter().position(|it| matches!(it, Entry::Step(.., input) if is_omitted(input)));
        let omitted = log.remove(at.expect("such a step"));
        assert!(replay(&log).is_err(), "{omitted:?}");
    }
}
