//! The results of a `RandomCheck`, which tests properties in random runs of a *world* (a model of a
//! cluster).

use std::fmt;

use super::FaultKind;
use super::run::Ending;
use super::step::Step;
use crate::explore::MAX_PROPERTIES;
use crate::property::PropertyKind;
use crate::world::{Listing, WorldError};

/// The statistics of a check that passed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Summary {
    nodes: u8,
    runs: u64,
    steps: u64,
    faults: Vec<(FaultKind, u64)>,
}

impl Summary {
    pub(super) fn new(nodes: u8, allowed: impl Iterator<Item = FaultKind>) -> Self {
        Self { nodes, runs: 0, steps: 0, faults: allowed.map(|fault| (fault, 0)).collect() }
    }

    pub(super) fn add(&mut self, run: &[Step]) {
        self.runs += 1;
        self.steps += run.len() as u64;
        for (fault, times) in &mut self.faults {
            *times += run.iter().filter(|step| step.fault() == Some(*fault)).count() as u64;
        }
    }

    /// How many runs were made.
    #[must_use]
    pub fn runs(&self) -> u64 {
        self.runs
    }

    /// The total number of steps in all runs.
    #[must_use]
    pub fn steps(&self) -> u64 {
        self.steps
    }

    /// Each kind of fault that the world allows, and how often it occurred in all runs.
    pub fn faults(&self) -> impl Iterator<Item = (FaultKind, u64)> {
        self.faults.iter().copied()
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { nodes, runs, steps, .. } = self;
        write!(
            f,
            "{} of {}, {}",
            count(*runs, "run"),
            count(*nodes, "node"),
            count(*steps, "step")
        )?;
        self.faults().try_for_each(|(fault, times)| write!(f, "; {fault}: {times}"))
    }
}

/// The size of a run, ordered by nodes, then faults, then steps.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub struct Size {
    /// The number of nodes in the run's world.
    pub nodes: u8,
    /// The number of faults in the run, of all kinds.
    pub faults: usize,
    /// The number of steps after the initial state. A run ends with a fault-free phase, in which it
    /// waits for the liveness properties to hold. If a liveness property failed, the steps of this
    /// phase are not counted.
    pub steps: usize,
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (faults, steps) =
            (count(self.faults as u64, "fault"), count(self.steps as u64, "step"));
        write!(f, "{}, {faults}, {steps}", count(self.nodes, "node"))
    }
}

/// A run in which a property fails, shrunk to as few nodes, faults and steps as the check could
/// find. Its printed form ends with the final states of the nodes.
///
/// Print it with `{}`, or with `{:#}` to see what each step changed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Counterexample {
    /// The name of the property.
    pub property: &'static str,
    /// The kind of property.
    pub notion: PropertyKind,
    /// The seed that failed. The same check with this seed alone returns the same counterexample.
    pub seed: u64,
    /// The size of the failing run before shrinking.
    pub found: Size,
    /// The size of the run after shrinking.
    pub size: Size,
    /// The run, a numbered line for each event.
    pub lines: Vec<String>,
    /// The trace of the run, which can be [replayed](rumormill_contract::trace::replay).
    pub trace: Vec<u8>,
    pub(super) listing: Listing,
}

impl fmt::Display for Counterexample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { property, notion, seed, found, size, listing, .. } = self;
        writeln!(f, "✗ {notion}: {property}")?;
        write!(f, "  seed {seed} fails with {found}; shrunk to {size}")?;
        listing.fmt(f)
    }
}

impl Ending {
    /// The closing line of a counterexample, which says why a liveness property failed.
    pub(super) fn line(self) -> Option<String> {
        match self {
            Self::Unsafe => None,
            Self::Stuck => Some("  … and nothing more happens".into()),
            Self::TooLate(steps) => {
                Some(format!("  … and it does not hold in {} without faults", count(steps, "step")))
            }
        }
    }
}

/// Why a random check failed. `{:?}` prints the message too, so that it shows when `main` returns
/// the error.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Failure {
    /// A property fails in a run.
    #[error(fmt = fmt::Display::fmt)]
    Violated(Box<Counterexample>),
    /// The `Sometimes` property of this name held in no run.
    #[error("`{0}` held in no state of any run; if it is only rare, use more seeds or steps")]
    NeverHeld(&'static str),
    /// The world allows a kind of fault that occurred in no run.
    #[error(
        "no {0} occurred in any run; use more seeds or steps, or remove this fault from the world"
    )]
    FaultNeverOccurred(FaultKind),
    /// A failure did not recur when its steps were replayed.
    #[error(
        "seed {seed} fails, but not when its steps are repeated: the protocol, a property or the function \
         that builds the world depends on hidden state, such as a clock, a global variable or the order \
         of a HashMap"
    )]
    NotReproducible {
        /// The seed that failed.
        seed: u64,
    },
    /// The world is invalid.
    #[error(transparent)]
    World(#[from] WorldError),
    /// The range of seeds is empty.
    #[error("the range of seeds is empty; for one seed, use `seed..seed + 1`")]
    NoSeeds,
    /// No properties, or too many.
    #[error("a check has 1 to {MAX_PROPERTIES} properties, not {0}")]
    Properties(usize),
    /// The property of this name requires a minimum probability, which random runs cannot decide.
    #[error("`{0}` bounds a probability, which no single run can refute; check it with `explore`")]
    Probability(&'static str),
    /// The world uses `Scheduler::Lockstep`, which leaves a random run no choices to make.
    #[error("lockstep leaves nothing to choose in a random run; use Scheduler::Rounds")]
    Lockstep,
    /// The world has a fault with a fixed probability.
    #[error(
        "each run draws its own rates of faults; use Fault::AtMost or Fault::Unlimited, not Fault::Chance"
    )]
    FaultByChance,
}

impl fmt::Debug for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A count with its noun.
pub fn count(number: impl Into<u64>, thing: &str) -> String {
    match number.into() {
        1 => format!("1 {thing}"),
        number => format!("{number} {thing}s"),
    }
}
