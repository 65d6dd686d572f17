//! Renders the model checker's verdict on one property for the HTML report.

use maud::{Markup, html};
use rumormill_suites::{Catch, PropertyReport, Report};

use super::legend::property_kind;
use super::{anchor, mark, run};

/// The anchor of the property at this index in its suite.
pub(super) fn address(report: &Report, index: usize) -> String {
    format!("{}--{}", anchor(&report.suite), index + 1)
}

/// The claim, with a link to its property.
pub(super) fn link(report: &Report, claim: &str) -> Markup {
    let index = report.properties.iter().position(|property| property.claim == claim);
    html! {
        @match index {
            Some(index) => a href=(format!("#{}", address(report, index))) { (claim) },
            None => (claim),
        }
    }
}

/// A property with its verdict, and its counterexample or witness.
pub(super) fn item(report: &Report, index: usize) -> Markup {
    let property = &report.properties[index];
    let PropertyReport { claim, notion: claimed, holds, is_to_hold, catches, evidence, .. } =
        property;
    let is_as_claimed = holds == is_to_hold;
    let shows = if *holds { "A witness" } else { "A counterexample" };
    html! {
        li id=(address(report, index)) {
            p.claim.fails[!is_as_claimed] {
                (mark(is_as_claimed)) " " (property_kind(claimed)) " " span.name { (claim) }
                @if !holds { " " strong.verdict { "does not hold" } }
                @if !is_to_hold { ", as expected" }
            }
            @match catches {
                Some(Catch { bug, suite }) if *suite != report.suite => p.caught {
                    "Catches the seeded bug " code { (bug) } " in " code { (suite) } "."
                },
                _ => {}
            }
            @if let Some(evidence) = evidence {
                (run::run(shows, evidence, !property.is_as_claimed()))
            }
        }
    }
}
