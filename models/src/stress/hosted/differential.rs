//! A differential test of all engines: `explore`, `sample`, stateright's actors and model, `exact`, `simulate`, and
//! real nodes. On random protocols, they must agree wherever they speak of the same thing.
//!
//! Each comparison of a frequency or a mean has a false-alarm probability of at most 1e-9, and a seed makes at most
//! sixteen in each test.

mod engines;
mod faults;
mod protocol;
mod steps;
mod timers;

use std::collections::BTreeSet;
use std::ops::Range;

use engines::{Case, Check, Observation, ROUND, observe};
use protocol::MAX_MESSAGES;
use rumormill_contract::{Bias, Peer, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::Limits;
use stateright::{Checker, Model};

use crate::check::{CheckError, Probabilities, Timings};

const FALSE_ALARM: f64 = 1e-9;
/// The number of final states of a protocol that are judged one by one.
const JUDGED_ENDS: usize = 4;

/// The numbers of runs from which the frequencies are taken.
#[derive(Clone, Copy)]
struct Samples {
    simulated: u64,
    real: u64,
}

#[track_caller]
fn assert_covers<'a>(
    explored: &BTreeSet<Observation>,
    seen: impl IntoIterator<Item = &'a Observation>,
    what: &str,
    case: &Case,
) {
    let missed = seen.into_iter().find(|it| !explored.contains(*it));
    assert_eq!(missed, None, "{what}; {case:?}");
}

/// Forgets which node has which state, since `stress` rotates the nodes.
fn unordered(observations: BTreeSet<Observation>) -> BTreeSet<Observation> {
    let sorted = |mut observation: Observation| {
        observation.sort();
        observation
    };
    observations.into_iter().map(sorted).collect()
}

fn unsynchronised(check: Check<u32>) -> Check<u32> {
    check.unsynchronised(ROUND, Ticks(20))
}

/// Compares the states that the engines reach without faults. Returns some in which simulated runs have ended.
fn compare_states(case: &Case) -> BTreeSet<Observation> {
    let explored = case.explored();
    let actors = case.as_actors();
    for (engine, reached) in [("the actors", &actors.visited), ("the model", &case.modelled())] {
        assert_covers(&explored, reached, &format!("`explore` misses a state of {engine}"), case);
        assert_covers(reached, &explored, &format!("a state is missing in {engine}"), case);
    }
    assert_covers(&explored, &case.sampled(), "`explore` misses a state of `sample`", case);

    let terminal = BTreeSet::from_iter(actors.ends);
    let mut ends = BTreeSet::new();
    let spread = unsynchronised(case.faultless()).latency_spread(ROUND);
    for check in [case.faultless(), unsynchronised(case.faultless()), spread] {
        let runs = case.simulated(check, 30);
        assert_covers(&explored, &runs.visited, "`explore` misses a state of `simulate`", case);
        assert_covers(&terminal, &runs.ends, "no run of the actors ends as `simulate` does", case);
        ends.extend(runs.ends);
    }
    ends
}

/// Returns the number of the comparisons for which `explore` has claimed to know all states.
fn compare_real_states(case: &Case) -> usize {
    let compare = |explored, real| {
        let what = "`explore` misses a state of real nodes";
        assert_covers(&unordered(explored), &unordered(real), what, case);
    };
    let stressed = case.explored_with_faults().map(|it| compare(it, case.stressed()));
    let moved = case.explored_with_restart().map(|it| compare(it, case.hosted(3, true).visited));
    stressed.into_iter().chain(moved).count()
}

/// A run has ended in this state, so no engine may claim without reservation that all runs leave it.
/// The bound of `explore` must hold the messages of one step, unless its summary says that this costs too much.
fn compare_liveness(case: &Case, end: Observation) {
    let burst = end.iter().map(|it| it.largest_burst).max().unwrap_or(0);
    let check =
        case.faultless::<ModelPeer>().eventually_always("leaves", move |it| observe(it) != end);
    let check = check.limits(Limits { first_refutation: true, ..Limits::default() });
    match check.explore() {
        Err(CheckError::Violated(_) | CheckError::Undecided { .. }) => {}
        Err(error) => panic!("{error}; {case:?}"),
        Ok(summary) => {
            let text = summary.to_string();
            let names =
                |bound| text.contains(&format!("leaves (up to {bound} messages in flight)"));
            let least = if text.contains("a higher bound has too many states") { 2 } else { burst };
            assert!((least..=64).any(names), "a step sends {burst} messages; {text}; {case:?}");
        }
    }
    let model = check.in_flight(1).stateright_model().expect("the settings are valid");
    let checker = model.checker().spawn_bfs().join();
    let is_violated = |it: &stateright::Property<_>| {
        it.expectation == stateright::Expectation::Always && checker.discovery(it.name).is_some()
    };
    assert!(checker.model().properties().iter().any(is_violated), "the model passes; {case:?}");
}

/// The tolerance follows from Bernstein's inequality.
#[track_caller]
fn assert_frequency(hits: usize, runs: u64, probability: f64, engine: &str, case: &Case) {
    let exponent = (2.0 / FALSE_ALARM).ln() / runs as f64;
    let tolerance =
        (2.0 * probability * (1.0 - probability) * exponent).sqrt() + exponent * 2.0 / 3.0;
    let frequency = hits as f64 / runs as f64;
    assert!(
        (frequency - probability).abs() <= tolerance,
        "{engine} has {frequency}, and `exact` {probability}; {case:?}"
    );
}

/// Compares the messages until the goal. The tolerance is the empirical Bernstein bound (A. Maurer, M. Pontil 2009).
#[track_caller]
fn assert_messages(exact: &Probabilities, timings: &Timings, case: &Case) {
    let expected = exact.expected_messages().approximately().expect("an expected value");
    let load = timings.load(case.nodes.into()).expect("the size was simulated");
    let messages = load.total_messages.summary;
    assert!(messages.greatest <= MAX_MESSAGES, "the bound does not apply; {case:?}");
    let exponent = (4.0 / FALSE_ALARM).ln() / (messages.count - 1) as f64;
    let tolerance =
        messages.deviation * (2.0 * exponent).sqrt() + MAX_MESSAGES * exponent * 7.0 / 3.0;
    assert!(
        (messages.mean - expected).abs() <= tolerance,
        "`simulate` has {} messages, and `exact` {expected}; {case:?}",
        messages.mean
    );
}

fn with_goal<P: Peer>(case: &Case, check: Check<P>, goal: &Observation) -> Check<P> {
    let goal = goal.clone();
    check.loss_rate(case.loss_rate).sometimes("goal", move |it| observe(it) == goal)
}

/// The states in which simulations of this check end most often. Other seeds than those of the frequencies choose
/// them, so that the choice biases no frequency.
fn frequent_ends(case: &Case, check: Check<u32>) -> Vec<Observation> {
    let ends = case.simulated(check.loss_rate(case.loss_rate), 30).ends;
    let mut distinct = Vec::from_iter(BTreeSet::from_iter(&ends));
    distinct.sort_by_key(|goal| ends.iter().filter(|end| end != goal).count());
    distinct.into_iter().take(JUDGED_ENDS).cloned().collect()
}

/// Simulates a check, which must reach its property "goal" with this probability.
#[track_caller]
fn simulate_goal(
    case: &Case,
    check: Check<u32>,
    runs: u64,
    probability: f64,
    engine: &str,
) -> Timings {
    let timings = check.simulate("goal", [case.nodes.into()], 1000..1000 + runs);
    let timings = timings.expect("the settings are valid");
    let misses = timings.never(case.nodes.into()).expect("the size was simulated");
    assert_frequency(runs as usize - misses, runs, probability, engine, case);
    timings
}

fn is_uncertain(probability: f64) -> bool {
    0.0 < probability && probability < 1.0
}

/// Returns the number of the compared probabilities that are neither 0 nor 1.
fn compare_distributions(case: &Case, samples: Samples) -> usize {
    let real = case.style.ignores_latency().then(|| case.hosted(samples.real, false).ends);
    let mut uncertain = 0;
    for goal in &frequent_ends(case, case.faultless()) {
        let exact =
            with_goal(case, case.faultless(), goal).exact("goal", 0).expect("the model is small");
        if !exact.covers_all_orders() {
            continue;
        }
        let probability = exact.ever().approximately().expect("a probability");
        uncertain += usize::from(is_uncertain(probability));
        let check = with_goal(case, case.faultless(), goal);
        let timings =
            simulate_goal(case, check.clone(), samples.simulated, probability, "`simulate`");
        assert_messages(&exact, &timings, case);
        if let Some(real) = &real {
            assert_eq!(case.loss_rate, Bias::NEVER);
            let engine = "`simulate` with real durations";
            simulate_goal(case, unsynchronised(check), samples.simulated, probability, engine);
            let hits = real.iter().filter(|end| *end == goal).count();
            assert_frequency(hits, samples.real, probability, "a real cluster", case);
        }
    }
    uncertain
}

fn compare_reachability(seeds: Range<u32>) {
    let mut compared = 0;
    for case in seeds.clone().map(Case::new) {
        let ends = compare_states(&case);
        ends.into_iter().rev().take(JUDGED_ENDS).for_each(|end| compare_liveness(&case, end));
        compared += compare_real_states(&case);
    }
    assert!(compared >= seeds.len(), "only {compared} searches were compared with real nodes");
}

fn compare_probabilities(seeds: Range<u32>, samples: Samples) {
    let uncertain: usize =
        seeds.clone().map(|seed| compare_distributions(&Case::new(seed), samples)).sum();
    assert!(uncertain >= seeds.len(), "only {uncertain} probabilities depend on chance");
}

#[test]
fn all_engines_reach_the_same_states() {
    compare_reachability(0..16);
}

#[test]
fn all_engines_give_the_same_probabilities() {
    compare_probabilities(0..4, Samples { simulated: 3000, real: 40 });
}

#[test]
#[ignore = "slow; `.ci/full engines` runs it"]
fn all_engines_reach_the_same_states_of_many_protocols() {
    compare_reachability(16..2000);
}

#[test]
#[ignore = "slow; `.ci/full engines` runs it"]
fn all_engines_give_the_same_probabilities_for_many_protocols() {
    compare_probabilities(0..200, Samples { simulated: 30_000, real: 200 });
}
