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
//!
//! `rumormill simulate` runs the [`BuiltinExperiment`]s.

mod catalogue;
pub mod csv;
mod harness;
pub mod pictures;
mod protocols;
mod statistics;
mod sweeps;

use rumormill_core::Bias;

pub use catalogue::{BuiltinExperiment, Refused, catalogue, find, notes};
pub use harness::group::{Group, Unsynchronised, Watch};
pub use harness::lockstep::{Lockstep, Members};
pub use harness::sequential::Sequential;
pub use harness::views::Views;
pub use protocols::averaging::{Averaging, Order};
pub use protocols::broadcast::{Broadcast, Targets};
pub use protocols::calibration::Calibration;
pub use protocols::counting::Counting;
pub use protocols::cyclon::{Cyclon, Start, Turns};
pub use protocols::delivery::Delivery;
pub use protocols::gossip::{Clocks, Gossip};
pub use protocols::membership::{Membership, Probes};
pub use protocols::mongering::Mongering;
pub use protocols::overlay::{OverlayChurn, OverlayJoin, OverlayPartition};
pub use protocols::sampling::{Sampler, Sampling};
pub use protocols::search::{
    PlannedFlood, SearchSetting, Searches, Topology, Unplanned, Unsearchable,
};
pub use protocols::streams::Streams;
pub use protocols::tours::Tours;
pub use protocols::walks::Walks;
pub use statistics::interval::{LEVEL, wilson};
pub use statistics::outcome::{Kind, Measure, Outcome};
pub use statistics::record::{Record, RecordError};
pub use statistics::summary::{CheckedSummary, Summary};
pub use statistics::tally::{NotATally, Tally};
pub use sweeps::grid::{Grid, NotValues, Parameter, Point, Values};
pub use sweeps::results::{Header, MergeError, PointResults, Results};
pub use sweeps::seeds::Seeds;
pub use sweeps::shard::{NotAShard, Shard};
pub(crate) use sweeps::sweep::in_parallel;
pub use sweeps::sweep::{Progress, Sweep};

/// The length of one protocol period in the experiments on overlays, in units of simulated time. A
/// tick, the unit of the protocols' timers, has 1,000 such units.
pub const OVERLAY_PERIOD: u64 = protocols::overlay::SPAN as u64;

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

/// A probability as a floating-point number.
fn number(probability: Bias) -> f64 {
    f64::from(probability.numerator()) / f64::from(probability.denominator())
}
