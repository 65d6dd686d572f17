//! Compares simulation results with published or independently computed reference values.

use std::fmt::Write as _;

use anyhow::Result;
use rumormill_experiments::validation::{Effort, Entry, Line, table};
use serde::Serialize;

use super::{Arguments, Ticker, files};
use crate::command::Outcome;
use crate::command::support::output::{Output, file, mark};

/// The JSON document.
#[derive(Serialize)]
struct Report {
    holds: bool,
    quick: bool,
    seed: u64,
    version: &'static str,
    /// An upper bound on the probability that some row fails by chance although the simulation is
    /// correct.
    false_alarm: f64,
    rows: Vec<Line>,
}

pub(super) fn run(arguments: &Arguments, output: Output) -> Result<Outcome> {
    let &Arguments { quick, seed, .. } = arguments;
    arguments.out.as_deref().map_or(Ok(()), files::try_out)?;
    let effort = Effort { is_quick: quick, seed, threads: arguments.threads() };
    output.say(format_args!("  {HEADING}"));
    let mut rows = Vec::new();
    for entry in table().iter().filter(|entry| !quick || Entry::is_quick(entry)) {
        let mut ticker = Ticker::begin();
        let lines = entry.lines(effort, &mut |progress| ticker.see(progress))?;
        lines.iter().for_each(|line| output.say(row(line)));
        rows.extend(lines);
    }
    let report = Report {
        holds: rows.iter().all(|row| row.holds),
        quick,
        seed,
        version: env!("CARGO_PKG_VERSION"),
        false_alarm: rows.iter().map(|row| row.false_alarm).sum(),
        rows,
    };
    output.say(report.conclusion());
    if let Some(folder) = &arguments.out {
        let path = folder.join("validation.md");
        file::write(&path, report.page())?;
        output.say(format_args!("  wrote {}", path.display()));
    }
    output.document(&report)?;
    Ok(Outcome::of(report.holds))
}

const HEADING: &str = "  no.  setting                                               figure           \
                       known            ours, with its 99.9 % interval";

fn row(line: &Line) -> String {
    let Line { id, setting, figure, known, .. } = line;
    let mark = mark(line.holds);
    let text = format!("  {mark} {id:<4} {setting:<53} {figure:<16} {known:<16} {}", ours(line));
    text.trim_end().into()
}

fn ours(line: &Line) -> String {
    let Some((low, high)) = line.interval else { return line.ours.clone() };
    let digits = line.ours.split_once('.').map_or(1, |(_, after)| after.len());
    format!("{} ({low:.digits$} to {high:.digits$})", line.ours)
}

impl Report {
    fn conclusion(&self) -> String {
        let held = self.rows.iter().filter(|row| row.holds).count();
        format!(
            "{held} of {} rows hold; if everything is right, a row fails with a probability of at most \
             {:.2} %",
            self.rows.len(),
            self.false_alarm * 100.0
        )
    }

    /// The Markdown page for the manual's evidence.
    fn page(&self) -> String {
        let quick = if self.quick { " --quick" } else { "" };
        let mut page = format!(
            "# Known figures and ours\n\n\
             Figures that are published, or that independent programs have computed, beside those of many \
             random runs of the\nmachines. This command writes the page:\n\n\
             ```sh\ncargo run --release -- simulate --validate{quick} --seed {} --out docs/evidence\n```\n\n\
             *no.* is the label by which other pages cite the figure. The column *of* names the \
             source:\n\n\
             - *exact*: computed from the definitions;\n\
             - *N runs*: the mean of N runs of another program, with a standard error of its own;\n\
             - *law*: right up to the tolerance beside it;\n\
             - *published*: right up to the last digit, or to the tolerance beside it;\n\
             - *few runs*: each of our runs must be within the tolerance, and the interval is the range of our \
             runs.\n\n\
             Except for *few runs*, a row holds unless an estimate as far off as ours has a probability below \
             6.4e-5 if the known\nfigure is right ([method](experiments.md#known-figures)).\n\n\
             {}.\n\n\
             | | no. | setting | figure | known | of | ours, with its 99.9 % interval | runs |\n\
             |---|---|---|---|---|---|---|---|\n",
            self.seed,
            self.conclusion()
        );
        for line in &self.rows {
            let Line { id, setting, figure, known, source, runs, .. } = line;
            let mark = mark(line.holds);
            let runs = if *runs > 0 { runs.to_string() } else { "explored".into() };
            let _ = writeln!(
                page,
                "| {mark} | {id} | {setting} | {figure} | {known} | {source} | {} | {runs} |",
                ours(line)
            );
        }
        page
    }
}
