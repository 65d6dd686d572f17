//! Renders the header of the HTML report of `rumormill check`: the verdict, failures and totals.

use std::env;
use std::env::consts::{ARCH, OS};

use maud::{Markup, html};
use rumormill_suites::Report;

use super::troubles::troubles;
use super::{Section, anchor, answers};
use crate::command::support::numbers::{count, counted, seconds};
use crate::command::support::output::quoted;
use crate::command::verify::common::verdicts::distinct_bugs;

/// The verdict in a few words.
pub(super) fn title(sections: &[Section]) -> String {
    let failed = sections.iter().filter(|c| c.report().is_some_and(|r| !r.holds())).count();
    let incomplete = sections.iter().filter(|section| section.report().is_none()).count();
    match (failed, incomplete) {
        (0, 0) => "Everything holds".into(),
        (0, open) => format!("Nothing fails, {} incomplete", counted(open, "suite", "suites")),
        (failed, 0) => format!("{} of {} suites fail", failed, sections.len()),
        (failed, open) => {
            format!("{failed} of {} suites fail, {open} incomplete", sections.len())
        }
    }
}

/// The header of the page.
pub(super) fn head(sections: &[Section], took: f64) -> Markup {
    html! {
        header.page {
            p.over { "rumormill check" }
            h1 { (title(sections)) }
            (all_troubles(sections))
            (totals(sections, took))
            (provenance())
        }
    }
}

/// Renders the list of all failures and incomplete results, for the top of the page.
fn all_troubles(sections: &[Section]) -> Markup {
    let all = sections.iter().map(|section| (section, troubles(section)));
    let all: Vec<_> = all.filter(|(_, troubles)| !troubles.is_empty()).collect();
    html! {
        @if !all.is_empty() {
            div.troubles role="note" {
                h2 { "What fails or is unknown" }
                ul {
                    @for (section, troubles) in all {
                        li {
                            a href=(format!("#{}", anchor(&section.suite))) { (section.suite) }
                            ul { @for trouble in troubles { li { (trouble) } } }
                        }
                    }
                }
            }
        }
    }
}

/// How much was checked.
fn totals(sections: &[Section], took: f64) -> Markup {
    let reports: Vec<_> = sections.iter().filter_map(Section::report).collect();
    let properties = || reports.iter().flat_map(|report| &report.properties);
    let (caught, bugs) = distinct_bugs(&reports);
    let opinions = || reports.iter().flat_map(|report| &report.second_opinions);
    let sum = |of: fn(&Report) -> u64| reports.iter().map(|report| of(report)).sum::<u64>();
    let holding = properties().filter(|property| property.is_as_claimed()).count();
    let agreeing = opinions().filter(|opinion| opinion.agrees).count();
    let suites = reports.iter().filter(|report| report.holds()).count();
    html! {
        dl.totals {
            (share("suites hold", suites, sections.len()))
            (share("properties hold", holding, properties().count()))
            (total("states", &count(sum(|report| report.states))))
            (total("transitions", &count(sum(|report| report.transitions))))
            (share("seeded bugs caught", caught, bugs))
            (share("cross-checks agree", agreeing, opinions().count()))
            (total("total time", &seconds(took)))
        }
        p.answered { "The page also has " (answers::summary(sections)) "." }
    }
}

fn total(what: &str, figure: &str) -> Markup {
    html! { div { dt { (what) } dd { (figure) } } }
}

/// Renders "`some` of `all`", highlighted as a failure if `some` is less than `all`.
fn share(what: &str, some: usize, all: usize) -> Markup {
    html! {
        div {
            dt { (what) }
            dd.fails[some < all] { (count(some as u64)) small { " of " (count(all as u64)) } }
        }
    }
}

/// Renders the version, platform and command line that produced this page.
fn provenance() -> Markup {
    let build = if cfg!(debug_assertions) { "debug build" } else { "release build" };
    html! {
        p.provenance {
            "Written by rumormill " (env!("CARGO_PKG_VERSION")) ", a " (build) " on " (OS) ", "
            (ARCH) ". To write it again, run"
        }
        pre.again { code { (command_line(env::args().skip(1))) } }
        p.provenance {
            "Only the times will differ. "
            button #unfold type="button" hidden="" aria-pressed="false" { "Unfold all runs" }
        }
    }
}

/// The command with its arguments, as a shell reads them.
fn command_line(arguments: impl Iterator<Item = String>) -> String {
    let quoted = arguments.map(|argument| quoted(&argument));
    ["rumormill".into()].into_iter().chain(quoted).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::command_line;

    #[test]
    fn a_shell_can_read_the_command_line() {
        let arguments = ["check", "--report", "a folder", "it's"].map(String::from);
        let line = r"rumormill check --report 'a folder' 'it'\''s'";
        assert_eq!(command_line(arguments.into_iter()), line);
    }
}
