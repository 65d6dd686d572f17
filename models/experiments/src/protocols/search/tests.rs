//! Tests of the search experiments, in which one node (the *origin*) looks for a replicated item.
//!
//! A *flood* forwards the query from neighbour to neighbour, up to a hop limit. The *recall* is the
//! number of item holders found, divided by the number of all holders.

use rumormill_protocols::analysis::recall::{Infeasible, Limits, needed};

use super::*;

const SETTING: SearchSetting = SearchSetting {
    nodes: 500,
    view: 7,
    known: Topology::Mutually,
    replicated: 0.1,
    loss: Bias::NEVER,
};

const FLOOD: Mode = Mode::Flood { ttl: 4, degree: 7 };

fn run(setting: SearchSetting, mode: Mode, seed: u64) -> Outcome {
    Searches::new(setting, mode).expect("a group").run(seed)
}

#[track_caller]
fn figure(outcome: &Outcome, name: &str) -> f64 {
    outcome.get(name).expect("a figure")
}

/// The number of queries follows from the graph, in which each node has 7 neighbours. The origin
/// sends 7 queries. Each node that is reached before the last hop forwards the query to its 6 other
/// neighbours.
#[test]
fn a_flood_reaches_all_within_its_hops_and_finds_the_item() {
    for seed in 0..5 {
        for ttl in 1..=8 {
            let run = SETTING.search(Mode::Flood { ttl, degree: 7 }, seed);
            let inner: u64 = run.asked.iter().take(ttl.into()).sum();
            assert_eq!(run.queries, 7 + 6 * inner, "{ttl}");
            assert_eq!(run.duplicates, run.queries - run.reached(), "{ttl}");
            assert!(run.asked.len() <= usize::from(ttl) + 1 && run.asked[..2] == [0, 7]);
            assert!(run.servers <= 50 && run.hits >= run.servers.into());
        }
        let whole = SETTING.search(Mode::Flood { ttl: 20, degree: 7 }, seed);
        assert_eq!((whole.reached(), whole.queries, whole.servers), (499, 500 * 6 + 1, 50));
    }
}

#[test]
fn the_seed_determines_the_search() {
    let lossy = SearchSetting { loss: Bias::new(1, 5).expect("a probability"), ..SETTING };
    for known in [Topology::Mutually, Topology::Drawn, Topology::Shuffled] {
        let setting = SearchSetting { known, ..lossy };
        assert_eq!(run(setting, FLOOD, 3), run(setting, FLOOD, 3));
        assert_ne!(run(setting, FLOOD, 3), run(setting, FLOOD, 4));
    }
}

#[test]
fn a_search_by_rings_ends_when_it_has_found_enough() {
    let rings = |enough| Mode::Rings { first: 1, step: 1, last: 6, degree: 7, wait: 1, enough };
    let [few, many] = [1, 40].map(|enough| run(SETTING, rings(enough), 1));
    assert!(figure(&few, "servers") >= 1.0 && figure(&many, "servers") >= 40.0);
    assert!(figure(&few, "queries") < figure(&many, "queries"));
    assert!(figure(&many, "asked") <= 499.0);
}

#[test]
fn walkers_take_all_their_hops() {
    let run = SETTING.search(Mode::Walk { walkers: 3, hops: 50 }, 1);
    assert_eq!(run.queries, 150);
    assert!(run.reached() + run.duplicates == 150 && run.duplicates > 0);
    assert!(run.servers > 0 && run.asked.len() <= 51);
}

#[test]
fn impossible_clusters_are_refused() {
    let odd = SearchSetting { nodes: 501, ..SETTING };
    let refused = Searches::new(odd, FLOOD);
    assert_eq!(refused, Err(Unsearchable::Odd { nodes: 501, view: 7 }));
    let large = SearchSetting { nodes: 100_000, replicated: 1.0, ..SETTING };
    assert_eq!(Searches::new(large, FLOOD), Err(Unsearchable::Holders(99_999)));
}

/// Compares the means of simulated floods with the analytical model. The tolerance is 5 standard
/// errors, plus 1 % because the model is only an approximation.
///
/// By Student's distribution, correct code fails any of the ten comparisons with a probability
/// below 2e-4. The seeds are fixed.
#[test]
fn simulated_floods_have_the_expected_reach() {
    const RUNS: u64 = 40;
    let loss = Bias::new(1, 5).expect("a probability");
    let mutual = SearchSetting { nodes: 2000, ..SETTING };
    let drawn = SearchSetting { known: Topology::Drawn, view: 20, ..mutual };
    for (setting, degree) in [
        (mutual, 7),
        (mutual, 3),
        (SearchSetting { loss, ..mutual }, 7),
        (drawn, 4),
        (SearchSetting { loss, ..drawn }, 20),
    ] {
        let search = Searches::new(setting, Mode::Flood { ttl: 5, degree }).expect("a group");
        let flood = search.flood().expect("a flood on views of which something is known");
        let mut asked = Vec::new();
        let mut queries = Vec::new();
        for seed in 0..RUNS {
            let outcome = search.run(seed);
            asked.push(figure(&outcome, "asked"));
            queries.push(figure(&outcome, "queries"));
        }
        is_near(&asked, flood.asked(5).expect("a flood"));
        is_near(&queries, flood.messages(5).expect("a flood"));
    }
}

#[track_caller]
fn is_near(values: &[f64], expected: f64) {
    let count = values.len() as f64;
    let mean = values.iter().sum::<f64>() / count;
    let squares: f64 = values.iter().map(|value| (value - mean) * (value - mean)).sum();
    let error = (squares / (count - 1.0) / count).sqrt();
    let off = (mean - expected).abs();
    println!("{mean} ± {error}, expected {expected}");
    assert!(off <= 5.0 * error + 0.01 * expected, "{mean} ± {error} instead of {expected}");
}

#[test]
fn there_is_a_theory_for_floods_on_random_views() {
    let of = |known| {
        let search = Searches::new(SearchSetting { known, ..SETTING }, FLOOD).expect("a group");
        search.theory("reach", 3).map(|theory| theory.values)
    };
    let values = of(Topology::Mutually).expect("a theory");
    assert_eq!((values.len(), values[0]), (4, 0.0));
    assert!((values[1] - 7.0 / 499.0).abs() < 2e-4 && values[3] > values[2]);
    assert!(of(Topology::Drawn).is_some() && of(Topology::Shuffled).is_none());
}

const PLANNED: SearchSetting = SearchSetting { nodes: 300, view: 15, replicated: 0.2, ..SETTING };

/// The number of runs that find at least `enough` nodes with the item.
fn kept(setting: SearchSetting, mode: Mode, enough: u32, runs: u64) -> u32 {
    let keeps = |seed| setting.search(mode, seed).servers >= enough;
    (0..runs).map(|seed| u32::from(keeps(seed))).sum()
}

/// A planned flood must reach the target recall with a probability of at least 0.9. The test
/// demands 74 successes in 100 runs. Correct code misses that with a probability below 2e-6 per
/// case, and below 1e-5 in all six cases together.
///
/// The test also checks that plans are not wasteful. A plan includes one spare hop, so a flood with
/// two hops fewer must have fewer than 74 successes.
#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn planned_floods_reach_the_recall_as_often_as_wanted() {
    const RUNS: u64 = 100;
    for known in [Topology::Drawn, Topology::Shuffled] {
        for (loss, recall) in [(0, 0.95), (2, 0.85), (5, 0.7)] {
            let loss = Bias::new(loss, 100).expect("a probability");
            let setting = SearchSetting { known, loss, ..PLANNED };
            let limits = Limits { ttl: 8, degree: 15 };
            let planned = PlannedFlood::new(setting, (recall, 0.9), limits).expect("a plan");
            let Mode::Flood { ttl, degree } = planned.mode() else { panic!("no flood") };
            let enough = needed(setting.holders(), recall);
            let flood = |ttl| Mode::Flood { ttl, degree };
            let times = kept(setting, flood(ttl), enough, RUNS);
            let less = kept(setting, flood(ttl - 2), enough, RUNS);
            println!("{known:?}, {recall}: {ttl} hops to {degree}: {times}, {less} with two less");
            assert!(times >= 74, "{planned:?}: {times}");
            assert!(less < 74, "{planned:?}: {less}");
        }
    }
}

#[test]
fn the_outcome_has_the_plan_and_its_result() {
    let limits = Limits { ttl: 8, degree: 15 };
    let setting = SearchSetting { known: Topology::Drawn, ..PLANNED };
    let outcome = PlannedFlood::new(setting, (0.9, 0.9), limits).expect("a plan").run(1);
    assert!(figure(&outcome, "promised") >= 0.9 && figure(&outcome, "planned-recall") >= 0.9);
    let parts = figure(&outcome, "messages") / figure(&outcome, "planned-messages");
    assert!((0.8..1.2).contains(&parts), "{parts}");
    let hopeless = PlannedFlood::new(setting, (0.9, 0.9), Limits { ttl: 1, degree: 2 });
    assert!(matches!(hopeless, Err(Unplanned::Infeasible(Infeasible::Limits { .. }))));
    let odd = SearchSetting { known: Topology::Mutually, nodes: 301, ..setting };
    let refused = PlannedFlood::new(odd, (0.9, 0.9), limits);
    let error = Unsearchable::Odd { nodes: 301, view: 15 };
    assert_eq!(refused, Err(Unplanned::Unsearchable(error)));
}
