//! Tests the module `as_printed`, which transcribes published algorithms and formulas with their
//! errors. A *finding* is a model-checking suite for one of those algorithms.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use rumormill_engine::exact::{Answer, Effort};
use rumormill_engine::explore::Limits;
use rumormill_protocols::analysis::infect_and_die::final_size;
use rumormill_protocols::analysis::{Group, Targets};
use rumormill_suites::as_printed::{catalogue, figures};
use rumormill_suites::{PropertyReport, Questions, Report, Suite};

/// The report of each finding.
static REPORTS: LazyLock<Vec<Report>> = LazyLock::new(|| {
    let check = |suite: &Suite| suite.run(Limits::default(), &mut |_| {});
    catalogue().iter().map(check).collect::<Result<_, _>>().expect("worlds that can be explored")
});

/// Whether a single run can show the failure. No run shows that a probability is too small.
fn can_be_shown(property: &PropertyReport) -> bool {
    !property.notion.starts_with("with probability")
}

#[test]
fn every_claim_is_true_and_every_failure_is_shown() {
    for report in &*REPORTS {
        for property in &report.properties {
            let name = (&report.suite, property.claim);
            assert!(property.is_as_claimed(), "{name:?}: holds: {}", property.holds);
            let is_shown = property.evidence.is_some() || !can_be_shown(property);
            assert!(property.is_to_hold || is_shown, "{name:?} has no counterexample");
        }
        assert!(report.holds(), "{report:#?}");
    }
}

/// Each property that holds in one model must fail in another, which shows that it is not vacuous.
/// `sometimes` properties are exempt, since they only name states whose probability is computed.
#[test]
fn what_is_right_in_one_world_fails_in_another() {
    let claims = || REPORTS.iter().flat_map(|report| &report.properties);
    let claims = || claims().filter(|property| property.notion != "sometimes");
    let claims_that = |hold: bool| -> BTreeSet<_> {
        claims().filter(|property| property.holds == hold).map(|property| property.claim).collect()
    };
    let never_failing: Vec<_> =
        claims_that(true).difference(&claims_that(false)).copied().collect();
    assert!(never_failing.is_empty(), "{never_failing:?}");
}

#[test]
fn every_finding_has_a_name_of_its_own() {
    let findings = catalogue();
    let names: BTreeSet<_> = findings.iter().map(|suite| &suite.name).collect();
    assert_eq!(names.len(), findings.len());
}

/// The probability of a goal, which is the same for all schedulers.
fn probability(suite: &str, goal: &str) -> String {
    let findings = catalogue();
    let suite = findings.iter().find(|finding| finding.name == suite).expect("a finding");
    let questions = Questions { effort: Effort::default(), rounds: 0, sampling: None };
    let report = suite.ask(questions, Limits::default(), &mut |_| {}, None).expect("answers");
    let goal = report.goals.into_iter().find(|other| other.claim == goal).expect("a goal");
    assert_eq!(goal.probability.least, goal.probability.greatest);
    match goal.probability.least {
        Answer::Exact(fraction) => fraction.to_string(),
        other => panic!("{other:?} is no fraction"),
    }
}

#[test]
fn the_probabilities_are_those_of_the_book() {
    for (suite, goal, expected) in [
        ("printed-neighbors-oneself-2", "a failed neighbour is replaced by a live node", "1/2"),
        ("printed-broadcast-down-4", "every node is reached", "2/9"),
        ("printed-broadcast-up-4", "every node is reached", "8/9"),
        ("printed-walk-3", "the walk ends where it began", "1/4"),
        (
            "printed-walk-degrees-4",
            "the walk ends at the node with a single neighbour as often as elsewhere",
            "197/1296",
        ),
        ("printed-walk-degrees-4", "the walk ends at the node that all others know", "91/288"),
    ] {
        assert_eq!(probability(suite, goal), expected, "{suite}: {goal}");
    }
}

/// The paper's broadcast is infect-and-die gossip: each node forwards once. The exact formula for
/// such gossip must reach all four nodes with probability 2/9 for fanout 1, and 8/9 for fanout 2.
#[test]
fn the_formula_for_infect_and_die_gives_the_probabilities_of_four_nodes() {
    for (targets, expected) in [(1, 2.0 / 9.0), (2, 8.0 / 9.0)] {
        let targets = Targets::fixed(targets).expect("few targets");
        let reached = final_size(&Group { size: 4, crashed: 0, targets, loss: 0.0_f64 });
        let all = reached.expect("a group").all();
        assert!((all - expected).abs() < 1e-12, "{all}");
    }
}

#[test]
fn the_figures_of_the_second_text_are_as_far_off_as_claimed() {
    for figure in figures().expect("groups that are small enough") {
        assert!(figure.holds(), "{figure:?}: {} times", figure.times());
    }
}

/// The counterexample consists of a single shuffle: its start, its request and its reply.
#[test]
fn an_undisturbed_shuffle_loses_a_pointer() {
    let finding = REPORTS.iter().find(|report| report.suite == "printed-shuffle-undisturbed-4");
    let lost = &finding.expect("the finding").properties[0];
    assert_eq!((lost.claim, lost.holds), ("no node disappears from all views", false));
    let run = lost.evidence.as_ref().expect("a counterexample");
    let with_messages = run.story.iter().filter(|line| line.contains("Shuffle {")).count();
    assert_eq!(with_messages, 3, "{:#?}", run.story);
}
