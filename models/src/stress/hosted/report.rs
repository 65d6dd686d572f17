//! The results of stress-testing a user's protocol: a summary if all runs pass, and otherwise the
//! reason for the failure.

use std::fmt;
use std::ops::AddAssign;

use rumormill_engine::property::title;
use rumormill_engine::random::count;

use super::NODES;
use super::target::Claim;
use crate::linearizability::HistoryError;
use crate::stress::{Coverage, Scenario, Violation};

/// The statistics of a check that passed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Summary {
    /// How many runs were made.
    pub runs: u64,
    /// How often each fault occurred in all runs together.
    pub coverage: Coverage,
    pub(crate) activity: Activity,
}

/// Counts the answered calls and the disk commits of the protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Activity {
    pub(crate) answers: u64,
    pub(super) commits: u64,
    pub(super) failed_commits: u64,
    pub(super) lost_commits: u64,
}

impl AddAssign for Activity {
    fn add_assign(&mut self, other: Self) {
        self.answers += other.answers;
        self.commits += other.commits;
        self.failed_commits += other.failed_commits;
        self.lost_commits += other.lost_commits;
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", count(self.runs, "run"))?;
        let Activity { answers, commits, failed_commits, lost_commits } = self.activity;
        let of_disks = [
            ("commits", commits),
            ("commits failed", failed_commits),
            ("commits lost in a crash", lost_commits),
        ];
        let faults = self.coverage.faults().chain(of_disks.into_iter().filter(|_| commits > 0));
        let mut counts = faults.chain((answers > 0).then_some(("calls answered", answers)));
        counts.try_for_each(|(what, times)| write!(f, "\n{times:>10}  {what}"))
    }
}

/// A run that fails, after shrinking. Print it with `{}`: it shows the faults and requests, the
/// last steps of the handlers, and the states of the running nodes.
///
/// Each step has its input, its messages and notices, and the fields that it changed. A step that
/// repeats without changing any state is shown only once. A node's first step shows the node's whole
/// state, so you can see what a restart has lost.
#[derive(Clone, PartialEq, Debug)]
pub struct Counterexample {
    /// The seed that failed. The same check with this seed alone returns the same counterexample.
    pub seed: u64,
    /// When and how the shrunk run ends.
    pub violation: Violation,
    pub(super) property: Option<Claim>,
    pub(super) found: Scenario,
    pub(super) scenario: Scenario,
    pub(super) steps: Vec<String>,
    pub(super) states: Vec<String>,
}

impl Counterexample {
    /// The name of the property that fails; `None` for another cause, such as a panic.
    #[must_use]
    pub fn property(&self) -> Option<&'static str> {
        self.property.map(|property| property.name)
    }
}

impl fmt::Display for Counterexample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, violation, property, found, scenario, steps, states } = self;
        match property {
            Some(it) => writeln!(f, "✗ {}", title(it.name, it.kind))?,
            None => writeln!(f, "✗ {}", violation.invariant)?,
        }
        let (nodes, length) = (found.nodes, count(found.steps.len() as u64, "step"));
        writeln!(f, "  seed {seed} fails with {nodes} nodes, {length}; shrunk to:")?;
        write!(f, "{scenario}{violation}")?;
        steps.iter().try_for_each(|line| write!(f, "\n{line}"))?;
        if !states.is_empty() {
            write!(f, "\nthe final states:")?;
        }
        states.iter().try_for_each(|line| write!(f, "\n{line}"))
    }
}

/// Why a stress check failed. `{:?}` prints the message too, so that it shows when `main` returns
/// the error.
#[derive(Clone, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Failure {
    /// A run fails.
    #[error("{0}")]
    Violated(Box<Counterexample>),
    /// The `Sometimes` property of this name held in no run.
    #[error("`{0}` held at no time in any run; if it is only rare, use more seeds")]
    NeverHeld(&'static str),
    /// A failure did not recur when its run was repeated.
    #[error(
        "seed {seed} fails, but not when it is repeated: the protocol or a property depends on hidden \
         state, such as a clock, a global variable or the order of a HashMap"
    )]
    NotReproducible {
        /// The seed that failed.
        seed: u64,
    },
    /// Too few or too many nodes.
    #[error("a stress check has {least} to {most} nodes, not {0}", least = NODES.start(), most = NODES.end())]
    Nodes(u8),
    /// The range of seeds is empty.
    #[error("the range of seeds is empty; for one seed, use `seed..seed + 1`")]
    NoSeeds,
    /// There is nothing to check.
    #[error("a stress check needs at least one property")]
    NoProperties,
    /// The property of this name bounds a probability. No single run can refute such a property, so
    /// a stress check does not support it.
    #[error("`{0}` bounds a probability, which no single run can refute; check it with `explore`")]
    Probability(&'static str),
    /// The linearizability of a run's history could not be decided.
    #[error("with seed {seed}, {}", HistoryError::Undecided)]
    Undecided {
        /// The seed of the run.
        seed: u64,
    },
}

impl fmt::Debug for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
