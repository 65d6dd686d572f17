//! Analytical models of gossip: spread, search cost, sample sizes and cluster size.
//!
//! - [`logistic`]: the growth of a rumor in large clusters with unsynchronised periods.
//! - [`lockstep`] and [`infect_and_die`]: the exact distribution of informed nodes, for clusters of
//!   up to [`MAX_SIZE`]. Results are exact up to rounding in `f64`, and fully exact with fractions
//!   that implement [`Number`].
//! - [`horizon`]: how many nodes a search reaches. [`recall`] plans a search.
//! - [`reach`]: sample sizes for delivery confirmation. [`delivery`] plans a confirmed broadcast,
//!   and predicts its cost.
//! - [`size`]: confidence intervals for the cluster size, from averaging or sampling.

pub mod delivery;
mod group;
pub mod horizon;
pub mod infect_and_die;
pub mod lockstep;
pub mod logistic;
pub mod reach;
mod reached;
pub mod recall;
mod sender;
pub mod size;

use core::ops::{Add, Div, Mul, Sub};

pub use group::{Group, MAX_SIZE, MAX_TARGETS, Refused, Targets};
pub use reached::Reached;

/// A number type for probabilities: `f64`, or exact fractions.
pub trait Number:
    Copy
    + PartialOrd
    + From<u32>
    + Add<Output = Self>
    + Sub<Output = Self>
    + Mul<Output = Self>
    + Div<Output = Self>
{
}

impl Number for f64 {}

fn sum<T: Number>(numbers: impl IntoIterator<Item = T>) -> T {
    numbers.into_iter().fold(T::from(0), T::add)
}
