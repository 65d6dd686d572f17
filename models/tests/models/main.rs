//! The models as a whole: exploration, exact answers, simulation, and each against the others.

mod chains;
mod check;
mod common;
mod durable;
mod exact;
mod failures;
mod fairness;
mod forgeries;
#[cfg(feature = "stress")]
mod hosted;
mod linearizability;
mod lives;
mod lockstep;
mod mongering;
mod orders;
mod partitions;
mod prompt;
mod random;
mod reports;
mod roll_call;
mod sampling;
mod simulate;
mod stacked;
mod starvation;
mod stateright;
mod symmetry;
mod timed;
mod worlds;
