//! `rumormill check`: explores every state of small clusters, and compares the result with another
//! model checker.
//!
//! A *suite* is one such cluster with its properties. A *claim* is the one-line description of a
//! property. A *witness* is a run that shows that something can happen.

mod report;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use clap::Args;
use rumormill_suites::as_printed::{self, Figure};
use rumormill_suites::{Evidence, Report, Suite, catalogue};
use serde::Serialize;

use self::report::HtmlReport;
use super::common::bounds::{Bounds, ProgressLine, incomplete};
use super::common::verdicts::{distinct_bugs, say};
use crate::command::Outcome;
use crate::command::support::confirmation::some_of;
use crate::command::support::numbers::{count, rounded};
use crate::command::support::output::{Output, command_line, file, mark};
use crate::command::support::signals::exit_on_signal;

/// Whether `cargo demo` has built this program.
const IS_DEMO_BUILD: bool = !cfg!(feature = "checker");

const OMITTED_SUITES: &str = "the demo's build has only the suites of periodic gossip; `cargo run -- check --list` \
    builds all suites, which takes several minutes";

/// Model-check protocols: explore every state of a few nodes, with all faults and random draws
///
/// A suite is a few nodes that run one protocol, with the faults that can occur and the properties that must hold.
#[derive(Args)]
pub(crate) struct Arguments {
    /// The suites to check [default: all but the large ones]
    suites: Vec<String>,
    /// Check the algorithms exactly as printed in the paper (Eugster et al. 2007), including their errors
    #[arg(long)]
    as_printed: bool,
    /// List the suites, grouped by protocol
    #[arg(long)]
    list: bool,
    /// Print counterexamples and witnesses step by step
    #[arg(long)]
    stories: bool,
    /// Save counterexamples and witnesses as traces in this directory
    #[arg(long, value_name = "DIR")]
    traces: Option<PathBuf>,
    /// Save counterexamples and witnesses as sequence diagrams in this directory
    #[arg(long, value_name = "DIR")]
    diagrams: Option<PathBuf>,
    /// Write the results as a web page, `index.html`, to this directory
    #[arg(long, value_name = "DIR")]
    report: Option<PathBuf>,
    #[command(flatten)]
    bounds: Bounds,
    /// Print one JSON document to standard output
    #[arg(long)]
    json: bool,
}

#[derive(Serialize)]
struct Listed<'a> {
    suite: &'a str,
    about: &'a str,
}

/// A suite that is too large for the limits.
#[derive(Serialize)]
pub(super) struct Incomplete {
    pub(super) suite: String,
    pub(super) incomplete: String,
}

/// An entry of the JSON output. `Report` and `Incomplete` are results of suites. `Figure` occurs
/// only with `--as-printed`, and compares a value from the paper's formulas with the exact value.
#[derive(Serialize)]
#[serde(untagged)]
enum Entry {
    Report(Box<Report>),
    Incomplete(Incomplete),
    Figure(Figure),
}

impl Entry {
    fn report(&self) -> Option<&Report> {
        match self {
            Self::Report(report) => Some(report),
            Self::Incomplete(_) | Self::Figure(_) => None,
        }
    }
}

pub(crate) fn run(arguments: &Arguments) -> Result<Outcome> {
    let output = Output { json: arguments.json };
    exit_on_signal(output)?;
    if IS_DEMO_BUILD && arguments.as_printed {
        bail!(OMITTED_SUITES);
    }
    if IS_DEMO_BUILD && arguments.suites.is_empty() {
        output.say(format_args!("Note: {OMITTED_SUITES}.\n"));
    }
    if arguments.list {
        let all = if arguments.as_printed { as_printed::catalogue() } else { catalogue() };
        return list(output, &all);
    }
    let suites = match (arguments.as_printed, &arguments.suites[..]) {
        (true, []) => as_printed::catalogue(),
        (_, names) => find_suites(names)?,
    };
    if arguments.suites.is_empty() && !arguments.as_printed {
        let large = catalogue().into_iter().filter(|suite| suite.only_when_named);
        for suite in large {
            output
                .say(format_args!("{}: skipped; it is large, and runs if you name it", suite.name));
        }
    }
    let mut html_report = arguments.report.as_deref().map(HtmlReport::begin).transpose()?;
    let mut entries = Vec::new();
    for suite in &suites {
        heading(output, suite)?;
        let limits = arguments.bounds.limits();
        let mut watch = ProgressLine::begin(format!("checking {}", suite.name));
        let report = suite.run(limits, &mut |progress| watch.see(progress));
        drop(watch);
        let report = match report {
            Ok(report) => report,
            Err(error) => {
                let context = || format!("cannot check {}", suite.name);
                let why = incomplete(error).with_context(context)?;
                output.say(format_args!("  {why}"));
                if let Some(html_report) = &mut html_report {
                    html_report.add_incomplete(suite, &why)?;
                }
                let suite = suite.name.clone();
                entries.push(Entry::Incomplete(Incomplete { suite, incomplete: why }));
                continue;
            }
        };
        say(output, &report, arguments.stories);
        for (name, evidence) in evidence(&report) {
            save(arguments.traces.as_deref(), &name, "trace", &evidence.trace)?;
            save(arguments.diagrams.as_deref(), &name, "svg", evidence.diagram.as_bytes())?;
        }
        if let Some(html_report) = &mut html_report {
            html_report.add(suite, &report, limits)?;
        }
        entries.push(Entry::Report(Box::new(report)));
    }
    summarize(output, &entries);
    let all_is_as_printed = arguments.as_printed && arguments.suites.is_empty();
    let figures = if all_is_as_printed { say_figures(output)? } else { Vec::new() };
    let as_claimed = figures.iter().all(Figure::holds);
    if let Some(html_report) = &html_report {
        output.say(html_report.write()?);
    }
    let reports: Vec<_> = entries.iter().filter_map(Entry::report).collect();
    let outcome = match as_claimed && reports.iter().all(|report| report.holds()) {
        false => Outcome::Fails,
        true if reports.len() < entries.len() => Outcome::Incomplete,
        true => Outcome::Success,
    };
    entries.extend(figures.into_iter().map(Entry::Figure));
    output.document(&entries)?;
    Ok(outcome)
}

/// Looks up suites by name. If `names` is empty, returns the default set. Two kinds of suites are
/// not in that set: the large ones, and those of `--as-printed`.
pub(super) fn find_suites(names: &[String]) -> Result<Vec<Suite>> {
    let mut all = catalogue();
    if names.is_empty() {
        all.retain(|suite| !suite.only_when_named);
        return Ok(all);
    }
    all.extend(as_printed::catalogue());
    let mut found = Vec::new();
    for name in names {
        match all.iter().position(|suite| suite.name == *name) {
            Some(place) => found.push(all.remove(place)),
            None if found.iter().any(|suite| suite.name == *name) => {}
            None => {
                let hint = suggestion(name, &all);
                if IS_DEMO_BUILD {
                    bail!("there is no suite `{name}` here; {hint}{OMITTED_SUITES}");
                }
                let list = command_line("check --list");
                bail!("there is no suite `{name}`; {hint}`{list}` lists the suites")
            }
        }
    }
    Ok(found)
}

/// Formats a clause that suggests suites for an unknown name, or returns an empty string.
///
/// A suite is suggested if its name or its protocol contains the unknown name. If none does, the
/// last word of the unknown name is dropped, so that `cyclon-99` finds the suites of `cyclon`.
fn suggestion(unknown: &str, suites: &[Suite]) -> String {
    let wanted = unknown.to_lowercase().replace('_', "-");
    let is_similar = |suite: &&Suite| {
        let protocol = suite.protocol.unwrap_or_default().to_lowercase().replace(' ', "-");
        suite.name.contains(&wanted) || protocol.contains(&wanted)
    };
    let similar: Vec<_> = suites.iter().filter(is_similar).map(|it| it.name.clone()).collect();
    if !similar.is_empty() {
        return format!("similar suites: {}; ", some_of(&similar));
    }
    wanted.rsplit_once('-').map(|(start, _)| suggestion(start, suites)).unwrap_or_default()
}

/// Prints the suites under the titles of their protocols.
fn list(output: Output, suites: &[Suite]) -> Result<Outcome> {
    for (index, group) in suites.chunk_by(|a, b| a.protocol == b.protocol).enumerate() {
        if let Some(title) = group[0].protocol {
            let gap = if index == 0 { "" } else { "\n" };
            output.say(format_args!("{gap}{title}:"));
        }
        let width = group.iter().map(|suite| suite.name.len()).max().unwrap_or_default();
        for suite in group {
            output.say(format_args!("{:width$}  {}", suite.name, suite.about));
        }
    }
    let entries: Vec<_> =
        suites.iter().map(|suite| Listed { suite: &suite.name, about: &suite.about }).collect();
    output.document(&entries)?;
    Ok(Outcome::Success)
}

/// Prints which suite is about to run, and what it assumes.
pub(super) fn heading(output: Output, suite: &Suite) -> Result<()> {
    let assumptions =
        suite.assumptions().with_context(|| format!("cannot build {}", suite.name))?;
    output.say(format_args!("{}: {}", suite.name, suite.about));
    for assumption in assumptions {
        output.say(format_args!("  assumption: {assumption}"));
    }
    Ok(())
}

fn summarize(output: Output, entries: &[Entry]) {
    let reports: Vec<_> = entries.iter().filter_map(Entry::report).collect();
    let held = reports.iter().filter(|report| report.holds()).count();
    let properties = reports.iter().map(|report| report.properties.len()).sum::<usize>();
    let (caught, bugs) = distinct_bugs(&reports);
    output.say(format_args!(
        "\n{held} of {} suites hold: {properties} properties in {} states; {caught} of {bugs} seeded bugs caught",
        entries.len(),
        count(reports.iter().map(|report| report.states).sum::<u64>()),
    ));
}

/// Prints the values of the published formulas for gossip dissemination beside the exact values.
fn say_figures(output: Output) -> Result<Vec<Figure>> {
    let figures = as_printed::figures()?;
    output.say(
        "\nFigures of the paper on gossip dissemination, and the exact ones in lockstep rounds:",
    );
    for figure in &figures {
        let Figure { about, printed, exact, .. } = figure;
        output.say(format_args!(
            "  {} {about}: printed {}, exact {}, which is {} times as much",
            mark(figure.holds()),
            rounded(*printed, 4),
            rounded(*exact, 4),
            rounded(figure.times(), 3),
        ));
    }
    Ok(figures)
}

/// The counterexamples and witnesses in a report, each with a file name. The name is `SUITE.CLAIM`,
/// or `SUITE+BUG.CLAIM` for a run that exposes a seeded bug.
fn evidence(report: &Report) -> impl Iterator<Item = (String, &Evidence)> {
    let suite = &report.suite;
    let properties = report.properties.iter().map(move |property| {
        (format!("{suite}.{}", file_name(property.claim)), property.evidence.as_ref())
    });
    let bugs = report.bugs.iter().map(move |bug| {
        (format!("{suite}+{}.{}", bug.bug, file_name(bug.claim)), bug.evidence.as_ref())
    });
    properties.chain(bugs).filter_map(|(name, evidence)| Some((name, evidence?)))
}

fn save(folder: Option<&Path>, name: &str, extension: &str, content: &[u8]) -> Result<()> {
    let Some(folder) = folder else { return Ok(()) };
    file::write(&folder.join(format!("{name}.{extension}")), content)
}

/// The words of a claim with dashes between them.
fn file_name(claim: &str) -> String {
    let words = claim.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join("-")
}
