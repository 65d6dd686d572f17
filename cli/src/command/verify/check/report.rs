//! Renders the results of `rumormill check` as a self-contained HTML page.
//!
//! The page has a section for each *suite*: a small model-checked cluster with its properties. A
//! *goal* is a property that should become true, as opposed to an invariant. For small suites, the
//! page also shows *exact answers*: the probability and the expected cost of reaching each goal.

mod answers;
mod bug;
mod chart;
mod contents;
mod head;
mod legend;
mod property;
mod run;
mod suite;
#[cfg(test)]
mod tests;
mod troubles;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, Result};
use maud::{DOCTYPE, Markup, PreEscaped, html};
use rumormill_engine::exact::Effort;
use rumormill_engine::explore::Limits;
use rumormill_models::check::STYLE;
use rumormill_suites::{ExactReport, Questions, Report, Suite};

use crate::command::support::output::file;
use crate::command::verify::common::bounds::{ProgressLine, incomplete};

/// Exact probabilities are not computed for suites with more transitions than this, because that
/// would take longer than the check itself.
pub(super) const MOST_TRANSITIONS: u64 = 30_000;

/// The page shows the probability of reaching a goal by round 1, 2, and so on, up to this round.
const ROUNDS: usize = 8;

/// The name of the page in its directory.
const PAGE: &str = "index.html";

const SCRIPT: &str = include_str!("report/page.js");

/// A report that is being collected.
pub(super) struct HtmlReport {
    folder: PathBuf,
    begun: Instant,
    sections: Vec<Section>,
}

/// The results of a suite.
struct Section {
    suite: String,
    about: String,
    assumptions: Vec<String>,
    completion: Completion,
}

/// How the check of a suite ended.
enum Completion {
    /// The suite was checked completely.
    Checked(Box<Report>, Answers),
    /// The check stopped at a resource limit. Holds the explanation.
    Incomplete(String),
}

/// Exact answers about the goals of a suite, or why there are none.
enum Answers {
    /// The answers.
    Given(ExactReport),
    /// All properties of the suite are invariants.
    NoGoal,
    /// The suite has more than [`MOST_TRANSITIONS`].
    TooLarge,
    /// The computation stopped at a resource limit. Holds the explanation.
    Incomplete(String),
}

impl HtmlReport {
    /// Creates the directory, and removes any old page in it. If this check is interrupted, the old
    /// page could otherwise be mistaken for its result.
    pub(super) fn begin(folder: &Path) -> Result<Self> {
        let context = || format!("cannot write a report into {}", folder.display());
        fs::create_dir_all(folder).with_context(context)?;
        match fs::remove_file(folder.join(PAGE)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(error).with_context(context);
            }
            _ => {}
        }
        Ok(Self { folder: folder.into(), begun: Instant::now(), sections: Vec::new() })
    }

    /// Adds the report on a suite, and its exact answers if it is small enough.
    pub(super) fn add(&mut self, suite: &Suite, report: &Report, limits: Limits) -> Result<()> {
        let answers = ask(suite, report, limits)?;
        self.push(suite, Completion::Checked(Box::new(report.clone()), answers))
    }

    /// Adds a suite that is too large for the limits.
    pub(super) fn add_incomplete(&mut self, suite: &Suite, why: &str) -> Result<()> {
        self.push(suite, Completion::Incomplete(why.into()))
    }

    fn push(&mut self, suite: &Suite, completion: Completion) -> Result<()> {
        let about = suite.about.clone();
        let assumptions = suite.assumptions()?;
        let suite = suite.name.clone();
        self.sections.push(Section { suite, about, assumptions, completion });
        Ok(())
    }

    /// Writes the page. Returns a line about it for the terminal.
    pub(super) fn write(&self) -> Result<String> {
        let path = self.folder.join(PAGE);
        let text = page(&self.sections, self.begun.elapsed().as_secs_f64()).into_string();
        file::write(&path, &text)?;
        let size = text.len().div_ceil(1 << 10);
        let answered = answers::summary(&self.sections);
        Ok(format!("report: {} ({size} KB); {answered}", path.display()))
    }
}

impl Section {
    fn report(&self) -> Option<&Report> {
        match &self.completion {
            Completion::Checked(report, _) => Some(report),
            Completion::Incomplete(_) => None,
        }
    }

    fn answers(&self) -> Option<&Answers> {
        match &self.completion {
            Completion::Checked(_, answers) => Some(answers),
            Completion::Incomplete(_) => None,
        }
    }
}

/// Exact answers, if the suite has goals and is small enough.
fn ask(suite: &Suite, report: &Report, limits: Limits) -> Result<Answers> {
    if report.properties.iter().all(|property| property.notion == "always") {
        return Ok(Answers::NoGoal);
    }
    if report.transitions > MOST_TRANSITIONS {
        return Ok(Answers::TooLarge);
    }
    let questions = Questions { effort: Effort::default(), rounds: ROUNDS, sampling: None };
    let mut watch = ProgressLine::begin(format!("solving {}", suite.name));
    match suite.ask(questions, limits, &mut |progress| watch.see(progress), None) {
        Ok(answers) => Ok(Answers::Given(answers)),
        Err(error) => {
            let context = || format!("cannot examine {}", suite.name);
            incomplete(error).map(Answers::Incomplete).with_context(context)
        }
    }
}

/// The whole page.
fn page(sections: &[Section], seconds: f64) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (head::title(sections)) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                (head::head(sections, seconds))
                main {
                    (contents::contents(sections))
                    (legend::legend())
                    @for section in sections { (suite::section(section)) }
                }
                script { (PreEscaped(SCRIPT)) }
            }
        }
    }
}

/// A ✓ or ✗ symbol, with a label for screen readers.
fn mark(holds: bool) -> Markup {
    match holds {
        true => html! { span.mark.holds role="img" aria-label="holds" { "✓" } },
        false => html! { span.mark.fails role="img" aria-label="fails" { "✗" } },
    }
}

/// The symbol for an incomplete result.
fn open_mark() -> Markup {
    html! { span.mark.open role="img" aria-label="incomplete" { "…" } }
}

/// Turns a name into an HTML id that links can point to.
fn anchor(name: &str) -> String {
    name.chars().map(|c| if c.is_ascii_alphanumeric() || c == '_' { c } else { '-' }).collect()
}
