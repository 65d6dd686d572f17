//! All engines must show the same steps to step properties and to observers.

use std::ops::Range;

use rumormill_contract::{Event, Peer};
use rumormill_engine::explore::Limits;
use rumormill_engine::watch::Step;
use stateright::{Checker, Model};

use super::engines::{Case, Check, MAX_STATES, NETWORK};
use super::protocol::Random;
use super::{is_uncertain, simulate_goal, unsynchronised};
use crate::check::{CheckError, Summary};

const NAME: &str = "the rule";

/// A step property, which some of the random protocols keep.
#[derive(Clone, Copy, Debug)]
enum Rule {
    ValueNeverFalls,
    TimersSendNothing,
    MessagesCauseNoNotice,
}

impl Rule {
    const ALL: [Self; 3] =
        [Self::ValueNeverFalls, Self::TimersSendNothing, Self::MessagesCauseNoNotice];

    fn holds<P: Peer>(self, step: &Step<'_, P, Random<P>>) -> bool {
        match (self, step.event()) {
            (Self::ValueNeverFalls, _) => {
                step.after().observed.value >= step.before().observed.value
            }
            (Self::TimersSendNothing, Some(Event::Timer(_))) => step.sent().next().is_none(),
            (Self::MessagesCauseNoNotice, Some(Event::Message { .. })) => {
                step.notices().next().is_none()
            }
            _ => true,
        }
    }

    fn as_property<P: Peer>(self, check: Check<P>) -> Check<P> {
        check.every_step(NAME, move |step| self.holds(step))
    }

    /// Adds the property "goal", which holds once an observer has seen a step that breaks the rule.
    fn as_goal<P: Peer>(self, check: Check<P>) -> Check<P> {
        let check =
            check.observe(move |is_broken: &mut bool, step| *is_broken |= !self.holds(step));
        check.sometimes("goal", |cluster| cluster.observed::<bool>().any(|is_broken| *is_broken))
    }
}

/// Whether an engine has refuted the rule; `None` if it has stopped at a limit.
#[track_caller]
fn is_refuted(result: Result<Summary, CheckError>) -> Option<bool> {
    match result {
        Ok(_) => Some(false),
        Err(error) if error.is_at_limit() => None,
        Err(error) if error.property() == Some(NAME) => Some(true),
        Err(error) => panic!("{error}"),
    }
}

/// Returns whether a run without faults breaks the rule.
fn compare_verdicts(case: &Case, rule: Rule) -> bool {
    let check = rule.as_property(case.faultless());
    let bounded = check.clone().in_flight(NETWORK);
    let expected = is_refuted(bounded.explore()).expect("the model is small");
    let context = format!("{rule:?}; {case:?}");

    let unordered = is_refuted(check.clone().ordered_links(false).explore());
    assert!(unordered == Some(true) || !expected, "the search without a bound passes; {context}");
    let model = bounded.stateright_model().expect("the settings are valid");
    let checker = model.checker().spawn_bfs().join();
    assert_eq!(checker.discovery(NAME).is_some(), expected, "stateright disagrees; {context}");
    assert!(
        expected || is_refuted(check.sample(0..30)) == Some(false),
        "`sample` refutes; {context}"
    );
    if !expected {
        simulate_goal(case, unsynchronised(rule.as_goal(case.faultless())), 30, 0.0, "`simulate`");
    }
    expected
}

/// Returns whether real nodes have broken the rule.
fn compare_with_stress(case: &Case, rule: Rule) -> bool {
    let seed = u64::from(case.seed);
    let stressed = rule.as_property(case.with_faults().restarts(0)).stress(seed..seed + 1);
    let is_broken = is_refuted(stressed) == Some(true);
    if is_broken {
        let check = rule.as_property(case.with_faults().restarts(0));
        let explored = check.limits(Limits { states: MAX_STATES, ..Limits::default() }).explore();
        assert_ne!(is_refuted(explored), Some(false), "only `stress` refutes {rule:?}; {case:?}");
    }
    is_broken
}

/// Returns the probability that an observer sees the rule broken, unless `exact` has kept an order.
fn compare_observers(case: &Case, rule: Rule, runs: u64) -> Option<f64> {
    let model = rule.as_goal(case.faultless().loss_rate(case.loss_rate));
    let exact = model.exact("goal", 0).expect("the model is small");
    let probability = exact.ever().approximately().filter(|_| exact.covers_all_orders())?;
    let check = rule.as_goal(case.faultless().loss_rate(case.loss_rate));
    simulate_goal(case, check, runs, probability, "`simulate` with an observer");
    Some(probability)
}

/// Each case with each rule.
fn pairs(seeds: Range<u32>) -> impl Iterator<Item = (Case, Rule)> {
    seeds.flat_map(|seed| Rule::ALL.map(|rule| (Case::new(seed), rule)))
}

fn compare_step_properties(seeds: Range<u32>) {
    let verdicts =
        Vec::from_iter(pairs(seeds.clone()).map(|(case, rule)| compare_verdicts(&case, rule)));
    assert!(verdicts.contains(&true) && verdicts.contains(&false), "{verdicts:?}");
    let stressed =
        seeds.filter(|seed| compare_with_stress(&Case::new(*seed), Rule::ValueNeverFalls));
    assert!(stressed.count() > 0, "`stress` has refuted nothing");
}

fn compare_observed_goals(seeds: Range<u32>, runs: u64) {
    let probabilities =
        pairs(seeds).filter_map(|(case, rule)| compare_observers(&case, rule, runs));
    assert!(probabilities.filter(|it| is_uncertain(*it)).count() > 0, "nothing depends on chance");
}

#[test]
fn all_engines_agree_on_step_properties() {
    compare_step_properties(0..8);
}

#[test]
fn observers_give_the_same_probabilities() {
    compare_observed_goals(0..8, 1500);
}

#[test]
#[ignore = "slow; `.ci/full engines` runs it"]
fn all_engines_agree_on_the_steps_of_many_protocols() {
    compare_step_properties(8..400);
    compare_observed_goals(8..200, 30_000);
}
