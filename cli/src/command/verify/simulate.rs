//! `rumormill simulate`: experiments with many random runs.
//!
//! A *sweep* runs an experiment for each combination of its parameters. Its runs can be split into
//! *shards*. Each shard is computed by a separate process, and `--merge` then combines their
//! results.

mod document;
mod files;
mod parameters;
mod table;
mod validate;

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;

use anyhow::{Result, bail};
use clap::Args;
use document::Document;
use parameters::Parameters;
use rumormill_engine::experiments::{Parameter, Progress, Results, Shard};
use rumormill_experiments::{BuiltinExperiment, catalogue, find};
use serde::Serialize;

use crate::command::Outcome;
use crate::command::support::output::{Output, log_info, progress};
use crate::command::support::signals::{exit_on_signal, exit_on_signal_after};

/// Simulate protocols on large clusters, and print statistics over many random runs
///
/// `simulate --list` prints all experiments, and `simulate EXPERIMENT --list` the parameters of
/// one, with their ranges and defaults. The experiment runs for each combination of its parameters.
/// Values are lists and ranges, such as `100`, `1,2,4`, `2..6`, `0..0.5+0.1` (steps of 0.1) or
/// `100..10000x10` (factors of 10).
///
/// The same seed gives bit-identical results, for any number of threads or shards. Each thread keeps a whole cluster in
/// memory: 0.4 GB for a broadcast to a million nodes, and more for protocols with larger states.
///
/// An interrupted sweep with `--out` saves the complete runs. The same command resumes it.
#[derive(Args)]
pub(crate) struct Arguments {
    /// The experiment (`--list` prints all)
    #[arg(required_unless_present_any = ["list", "merge", "validate"])]
    experiment: Option<String>,
    /// Print the experiments with their parameters, or only the given one
    #[arg(long, conflicts_with_all = ["merge", "validate", "Parameters"])]
    list: bool,
    /// Merge the files of all shards of a sweep
    #[arg(long, num_args = 1.., value_name = "FILE", conflicts_with_all = ["experiment", "validate", "Parameters", "runs", "seed", "shard"])]
    merge: Vec<PathBuf>,
    /// Compare published and exact figures with those of the simulation, row by row
    #[arg(long, conflicts_with_all = ["experiment", "Parameters", "runs", "shard"])]
    validate: bool,
    /// Compare only the figures that are quick to simulate, with few runs
    #[arg(long, requires = "validate", conflicts_with_all = ["experiment", "list", "merge"])]
    quick: bool,
    #[command(flatten)]
    parameters: Parameters,
    /// The number of runs for each combination of the parameters
    #[arg(long, default_value_t = 1000, value_parser = runs, allow_negative_numbers = true)]
    runs: u64,
    /// The random seed
    #[arg(long, default_value_t = 1, value_parser = seed, allow_negative_numbers = true)]
    seed: u64,
    /// The number of threads [default: all cores]
    #[arg(long, value_parser = threads, allow_negative_numbers = true)]
    threads: Option<NonZeroUsize>,
    /// Run only this shard of the runs, such as 3/16; needs `--out` or `--json`
    #[arg(long, value_name = "NUMBER/OF", default_value_t = Shard::WHOLE)]
    shard: Shard,
    /// Write results, tables and plots to this directory
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Print one JSON document to standard output
    #[arg(long)]
    json: bool,
}

fn runs(text: &str) -> Result<u64, String> {
    let runs = text.parse().ok().filter(|runs| (1..=10_000_000).contains(runs));
    runs.ok_or_else(|| "the number of runs is a whole number from 1 to 10000000".into())
}

fn seed(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| format!("a seed is a whole number from 0 to {}", u64::MAX))
}

fn threads(text: &str) -> Result<NonZeroUsize, String> {
    text.parse().map_err(|_| "the number of threads is a whole number from 1 on".into())
}

/// An experiment, as `--list` shows it.
#[derive(Serialize)]
struct Listed {
    experiment: &'static str,
    about: &'static str,
    /// The default of each parameter.
    parameters: BTreeMap<&'static str, f64>,
    /// The minimum and the maximum of each parameter.
    ranges: BTreeMap<&'static str, (f64, f64)>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<Outcome> {
    let output = Output { json: arguments.json };
    if let Some(experiment) = &arguments.experiment
        && !arguments.list
    {
        return sweep(arguments, &find(experiment)?, output);
    }
    exit_on_signal(output)?;
    if arguments.list {
        list(arguments.experiment.as_deref(), output)
    } else if arguments.validate {
        validate::run(arguments, output)
    } else {
        present(arguments, &files::merged(&arguments.merge)?, output)
    }
}

fn list(experiment: Option<&str>, output: Output) -> Result<Outcome> {
    let listed = match experiment {
        Some(name) => vec![find(name)?],
        None => catalogue(),
    };
    for BuiltinExperiment { name, about, parameters, .. } in &listed {
        output.say(format_args!("{name}: {about}"));
        for Parameter { name, about, default, least, greatest, .. } in parameters {
            output.say(format_args!(
                "  --{name:<11} {about} [{least} to {greatest}, default {default}]"
            ));
        }
    }
    let listed = listed.iter().map(|BuiltinExperiment { name, about, parameters, .. }| Listed {
        experiment: name,
        about,
        parameters: parameters.iter().map(|each| (each.name, each.default)).collect(),
        ranges: parameters.iter().map(|each| (each.name, (each.least, each.greatest))).collect(),
    });
    output.document(&listed.collect::<Vec<_>>())?;
    Ok(Outcome::Success)
}

fn sweep(arguments: &Arguments, named: &BuiltinExperiment, output: Output) -> Result<Outcome> {
    let Arguments { runs, seed, shard, out, json, .. } = arguments;
    if !shard.is_whole() && out.is_none() && !json {
        bail!(
            "shard {shard} would be lost; write it to a directory with --out, or print it with --json"
        );
    }
    let sweep = named.sweep(&arguments.parameters.0, *runs, *seed)?;
    let mut results = sweep.begin(*shard);
    if let Some(folder) = out {
        files::try_out(folder)?;
        results = files::resumed(folder, results, output);
    }
    let results = Arc::new(Mutex::new(results));
    let unfinished = Arc::clone(&results);
    let folder = out.clone();
    exit_on_signal_after(output, move || save(folder.as_deref(), &lock(&unfinished)))?;
    output.say(format_args!("{}: {}", named.name, named.about));
    let mut ticker = Ticker::begin();
    sweep.resume(&results, arguments.threads(), &mut |progress| ticker.see(progress));
    drop(ticker);
    let mut results = lock(&results);
    let outcome = present(arguments, &results, output);
    // Clear the results, so that a later interrupt does not save them as a partial sweep.
    results.points.clear();
    outcome
}

/// Saves the complete runs of an interrupted sweep.
fn save(folder: Option<&Path>, results: &Results) {
    let Some(folder) = folder.filter(|_| results.done() > 0) else { return };
    match files::write_partial(folder, results) {
        Ok(path) => log_info(format_args!(
            "saved {} complete runs in {}; the same command continues with them",
            results.done(),
            path.display()
        )),
        Err(error) => log_info(format_args!("error: {error:#}")),
    }
}

fn lock(results: &Mutex<Results>) -> MutexGuard<'_, Results> {
    results.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Prints the results, and writes them to the output directory.
fn present(arguments: &Arguments, results: &Results, output: Output) -> Result<Outcome> {
    if results.shard.is_whole() {
        table::print(output, results);
    } else {
        output.say(format_args!("shard {} is complete; --merge merges all shards", results.shard));
    }
    if let Some(folder) = &arguments.out {
        files::write(folder, results, output)?;
    }
    output.document(&Document::of(results))?;
    Ok(Outcome::Success)
}

impl Arguments {
    fn threads(&self) -> NonZeroUsize {
        let all = || thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
        self.threads.unwrap_or_else(all)
    }
}

/// Shows the progress of runs on a terminal.
struct Ticker {
    line: progress::Progress,
    /// The number of runs taken over from an interrupted sweep. They do not count towards the
    /// displayed rate. `None` until the first progress report.
    before: Option<u64>,
}

impl Ticker {
    fn begin() -> Self {
        Self { line: progress::Progress::begin(), before: None }
    }

    fn see(&mut self, Progress { done, of }: Progress) {
        let before = *self.before.get_or_insert(done.saturating_sub(1));
        self.line.show(|elapsed| {
            let rate = (done - before) as f64 / elapsed.as_secs_f64();
            if rate < 1.0 {
                format!("  {done} of {of} runs")
            } else {
                format!("  {done} of {of} runs, {rate:.0} a second")
            }
        });
    }
}
