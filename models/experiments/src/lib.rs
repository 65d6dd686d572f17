//! Simulations of the built-in protocols.
//!
//! This crate holds the [`BuiltinExperiment`]s that `rumormill simulate` runs, their [`pictures`], and their
//! [`validation`] against published and exact results. It depends on the engine, the protocols and the suites, and on
//! the node for its default settings. Only the command uses it.
#![forbid(unsafe_code)]

mod catalogue;
pub mod pictures;
mod protocols;
pub mod validation;

use rumormill_contract::Bias;

pub use catalogue::{BuiltinExperiment, Refused, catalogue, find, notes};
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

/// The length of one protocol period in the experiments on overlays, in units of simulated time. A
/// tick, the unit of the protocols' timers, has 1,000 such units.
pub const OVERLAY_PERIOD: u64 = protocols::overlay::SPAN as u64;

/// A probability as a floating-point number.
fn number(probability: Bias) -> f64 {
    f64::from(probability.numerator()) / f64::from(probability.denominator())
}
