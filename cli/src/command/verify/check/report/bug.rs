//! Renders the seeded bugs of a model-checking suite. A seeded bug is inserted into a copy of the
//! protocol on purpose, to show that a property detects it.

use maud::{Markup, html};
use rumormill_suites::{BugReport, Evidence, Report};

use super::{anchor, mark, property, run};

/// Renders the list of a suite's seeded bugs.
pub(super) fn bugs(report: &Report) -> Markup {
    html! {
        @if !report.bugs.is_empty() {
            h3 { "Seeded bugs" }
            ul.bugs {
                @for (index, bug) in report.bugs.iter().enumerate() { (item(report, bug, index)) }
            }
        }
    }
}

/// Renders one seeded bug. A suite can list the same bug for several properties.
fn item(report: &Report, bug: &BugReport, index: usize) -> Markup {
    let address = format!("{}--bug-{}", anchor(&report.suite), index + 1);
    html! {
        li id=(address) {
            p.claim.fails[!bug.holds()] {
                (mark(bug.holds())) " " code.name { (bug.bug) } " wrongly assumes "
                q { (bug.thought) }
            }
            (difference(bug))
            p.caught {
                @if bug.caught { "Caught by " } @else { strong.fails { "Not caught" } " by " }
                (property::link(report, bug.claim))
                (replay(bug.evidence.as_ref()))
            }
            @if let Some(evidence) = &bug.evidence {
                (run::run("The counterexample", evidence, !evidence.replays()))
            }
        }
    }
}

fn replay(evidence: Option<&Evidence>) -> Markup {
    html! {
        @match evidence.map(Evidence::replays) {
            Some(true) => ", and its counterexample replays.",
            Some(false) => { ", but its counterexample " strong.fails { "does not replay" } "." },
            None => ". A single run cannot show it.",
        }
    }
}

/// The lines in the source, and the same lines with the bug.
fn difference(bug: &BugReport) -> Markup {
    let [right, wrong] = [bug.right, bug.wrong].map(outdented);
    html! {
        figure.difference {
            figcaption { (bug.file) }
            (side("right", "in the source", &right))
            (side("wrong", "with the bug", &wrong))
        }
    }
}

fn side(class: &str, label: &str, code: &str) -> Markup {
    html! {
        div class=(class) {
            span.label { (label) }
            @if code.is_empty() { span.nothing { "nothing" } } @else { pre { code { (code) } } }
        }
    }
}

/// Lines without their common indentation.
fn outdented(code: &str) -> String {
    let lines = || code.lines().filter(|line| !line.trim().is_empty());
    let blanks = |line: &str| line.len() - line.trim_start_matches(' ').len();
    let common = lines().map(blanks).min().unwrap_or(0);
    let rest = lines().map(|line| line[common..].trim_end());
    rest.collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::outdented;

    #[test]
    fn lines_keep_their_relative_indentation() {
        assert_eq!(outdented("    if it {\n        is();\n    }\n"), "if it {\n    is();\n}");
        assert_eq!(outdented("  "), "");
    }
}
