//! `rumormill stress`: runs whole clusters under random or enumerated faults, in simulated time.

use std::collections::BTreeMap;
use std::num::{NonZeroU64, NonZeroUsize, Wrapping};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Mutex, mpsc};
use std::thread;

use anyhow::Result;
use clap::Args;
use rumormill_models::stress::{Bound, Coverage, Invariant, Run, Scenario, Style, with_driver};
use serde::Serialize;

use super::Outcome;
use super::support::numbers::{count, counted};
use super::support::output::progress::Progress;
use super::support::output::{Output, command_line, mark};
use super::support::signals::exit_on_signal;

/// A sweep of at least this many seeds fails unless it has exercised every kind of fault and every
/// tracked rare branch.
const COVERING: u64 = 1000;

/// Stress-test simulated clusters of complete nodes under random faults
///
/// Each seed generates settings, a workload and faults, and runs them in simulated time. What the nodes report is
/// checked against the ground truth. The first seed that violates an invariant is shrunk to a short counterexample.
/// From 1000 seeds on, a fault or a rare branch that never occurred is a failure, too.
#[derive(Args)]
pub(crate) struct Arguments {
    /// The first seed
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    seed: u64,
    /// How many seeds to run
    #[arg(long, value_name = "COUNT", default_value = "1000")]
    runs: NonZeroU64,
    /// Instead of seeds, run short scripts with every placement of 1 or 2 faults
    #[arg(long, value_name = "COUNT", value_parser = bound, conflicts_with_all = ["seed", "runs"])]
    faults: Option<Bound>,
    /// Drive the nodes in this style, whichever the seed draws. It keeps the run of a known seed.
    #[arg(long, hide = true, value_parser = style, conflicts_with = "faults")]
    driver: Option<Style>,
    /// Add a hash of all datagrams and events to the JSON. A refactoring leaves it equal.
    #[arg(long, hide = true, requires = "json")]
    fingerprint: bool,
    /// How many seeds run at a time [default: the number of processors]
    #[arg(long, value_name = "COUNT")]
    threads: Option<NonZeroUsize>,
    /// Run all seeds, and list those that fail
    #[arg(long)]
    keep_going: bool,
    /// Print one JSON document to standard output
    #[arg(long)]
    json: bool,
}

fn bound(text: &str) -> Result<Bound, &'static str> {
    match text {
        "1" => Ok(Bound::OneFault),
        "2" => Ok(Bound::TwoFaults),
        _ => Err("expected 1 or 2"),
    }
}

fn style(text: &str) -> Result<Style, &'static str> {
    match text {
        "plain" => Ok(Style::Plain),
        "poll" => Ok(Style::Poll),
        "adapter" => Ok(Style::Adapter),
        _ => Err("expected plain, poll or adapter"),
    }
}

#[derive(Serialize)]
struct Report {
    holds: bool,
    runs: u64,
    /// A description of the scenarios covered, if an exhaustive enumeration found no failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    exhausted: Option<String>,
    /// The violated invariant of each failing run, keyed by its seed or its index in the
    /// enumeration.
    failures: BTreeMap<u64, String>,
    /// The shrunk scenario of the first failure, in lines.
    counterexample: Vec<String>,
    coverage: BTreeMap<&'static str, u64>,
    /// For each counter of `coverage`, the number of runs that have raised it.
    runs_with: BTreeMap<&'static str, u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fingerprint: Option<String>,
}

#[derive(Default)]
struct Sweep {
    runs: u64,
    coverage: Coverage,
    runs_with: BTreeMap<&'static str, u64>,
    failures: BTreeMap<u64, (Invariant, Scenario)>,
    /// The sum of the runs' hashes, which does not depend on the order in which the runs end.
    fingerprint: Wrapping<u64>,
}

pub(super) fn run(arguments: &Arguments) -> Result<Outcome> {
    let output = Output { json: arguments.json };
    exit_on_signal(output)?;
    let Sweep { runs, coverage, runs_with, failures, fingerprint } = arguments.sweep();
    let mut counterexample = Vec::new();
    let mut exhausted = None;
    let mut holds = failures.is_empty();
    if let Some((first, (_, scenario))) = failures.first_key_value() {
        let (unit, again) = match arguments.faults {
            Some(bound) => ("run", format!("stress --faults {}", bound as u8)),
            None => ("seed", arguments.repetition(*first)),
        };
        failures.iter().for_each(|(number, (invariant, _))| {
            output.say(format_args!("{} {unit} {number}: {invariant}", mark(false)))
        });
        let shrunk = scenario.shrink();
        counterexample.extend(shrunk.to_string().lines().map(String::from));
        counterexample.extend(shrunk.run().violation.map(|violation| violation.to_string()));
        output.say(format_args!("\n{}\n", counterexample.join("\n")));
        output.say(format_args!("To see it again: {}", command_line(&again)));
    } else {
        let is_random = arguments.faults.is_none();
        for (name, number) in coverage.counts().filter(|it| is_random || it.1 > 0) {
            let is_missing = number == 0 && runs >= COVERING;
            holds &= !is_missing;
            let remark = if is_missing { ": never occurred" } else { "" };
            output.say(format_args!("{:>14}  {name}{remark}", count(number)));
        }
        exhausted = arguments.faults.map(|bound| bound.to_string());
        exhausted.iter().for_each(|bound| output.say(format_args!("\nExhausted: {bound}")));
        output.say(format_args!(
            "\n{} no violation in {}",
            mark(holds),
            counted(runs as usize, "run", "runs")
        ));
    }
    output.document(&Report {
        holds,
        runs,
        exhausted,
        failures: failures.into_iter().map(|(number, it)| (number, it.0.to_string())).collect(),
        counterexample,
        coverage: coverage.counts().collect(),
        runs_with,
        fingerprint: arguments.fingerprint.then(|| format!("{fingerprint:016x}")),
    })?;
    Ok(Outcome::of(holds))
}

impl Arguments {
    /// The scenarios, with their numbers.
    fn scenarios(&self) -> Box<dyn Iterator<Item = (u64, Scenario)> + Send + '_> {
        let seeds = (0..self.runs.get()).map(|index| self.seed.wrapping_add(index));
        match self.faults {
            Some(bound) => Box::new((0..).zip(bound.scenarios())),
            None => Box::new(seeds.map(|seed| (seed, self.draw(seed)))),
        }
    }

    fn draw(&self, seed: u64) -> Scenario {
        match self.driver {
            Some(style) => with_driver(Scenario::draw(seed), style),
            None => Scenario::draw(seed),
        }
    }

    fn run(&self, scenario: &Scenario) -> (Run, u64) {
        if self.fingerprint { scenario.run_with_fingerprint() } else { (scenario.run(), 0) }
    }

    /// The arguments that run one seed again.
    fn repetition(&self, seed: u64) -> String {
        let driver = self.driver.map(|style| format!(" --driver {style:?}").to_lowercase());
        format!("stress --seed {seed} --runs 1{}", driver.unwrap_or_default())
    }

    /// Runs the scenarios in parallel. They are taken in order, so the first failure does not
    /// depend on the number of threads.
    fn sweep(&self) -> Sweep {
        let threads =
            self.threads.or(thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get);
        let scenarios = Mutex::new(self.scenarios());
        let is_over = &AtomicBool::new(false);
        let next = &|| scenarios.lock().ok().filter(|_| !is_over.load(Relaxed))?.next();
        let total =
            self.faults.map_or(format!(" of {}", count(self.runs.get())), |_| String::new());
        let mut sweep = Sweep::default();
        let (results, finished) = mpsc::channel();
        thread::scope(|scope| {
            for results in std::iter::repeat_n(results, threads.min(self.runs.get() as usize)) {
                scope.spawn(move || {
                    while let Some((number, scenario)) = next() {
                        let (run, fingerprint) = self.run(&scenario);
                        is_over.fetch_or(run.violation.is_some() && !self.keep_going, Relaxed);
                        let _received = results.send((number, scenario, run, fingerprint));
                    }
                });
            }
            let mut progress = Progress::begin();
            for (number, scenario, run, fingerprint) in finished {
                sweep.fingerprint += fingerprint;
                sweep.runs += 1;
                sweep.coverage += &run.coverage;
                for (name, times) in run.coverage.counts() {
                    *sweep.runs_with.entry(name).or_default() += u64::from(times > 0);
                }
                sweep.failures.extend(run.violation.map(|it| (number, (it.invariant, scenario))));
                progress.show(|_| format!("{}{total} runs", count(sweep.runs)));
            }
        });
        while !self.keep_going && sweep.failures.len() > 1 {
            sweep.failures.pop_last();
        }
        sweep
    }
}
