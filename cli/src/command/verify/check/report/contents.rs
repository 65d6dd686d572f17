//! Renders the table of contents of the HTML report of `rumormill check`. It has one row per
//! *suite*, a small model-checked cluster with its properties.

use maud::{Markup, html};
use rumormill_suites::Report;

use super::{Section, anchor, mark, open_mark};
use crate::command::support::numbers::{count, seconds};

/// Renders a table row for each suite, with its verdict, a link and its size.
pub(super) fn contents(sections: &[Section]) -> Markup {
    html! {
        nav #contents aria-label="Suites" {
            h2 { "The suites" }
            table {
                thead {
                    tr {
                        th scope="col" {}
                        th scope="col" { "suite" }
                        th.about scope="col" { "what it checks" }
                        th.figure scope="col" { "states" }
                        th.figure.wide scope="col" { "properties" }
                        th.figure.wide scope="col" { "bugs" }
                        th.figure.wide scope="col" { "time" }
                    }
                }
                tbody { @for section in sections { (row(section)) } }
            }
        }
    }
}

fn row(section: &Section) -> Markup {
    let report = section.report();
    let figure = |of: fn(&Report) -> String| report.map_or_else(|| "–".into(), of);
    html! {
        tr {
            td { (verdict(section)) }
            th scope="row" { a href=(format!("#{}", anchor(&section.suite))) { (section.suite) } }
            td.about { (section.about) }
            td.figure { (figure(|report| count(report.states))) }
            td.figure.wide { (figure(properties)) }
            td.figure.wide { (figure(bugs)) }
            td.figure.wide { (figure(|report| seconds(time(report)))) }
        }
    }
}

/// The mark that says whether a suite holds, fails or is incomplete.
pub(super) fn verdict(section: &Section) -> Markup {
    section.report().map_or_else(open_mark, |report| mark(report.holds()))
}

fn properties(report: &Report) -> String {
    let holding = report.properties.iter().filter(|property| property.is_as_claimed()).count();
    all_or_some(holding, report.properties.len())
}

fn bugs(report: &Report) -> String {
    all_or_some(report.bugs.iter().filter(|bug| bug.holds()).count(), report.bugs.len())
}

fn all_or_some(some: usize, all: usize) -> String {
    if some == all { count(all as u64) } else { format!("{some} of {all}") }
}

/// The total time in seconds of rumormill's model checker and of the cross-checks with stateright.
fn time(report: &Report) -> f64 {
    report.seconds + report.second_opinions.iter().map(|opinion| opinion.seconds).sum::<f64>()
}
