//! Prints the results of a model-checking suite: the size of its state space, the verdict on each
//! property, and whether each seeded (deliberately inserted) bug was caught.

use std::collections::BTreeSet;

use rumormill_suites::{BugReport, Catch, Evidence, PropertyReport, Report};

use crate::command::support::numbers::{count, seconds};
use crate::command::support::output::{Output, mark};

/// Prints the result of a suite. With `stories`, also prints every counterexample and witness step
/// by step.
pub(crate) fn say(output: Output, report: &Report, stories: bool) {
    output.say(format_args!(
        "  {} nodes: {}, explored in {}; a single node has {} states",
        report.nodes,
        size((report.states, report.transitions)),
        seconds(report.seconds),
        count(report.local_states),
    ));
    if report.is_by_symmetry() {
        output.say(format_args!("  without symmetry, these are {}", size(report.stands_for)));
    }
    if let Some(expected) = report.expected {
        let other = if report.is_by_symmetry() {
            "an exploration without symmetry"
        } else {
            "another program"
        };
        let mark = mark(report.counts_as_expected());
        output.say(format_args!("  {mark} {other} counts {}", size(expected)));
    }
    if !report.has_a_witness() {
        output.say(format_args!("  {} no other program has counted the states", mark(false)));
    }
    let Report { losses, duplications, crashes, every_fault_struck, .. } = report;
    let others = other_faults(report);
    if losses + duplications + crashes > 0 || !others.is_empty() || !every_fault_struck {
        let [losses, duplications, crashes] =
            [losses, duplications, crashes].map(|&times| count(times));
        let missing = if *every_fault_struck { "" } else { "; another kind never occurred" };
        output.say(format_args!(
            "  {} faults, in all states together: {losses} losses, {duplications} duplications, {crashes} \
             crashes{others}{missing}",
            mark(*every_fault_struck)
        ));
    }
    if report.crowded_out > 0 {
        output.say(format_args!(
            "  {} messages, in all states together, were lost because the network was full",
            count(report.crowded_out)
        ));
    }
    if report.astray > 0 {
        let mark = mark(!report.loses_its_way());
        output.say(format_args!(
            "  {mark} {} messages went to addresses outside the cluster",
            count(report.astray)
        ));
    }
    if report.overflow > 0 {
        output.say(format_args!(
            "  {} {} steps reached a limit",
            mark(false),
            count(report.overflow)
        ));
    }
    for property in &report.properties {
        say_property(output, &report.suite, property, stories);
    }
    for opinion in &report.second_opinions {
        output.say(format_args!(
            "  {} the model checker stateright, {}, {} on {}: {} states in {}",
            mark(opinion.agrees),
            opinion.search,
            if opinion.agrees { "agrees" } else { "DISAGREES" },
            report.compared(opinion),
            count(opinion.states),
            seconds(opinion.seconds),
        ));
    }
    report.bugs.iter().for_each(|bug| say_bug(output, bug, stories));
}

/// The size of a state space.
fn size((states, transitions): (u64, u64)) -> String {
    format!("{} states, {} transitions", count(states), count(transitions))
}

/// Formats the counts of the less common faults, for appending to the list of faults.
fn other_faults(report: &Report) -> String {
    let others = [
        (report.late_starts, "late starts"),
        (report.restarts, "restarts"),
        (report.forgeries, "forgeries"),
    ];
    let struck = others.into_iter().filter(|(times, _)| *times > 0);
    struck.map(|(times, what)| format!(", {} {what}", count(times))).collect()
}

fn say_property(output: Output, suite: &str, property: &PropertyReport, stories: bool) {
    let PropertyReport { claim, notion, holds, is_to_hold, catches, evidence, .. } = property;
    let verdict = match (is_to_hold, holds) {
        (true, _) => "",
        (false, false) => "refuted: ",
        (false, true) => "NOT REFUTED: ",
    };
    let elsewhere = match catches {
        Some(Catch { bug, suite: other }) if other != suite => {
            format!(" (catches `{bug}` in {other})")
        }
        _ => String::new(),
    };
    let as_expected = mark(holds == is_to_hold);
    output.say(format_args!("  {as_expected} {verdict}{notion}: {claim}{elsewhere}"));
    if let Some(difference) = evidence.as_ref().and_then(|run| run.difference.as_ref()) {
        output.say(format_args!(
            "    {} its counterexample or witness does not replay: {difference}",
            mark(false)
        ));
    }
    if stories || holds != is_to_hold {
        say_evidence(output, evidence.as_ref());
    }
}

fn say_bug(output: Output, bug: &BugReport, stories: bool) {
    let replayed = match bug.evidence.as_ref().map(Evidence::replays) {
        Some(true) => ", and its counterexample replays",
        Some(false) => ", but its counterexample DOES NOT REPLAY",
        None => "",
    };
    output.say(format_args!(
        "  {} seeded bug `{}` (wrongly assumes \"{}\") {} by: {}{replayed}",
        mark(bug.holds()),
        bug.bug,
        bug.thought,
        if bug.caught { "is caught" } else { "is NOT CAUGHT" },
        bug.claim,
    ));
    if stories {
        output.say(format_args!("    in {}: {}", bug.file, bug.right.trim()));
        match bug.wrong.trim() {
            "" => output.say("    with the bug: nothing"),
            wrong => output.say(format_args!("    with the bug: {wrong}")),
        }
        say_evidence(output, bug.evidence.as_ref());
    }
}

fn say_evidence(output: Output, evidence: Option<&Evidence>) {
    for line in evidence.into_iter().flat_map(|run| &run.story) {
        output.say(format_args!("    {line}"));
    }
}

/// Returns the number of caught seeded bugs, and the total number. A bug that is tested against
/// several properties is counted once, and is caught only if all of those properties catch it.
pub(crate) fn distinct_bugs(reports: &[&Report]) -> (usize, usize) {
    let trials = || reports.iter().flat_map(|report| &report.bugs);
    let all: BTreeSet<_> = trials().map(|trial| trial.bug).collect();
    let missed: BTreeSet<_> =
        trials().filter(|trial| !trial.holds()).map(|trial| trial.bug).collect();
    (all.len() - missed.len(), all.len())
}
