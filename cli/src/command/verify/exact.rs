//! `rumormill exact`: computes exact probabilities and expected values for model-checking *suites*.
//! A suite is a model of a few nodes that run one protocol.

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use clap::{Args, ValueEnum, value_parser};
use rumormill_engine::exact::{Answer, Effort, Extremes, Sampled};
use rumormill_suites::{ExactReport, Format, Goal, IMPLAUSIBLE, Questions, Sampling, Suite};
use serde::Serialize;

use super::check::{Incomplete, find_suites, heading};
use super::common::bounds::{Bounds, ProgressLine, incomplete};
use super::common::figure::{Figure, figure};
use crate::command::Outcome;
use crate::command::support::numbers::{count, rounded, seconds};
use crate::command::support::output::file::{self, NewFile};
use crate::command::support::output::{Output, mark};
use crate::command::support::signals::exit_on_signal;

/// Compute exactly how likely a protocol reaches its goal, and at what expected cost
///
/// A goal is a property that must become true, such as "every node delivers the message". `least` and `greatest` are
/// the minimum and the maximum over all schedulers and all faults; `uniform` chooses each event and fault at random. A
/// result is an exact fraction if the suite is small enough, and otherwise an interval that is certain to contain it.
///
/// With `--samples`, random runs of the same protocol cross-check the results. The column `sampled` shows their 99.9 %
/// confidence interval, and whether it contains the exact result. By chance, one interval in a thousand does not. The
/// command fails if chance explains the deviation with a probability below 1e-6.
#[derive(Args)]
pub(crate) struct Arguments {
    /// The suites [default: all but the large ones]
    suites: Vec<String>,
    /// For how many rounds to print the probability of having reached the goal, from 0 to 1000
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u16).range(..=1000))]
    rounds: u16,
    /// Compute exact fractions for up to this many transitions before the goal, and intervals beyond that
    #[arg(long, value_name = "TRANSITIONS", default_value_t = Effort::default().exact_transitions)]
    fractions: usize,
    /// Cross-check the results with this many random runs for each goal, 2 or more
    #[arg(long, value_name = "RUNS", value_parser = value_parser!(u32).range(2..))]
    samples: Option<u32>,
    /// The seed of the random runs
    #[arg(long, default_value_t = 1, requires = "samples")]
    seed: u64,
    /// Export each suite as a model in this format, and its results as JSON
    #[arg(long, value_name = "FORMAT")]
    export: Option<ExportFormat>,
    /// The directory for the exported files
    #[arg(long, value_name = "DIR", default_value = ".", requires = "export")]
    out: PathBuf,
    #[command(flatten)]
    bounds: Bounds,
    /// Print one JSON document to standard output
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum ExportFormat {
    /// The explicit format of the model checker Storm, with fractions
    Drn,
    /// Graphviz
    Dot,
}

/// The result of a suite.
#[derive(Serialize)]
#[serde(untagged)]
enum Entry {
    Report(ExactReport),
    Incomplete(Incomplete),
}

pub(crate) fn run(arguments: &Arguments) -> Result<Outcome> {
    let output = Output { json: arguments.json };
    exit_on_signal(output)?;
    let mut entries = Vec::new();
    for suite in &find_suites(&arguments.suites)? {
        heading(output, suite)?;
        let entry = match ask(arguments, suite)? {
            Ok(report) => {
                say(output, &report);
                Entry::Report(report)
            }
            Err(why) => {
                output.say(format_args!("  {why}"));
                Entry::Incomplete(Incomplete { suite: suite.name.clone(), incomplete: why })
            }
        };
        entries.push(entry);
    }
    output.document(&entries)?;
    let complete = |entry: &Entry| matches!(entry, Entry::Report(it) if it.is_complete());
    let refuted = |entry: &Entry| matches!(entry, Entry::Report(it) if !it.is_plausible());
    Ok(match (entries.iter().any(refuted), entries.iter().all(complete)) {
        (true, _) => Outcome::Fails,
        (false, true) => Outcome::Success,
        (false, false) => Outcome::Incomplete,
    })
}

/// Computes a suite's exact results. Returns `Ok(Err(reason))` if the computation stops at a
/// resource limit.
fn ask(arguments: &Arguments, suite: &Suite) -> Result<Result<ExactReport, String>> {
    let effort = Effort { exact_transitions: arguments.fractions };
    let sampling = arguments.samples.map(|runs| Sampling { runs, seed: arguments.seed });
    let questions = Questions { effort, rounds: arguments.rounds.into(), sampling };
    let create = |format| Model::create(format, &arguments.out, suite);
    let mut model = arguments.export.map(create).transpose()?;
    let export = model.as_mut().map(|model| (model.format, &mut model.file as &mut dyn Write));
    let limits = arguments.bounds.limits();
    let mut watch = ProgressLine::begin(format!("solving {}", suite.name));
    let report = match suite.ask(questions, limits, &mut |progress| watch.see(progress), export) {
        Ok(report) => report,
        Err(error) => {
            let context = || format!("cannot examine {}", suite.name);
            return incomplete(error).map(Err).with_context(context);
        }
    };
    if let Some(model) = model {
        model.keep(&report)?;
    }
    Ok(Ok(report))
}

/// The two files of `--export`: the model, and its results as JSON. The model goes to a temporary
/// file first, and gets its final name only after the results are written.
struct Model {
    format: Format,
    file: NewFile,
    answers: PathBuf,
}

impl Model {
    fn create(format: ExportFormat, folder: &Path, suite: &Suite) -> Result<Self> {
        let (format, extension) = match format {
            ExportFormat::Drn => (Format::Drn, "drn"),
            ExportFormat::Dot => (Format::Dot, "dot"),
        };
        let file = NewFile::create(&folder.join(format!("{}.{extension}", suite.name)))?;
        Ok(Self { format, file, answers: folder.join(format!("{}.json", suite.name)) })
    }

    fn keep(self, report: &ExactReport) -> Result<()> {
        file::write(&self.answers, serde_json::to_string_pretty(report)?)?;
        self.file.keep()
    }
}

fn say(output: Output, report: &ExactReport) {
    output.say(format_args!(
        "  {} nodes: {} states, {} choices, {} transitions, explored in {}",
        report.nodes,
        count(report.states),
        count(report.choices),
        count(report.transitions),
        seconds(report.seconds),
    ));
    if report.goals.is_empty() {
        output.say("  this suite has no goal: all its properties are invariants");
    }
    for goal in &report.goals {
        say_goal(output, goal);
    }
    let estimates = report.sampled().count();
    if estimates > 0 {
        let hits = report.sampled().filter(|sampled| sampled.contains_exact).count();
        output.say(format_args!(
            "  {hits} of {estimates} sampled intervals contain the exact answer"
        ));
    }
    if !report.is_plausible() {
        output.say(format_args!(
            "  ✗ the samples contradict the exact answers: chance explains it with a probability below {IMPLAUSIBLE:e}"
        ));
    }
}

fn say_goal(output: Output, goal: &Goal) {
    output.say(format_args!("  goal: {} (solved in {})", goal.claim, seconds(goal.seconds)));
    for verdict in &goal.verdicts {
        let mark = mark(verdict.holds);
        output.say(format_args!("    {mark} {}", verdict.notion));
    }
    let with_samples = goal.answers().any(|answer| answer.sampled.is_some());
    let sampled = with_samples.then_some("sampled");
    let header = [Some("least"), Some("uniform"), sampled, Some("greatest")];
    row(output, "", header.map(|name| name.map(String::from)));
    let say = |name: &str, answers| extremes(output, name, answers, with_samples);
    say("probability", &goal.probability);
    let costs = [
        ("rounds", goal.rounds.as_ref()),
        ("messages", Some(&goal.messages)),
        ("steps", Some(&goal.steps)),
    ];
    for (reward, answer) in costs {
        answer.into_iter().for_each(|answer| say(&format!("expected {reward}"), answer));
    }
    for row in &goal.by_round {
        say(&format!("by round {}", row.round), &row.probability);
    }
}

fn extremes(output: Output, name: &str, answers: &Extremes, with_samples: bool) {
    let Extremes { least, uniform, sampled, greatest } = answers;
    let sampled = with_samples.then(|| sampled.as_ref().map_or_else(String::new, format_sampled));
    row(
        output,
        name,
        [
            Some(format_answer(least)),
            Some(format_answer(uniform)),
            sampled,
            Some(format_answer(greatest)),
        ],
    );
}

/// Prints a row of the table, without the columns that are `None`.
fn row(output: Output, name: &str, cells: [Option<String>; 4]) {
    let cells = cells.into_iter().flatten().map(|cell| format!(" {cell:<28}"));
    let line = format!("    {name:<18}{}", cells.collect::<String>());
    output.say(line.trim_end());
}

/// The interval, and whether it contains the exact answer.
fn format_sampled(sampled: &Sampled) -> String {
    let mark = mark(sampled.contains_exact);
    format!("{mark} {} to {}", rounded(sampled.low, 4), rounded(sampled.high, 4))
}

/// Formats an answer. A short fraction is shown with its decimal value. If only an interval is
/// known, just the certain digits are shown.
fn format_answer(answer: &Answer) -> String {
    let Figure { exactly, decimal, .. } = figure(answer);
    match (exactly.is_empty(), decimal.is_empty()) {
        (false, false) => format!("{exactly} = {decimal}"),
        (false, true) => exactly,
        (true, _) => decimal,
    }
}
