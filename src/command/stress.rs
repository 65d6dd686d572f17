//! `rumormill stress`: runs whole clusters under random faults, in simulated time.

use std::collections::BTreeMap;
use std::num::{NonZeroU64, NonZeroUsize};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc;
use std::thread;

use anyhow::Result;
use clap::Args;
use rumormill::models::stress::{Coverage, Scenario};
use serde::Serialize;

use super::Outcome;
use super::numbers::{count, counted};
use super::output::progress::Progress;
use super::output::{Output, command_line, mark};
use super::signals::exit_on_signal;

/// From this number of seeds on, every fault and every rare branch must have occurred.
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

#[derive(Serialize)]
struct Report {
    holds: bool,
    runs: u64,
    /// The violated invariant of each failing seed.
    failures: BTreeMap<u64, String>,
    /// The shrunk scenario of the first, in lines.
    counterexample: Vec<String>,
    coverage: BTreeMap<&'static str, u64>,
}

pub(super) fn run(arguments: &Arguments) -> Result<Outcome> {
    let output = Output { json: arguments.json };
    exit_on_signal(output)?;
    let (runs, coverage, failures) = arguments.sweep();
    let mut counterexample = Vec::new();
    let mut holds = failures.is_empty();
    if let Some((&first, _)) = failures.first_key_value() {
        failures.iter().for_each(|(seed, invariant)| {
            output.say(format_args!("{} seed {seed}: {invariant}", mark(false)))
        });
        let shrunk = Scenario::draw(first).shrink();
        counterexample.extend(shrunk.to_string().lines().map(String::from));
        counterexample.extend(shrunk.run().violation.map(|violation| violation.to_string()));
        output.say(format_args!("\n{}\n", counterexample.join("\n")));
        output.say(format_args!(
            "To see it again: {}",
            command_line(&format!("stress --seed {first} --runs 1"))
        ));
    } else {
        for (name, number) in coverage.counts() {
            let is_missing = number == 0 && runs >= COVERING;
            holds &= !is_missing;
            let remark = if is_missing { ": never occurred" } else { "" };
            output.say(format_args!("{:>14}  {name}{remark}", count(number)));
        }
        output.say(format_args!(
            "\n{} no violation in {}",
            mark(holds),
            counted(runs as usize, "run", "runs")
        ));
    }
    output.document(&Report {
        holds,
        runs,
        failures,
        counterexample,
        coverage: coverage.counts().collect(),
    })?;
    Ok(Outcome::of(holds))
}

impl Arguments {
    /// Seeds are taken in order, so the first failure does not depend on the threads.
    fn sweep(&self) -> (u64, Coverage, BTreeMap<u64, String>) {
        let threads =
            self.threads.or(thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get);
        let (next, end) = (&AtomicU64::new(0), &AtomicU64::new(self.runs.get()));
        let (mut runs, mut coverage, mut failures) = (0, Coverage::default(), BTreeMap::new());
        let (results, finished) = mpsc::channel();
        thread::scope(|scope| {
            for results in std::iter::repeat_n(results, threads.min(self.runs.get() as usize)) {
                scope.spawn(move || {
                    let indices = std::iter::repeat_with(|| next.fetch_add(1, Relaxed));
                    for index in indices.take_while(|index| *index < end.load(Relaxed)) {
                        let seed = self.seed.wrapping_add(index);
                        let run = Scenario::draw(seed).run();
                        if run.violation.is_some() && !self.keep_going {
                            end.fetch_min(index, Relaxed);
                        }
                        let _received = results.send((seed, run));
                    }
                });
            }
            let mut progress = Progress::begin();
            for (seed, run) in finished {
                runs += 1;
                coverage += &run.coverage;
                failures.extend(run.violation.map(|it| (seed, it.invariant.to_string())));
                progress.show(|_| format!("{} of {} runs", count(runs), count(self.runs.get())));
            }
        });
        while !self.keep_going && failures.len() > 1 {
            failures.pop_last();
        }
        (runs, coverage, failures)
    }
}
