//! Experiments: many random runs of a simulation, and statistics with confidence intervals.
//!
//! An [`Experiment`] takes a random seed and returns an [`Outcome`]. That consists of *figures*
//! (single numbers), *events* (yes or no), *curves* (a number per step) and histograms.
//!
//! A [`Sweep`] runs an experiment with many seeds at each [`Point`] of a [`Grid`] of parameters. It
//! can use any number of threads, and be split into [`Shard`]s for independent hosts.
//!
//! A [`Record`] keeps the figures of each run, and counts how often each value occurs in curves and
//! histograms. Records are merged by set union and integer addition, so the results are
//! bit-identical for any number of threads and shards.

pub mod csv;
pub mod harness;
pub mod statistics;
pub mod sweeps;

pub use harness::group::{Group, Unsynchronised, Watch};
pub use harness::lockstep::{Lockstep, Members};
pub use harness::sequential::Sequential;
pub use harness::views::Views;
pub use statistics::interval::{LEVEL, wilson};
pub use statistics::outcome::{Kind, Measure, Outcome};
pub use statistics::record::{Record, RecordError};
pub use statistics::summary::{CheckedSummary, Summary};
pub use statistics::tally::{NotATally, Tally};
pub use sweeps::grid::{Grid, NotValues, Parameter, Point, Values};
pub use sweeps::results::{Header, MergeError, PointResults, Results};
pub use sweeps::seeds::Seeds;
pub use sweeps::shard::{NotAShard, Shard};
pub use sweeps::sweep::in_parallel;
pub use sweeps::sweep::{Progress, Sweep};

/// An experiment: a deterministic function from a random seed to an [`Outcome`].
pub trait Experiment: Send + Sync {
    /// What is measured in each run.
    fn measures(&self) -> Vec<Measure>;

    /// One run. The same seed gives the same outcome on every platform.
    fn run(&self, seed: u64) -> Outcome;

    /// The theoretical mean of the named curve over the first `periods` steps; `None` if no
    /// prediction is available.
    fn theory(&self, _curve: &str, _periods: u32) -> Option<Theory> {
        None
    }
}

/// The prediction of a theory for a curve.
#[derive(Clone, PartialEq, Debug)]
pub struct Theory {
    /// The name of the theory.
    pub name: &'static str,
    /// The values at 0, 1, 2, …
    pub values: Vec<f64>,
}
