//! The duplicates and the detected crashes of `simulate` must lead only to states that `explore` reaches with them.

use std::ops::Range;

use rumormill_contract::Bias;
use rumormill_engine::ModelPeer;

use super::engines::{Case, Check, ROUND, explored_without_reservation};
use super::protocol::Style;
use super::{assert_covers, unsynchronised};

/// Compares simulations of a faulty check with a model. Returns whether the fault has led to a new state.
fn compare(
    case: &Case,
    model: Check<ModelPeer>,
    faulty: Check<u32>,
    without_fault: Check<ModelPeer>,
) -> bool {
    let Some(explored) = explored_without_reservation(model) else { return false };
    let mut visited = case.simulated(faulty.clone(), 30).visited;
    visited.extend(case.simulated(unsynchronised(faulty).latency_spread(ROUND), 30).visited);
    assert_covers(&explored, &visited, "`explore` misses a state of a faulty simulation", case);
    explored_without_reservation(without_fault).is_some_and(|usual| !visited.is_subset(&usual))
}

/// The model without faults, whose links need no bound on their messages.
fn model(case: &Case) -> Check<ModelPeer> {
    case.faultless().ordered_links(false)
}

fn compare_duplicates(seeds: Range<u32>) {
    let rate = Bias::new(1, 4).expect("a probability");
    let matters = |case: &Case| {
        compare(
            case,
            model(case).duplicates(15),
            case.faultless().duplicate_rate(rate),
            model(case),
        )
    };
    assert!(seeds.map(Case::new).filter(matters).count() > 0, "no duplicate has had an effect");
}

/// A token travels by positions in the views, so a reported crash changes its way. It has one request, which leaves
/// two nodes that can crash.
fn compare_reports(seeds: Range<u32>) {
    let third = Bias::new(1, 3).expect("a probability");
    let mut changed = 0;
    for case in seeds.map(Case::new).filter(|case| case.style == Style::Token) {
        let crashing = case.faultless().crashes(third, 0);
        let detecting = crashing.clone().detection_delay(case.seed / 4 % 2);
        let with_crash = model(&case).restarts(1).new_addresses(false);
        let has_crashed = compare(&case, with_crash, detecting.clone(), model(&case));
        let [detected, undetected] = [detecting, crashing].map(|it| case.simulated(it, 30).visited);
        changed += usize::from(has_crashed && detected != undetected);
    }
    assert!(changed > 0, "no report has had an effect");
}

#[test]
fn explore_covers_the_faults_of_simulations() {
    compare_duplicates(0..8);
    compare_reports(0..16);
}

#[test]
#[ignore = "slow; `.ci/full engines` runs it"]
fn explore_covers_the_faults_of_simulations_for_many_protocols() {
    compare_duplicates(8..400);
    compare_reports(16..400);
}
