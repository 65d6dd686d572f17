//! Describes the failures and incomplete results of a model-checking suite, for the HTML report of
//! `rumormill check`.

use rumormill_suites::{BugReport, Evidence, PropertyReport, Report};

use super::{Answers, Completion, Section};
use crate::command::support::numbers::count;

/// Everything in a suite that fails or is unknown.
pub(super) fn troubles(section: &Section) -> Vec<String> {
    match &section.completion {
        Completion::Incomplete(why) => vec![format!("It was not checked. {why}.")],
        Completion::Checked(report, answers) => {
            let mut all = of_report(report);
            all.extend(of_answers(answers));
            all
        }
    }
}

/// The reasons why a report does not hold. The list is empty exactly if the report holds.
fn of_report(report: &Report) -> Vec<String> {
    let properties = report.properties.iter().filter_map(of_property);
    let bugs = report.bugs.iter().filter_map(of_bug);
    let opinions = report.second_opinions.iter().filter(|opinion| !opinion.agrees);
    let opinions = opinions.map(|opinion| format!("stateright, {}, disagrees.", opinion.search));
    let all = properties.chain(opinions).chain(bugs).chain(of_world(report));
    let mut all: Vec<_> = all.collect();
    if all.is_empty() && !report.holds() {
        all.push("The suite does not hold; the output of --json has the details.".into());
    }
    all
}

fn of_property(property: &PropertyReport) -> Option<String> {
    let PropertyReport { claim, notion, holds, is_to_hold, evidence, .. } = property;
    match (is_to_hold, holds) {
        (true, false) => return Some(format!("A property fails: {notion}: {claim}.")),
        (false, true) => {
            return Some(format!("A property should fail, but holds: {notion}: {claim}."));
        }
        (true, true) | (false, false) => {}
    }
    let difference = evidence.as_ref()?.difference.as_ref()?;
    Some(format!("The counterexample or witness for “{claim}” does not replay: {difference}."))
}

fn of_bug(bug: &BugReport) -> Option<String> {
    let name = bug.bug;
    if !bug.caught {
        return Some(format!("The seeded bug {name} is not caught by “{}”.", bug.claim));
    }
    let difference = bug.evidence.as_ref().and_then(difference)?;
    Some(format!("The counterexample to the seeded bug {name} does not replay: {difference}."))
}

fn difference(evidence: &Evidence) -> Option<&String> {
    evidence.difference.as_ref()
}

/// Lists the problems of the suite's model itself, as opposed to failures of the protocol.
fn of_world(report: &Report) -> Vec<String> {
    let mut all = Vec::new();
    if let Some((states, transitions)) = report.expected
        && !report.counts_as_expected()
    {
        let [states, transitions] = [states, transitions].map(count);
        all.push(format!(
            "Other programs count {states} states and {transitions} transitions, this check {} and {}.",
            count(report.stands_for.0),
            count(report.stands_for.1),
        ));
    }
    if !report.has_a_witness() {
        all.push("No other program has counted the states.".into());
    }
    if !report.every_fault_struck {
        all.push(
            "A kind of fault that the suite allows never occurred, so it was not checked.".into(),
        );
    }
    if report.overflow > 0 {
        all.push(format!("{} steps reached a limit.", count(report.overflow)));
    }
    if report.loses_its_way() {
        all.push(format!(
            "{} messages went to addresses outside the cluster.",
            count(report.astray)
        ));
    }
    all
}

fn of_answers(answers: &Answers) -> Option<String> {
    match answers {
        Answers::Given(report) if !report.is_complete() => {
            Some("Some exact answers are unknown: they take more effort than is allowed.".into())
        }
        Answers::Incomplete(why) => Some(format!("There are no exact answers. {why}.")),
        _ => None,
    }
}
