//! Timers with random durations must have the same distributions in `exact` and in `simulate`.

use std::ops::Range;

use rumormill_engine::ModelPeer;

use super::engines::{Case, Check, ROUNDS};
use super::protocol::Style;
use super::{frequent_ends, is_uncertain, simulate_goal, with_goal};

/// Compares the probabilities of the frequent ends, after one round and for ever. Returns how many of them are
/// neither 0 nor 1.
fn compare(case: &Case, model: &Check<ModelPeer>, check: &Check<u32>, runs: u64) -> usize {
    let mut uncertain = 0;
    for goal in &frequent_ends(case, check.clone()) {
        let exact =
            with_goal(case, model.clone(), goal).exact("goal", 1).expect("the model is small");
        if !exact.covers_all_orders() {
            continue;
        }
        let early = exact.within(1).expect("it was asked for");
        for (answer, rounds) in [(early, 1), (exact.ever(), ROUNDS)] {
            let probability = answer.approximately().expect("a probability");
            let check = with_goal(case, check.clone(), goal).max_rounds(rounds);
            simulate_goal(case, check, runs, probability, "`simulate` with random durations");
            uncertain += usize::from(is_uncertain(probability));
        }
    }
    uncertain
}

fn compare_ranges(seeds: Range<u32>, runs: u64) {
    let cases = seeds.map(Case::with_ranges);
    let mut uncertain = [0, 0];
    for case in cases.filter(|case| matches!(case.style, Style::Races | Style::Alarms)) {
        uncertain[0] += compare(&case, &case.faultless(), &case.faultless(), runs);
        uncertain[1] +=
            compare(&case, &case.ignoring_durations(), &case.ignoring_durations(), runs);
    }
    assert!(!uncertain.contains(&0), "only {uncertain:?} probabilities depend on chance");
}

#[test]
fn random_durations_give_the_same_probabilities() {
    compare_ranges(0..4, 1500);
}

#[test]
#[ignore = "slow; `.ci/full engines` runs it"]
fn random_durations_give_the_same_probabilities_for_many_protocols() {
    compare_ranges(0..100, 30_000);
}
