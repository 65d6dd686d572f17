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

mod averaging;
mod broadcast;
mod calibration;
mod catalogue;
mod cluster;
mod counting;
pub mod csv;
mod cyclon;
mod delivery;
mod gossip;
mod grid;
mod group;
mod interval;
mod lockstep;
mod membership;
mod mongering;
mod outcome;
mod overlay;
pub mod pictures;
mod record;
mod regular;
mod results;
mod sampling;
mod search;
mod seeds;
mod sequential;
mod shape;
mod shard;
mod streams;
mod summary;
mod sweep;
mod tally;
mod tours;
mod views;
mod walks;

use rumormill_core::Bias;

pub use averaging::{Averaging, Order};
pub use broadcast::{Broadcast, Targets};
pub use calibration::Calibration;
pub use catalogue::{BuiltinExperiment, Refused, catalogue, find, notes};
pub use counting::Counting;
pub use cyclon::{Cyclon, Start, Turns};
pub use delivery::Delivery;
pub use gossip::{Clocks, Gossip};
pub use grid::{Grid, NotValues, Parameter, Point, Values};
pub use group::{Group, Unsynchronised, Watch};
pub use interval::{LEVEL, wilson};
pub use lockstep::{Lockstep, Members};
pub use membership::{Membership, Probes};
pub use mongering::Mongering;
pub use outcome::{Kind, Measure, Outcome};
pub use overlay::{OverlayChurn, OverlayJoin, OverlayPartition};
pub use record::{Record, RecordError};
pub use results::{Header, MergeError, PointResults, Results};
pub use sampling::{Sampler, Sampling};
pub use search::{PlannedFlood, SearchSetting, Searches, Topology, Unplanned, Unsearchable};
pub use seeds::Seeds;
pub use sequential::Sequential;
pub use shard::{NotAShard, Shard};
pub use streams::Streams;
pub use summary::{CheckedSummary, Summary};
pub(crate) use sweep::in_parallel;
pub use sweep::{Progress, Sweep};
pub use tally::{NotATally, Tally};
pub use tours::Tours;
pub use views::Views;
pub use walks::Walks;

// The former names of renamed types, kept for compatibility.
#[doc(hidden)]
pub use self::{
    BuiltinExperiment as Named, PointResults as At, SearchSetting as Surroundings,
    Topology as Known,
};

/// The length of one protocol period in the experiments on overlays, in units of simulated time. A
/// tick, the unit of the protocols' timers, has 1,000 such units.
pub const OVERLAY_PERIOD: u64 = overlay::SPAN as u64;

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
