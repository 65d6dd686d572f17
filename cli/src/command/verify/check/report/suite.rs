//! Renders the section of the HTML report for one model-checking suite.

use maud::{Markup, html};
use rumormill_suites::Report;

use super::contents::verdict;
use super::troubles::troubles;
use super::{Completion, Section, anchor, answers, bug, mark, property};
use crate::command::support::numbers::{count, seconds};

/// The section of a suite.
pub(super) fn section(section: &Section) -> Markup {
    let address = anchor(&section.suite);
    html! {
        section.suite id=(address) {
            header {
                h2 { (verdict(section)) " " a href=(format!("#{address}")) { (section.suite) } }
                a.up href="#contents" { "all suites" }
            }
            p.about { (section.about) }
            @for assumption in &section.assumptions {
                p.assumption { strong { "Assumption: " } (assumption) "." }
            }
            (warning(section))
            @if let Completion::Checked(report, answers) = &section.completion {
                (facts(report))
                h3 { "Properties" }
                ul.properties {
                    @for index in 0..report.properties.len() {
                        (property::item(report, index))
                    }
                }
                (bug::bugs(report))
                (opinions(report))
                (answers::answers(report, answers))
            }
        }
    }
}

/// What is wrong with the suite.
fn warning(section: &Section) -> Markup {
    let troubles = troubles(section);
    html! {
        @if !troubles.is_empty() {
            ul.troubles { @for trouble in troubles { li { (trouble) } } }
        }
    }
}

/// The size of the suite, and what happened in it.
fn facts(report: &Report) -> Markup {
    html! {
        dl.facts {
            (fact("nodes", &count(report.nodes)))
            (fact("states", &count(report.states)))
            (fact("transitions", &count(report.transitions)))
            (fact("states of a single node", &count(report.local_states)))
            (fact("calls of the protocol", &count(report.handled)))
            (fact("explored in", &seconds(report.seconds)))
            (faults(report))
            @if report.crowded_out > 0 {
                (fact("lost in a full network, in all states", &count(report.crowded_out)))
            }
            (counted(report))
        }
    }
}

fn fact(what: &str, figure: &str) -> Markup {
    html! { div { dt { (what) } dd { (figure) } } }
}

/// How often each fault happened, over all states.
fn faults(report: &Report) -> Markup {
    let faults = [
        ("messages lost", report.losses),
        ("messages duplicated", report.duplications),
        ("crashes", report.crashes),
        ("late starts", report.late_starts),
        ("restarts", report.restarts),
        ("forged messages", report.forgeries),
    ];
    html! {
        @for (what, times) in faults {
            @if times > 0 { (fact(&format!("{what}, in all states"), &count(times))) }
        }
    }
}

/// Renders the independently counted size of the state space, if the suite has one, and whether
/// this check agrees with it.
fn counted(report: &Report) -> Markup {
    html! {
        @if let Some((states, transitions)) = report.expected {
            div.long {
                dt { "counted " (if report.is_by_symmetry() { "without symmetry" } else { "independently" }) }
                dd {
                    (mark(report.counts_as_expected()))
                    " " (count(states)) " states, " (count(transitions)) " transitions"
                    @if report.is_by_symmetry() {
                        ", which symmetry reduces to those above"
                    }
                }
            }
        }
    }
}

/// Renders the results of the cross-checks with the stateright model checker.
fn opinions(report: &Report) -> Markup {
    html! {
        h3 { "Cross-checks" }
        ul.opinions {
            @for opinion in &report.second_opinions {
                li {
                    (mark(opinion.agrees)) " stateright, " (opinion.search) ": "
                    (count(opinion.states)) " states in " (seconds(opinion.seconds)) ", "
                    @if opinion.agrees { "agrees" } @else { strong { "disagrees" } }
                    " on " (report.compared(opinion))
                }
            }
        }
    }
}
