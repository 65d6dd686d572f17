//! Gauge values, and their aggregates.
//!
//! A *gauge* is a named number that a node sets locally, such as its load. To aggregate a gauge
//! over the cluster, nodes merge the reports that are defined here.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

const BILLION: i128 = 1_000_000_000;

/// A fixed-point number with nine decimal places, stored in billionths.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Value(i128);

impl Value {
    /// The range of valid values. It is wide enough for any 64-bit counter.
    pub const RANGE: RangeInclusive<f64> = -1e20..=1e20;

    /// The nearest value. `None` unless the number is in the [range](Self::RANGE).
    #[must_use]
    pub fn new(number: f64) -> Option<Self> {
        let whole = libm::trunc(number);
        let fraction = libm::round((number - whole) * BILLION as f64);
        Self::RANGE.contains(&number).then(|| Self(whole as i128 * BILLION + fraction as i128))
    }

    /// The nearest floating-point number. A whole number is converted without an intermediate rounding.
    #[must_use]
    pub fn to_f64(self) -> f64 {
        match self.0 % BILLION {
            0 => (self.0 / BILLION) as f64,
            _ => self.0 as f64 / BILLION as f64,
        }
    }
}

/// Identifies a set of members whose values are aggregated together. The node that requests the
/// aggregate assigns these numbers.
pub type Group = u32;

/// The aggregate of one or more values.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Summary<P> {
    /// The number of values.
    pub count: u32,
    /// The sum of the values.
    pub sum: Value,
    /// The smallest value, and a member that has it.
    pub min: (Value, P),
    /// The largest value, and a member that has it.
    pub max: (Value, P),
}

impl<P: Copy> Summary<P> {
    pub(super) fn of(member: P, value: Value) -> Self {
        Self { count: 1, sum: value, min: (value, member), max: (value, member) }
    }

    /// Combines two summaries. If their minima or maxima tie, the member of `self` is kept.
    #[must_use]
    pub fn merged(self, other: Self) -> Self {
        Self {
            count: self.count.saturating_add(other.count),
            sum: Value(self.sum.0.saturating_add(other.sum.0)),
            min: if other.min.0 < self.min.0 { other.min } else { self.min },
            max: if other.max.0 > self.max.0 { other.max } else { self.max },
        }
    }
}

/// The aggregates of a gauge over a set of members. Members that do not have the gauge appear in
/// neither field.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Report<P> {
    /// The aggregate of each group in which at least one member has the gauge.
    pub groups: BTreeMap<Group, Summary<P>>,
    /// The members whose values are unknown, because they were down or no reply arrived in time.
    pub silent: Vec<P>,
}

impl<P: Copy> Report<P> {
    pub(super) fn add(&mut self, group: Group, summary: Summary<P>) {
        self.groups.entry(group).and_modify(|it| *it = it.merged(summary)).or_insert(summary);
    }

    pub(super) fn merge(&mut self, other: Self) {
        other.groups.into_iter().for_each(|(group, summary)| self.add(group, summary));
        self.silent.extend(other.silent);
    }
}

impl<P> Default for Report<P> {
    fn default() -> Self {
        Self { groups: BTreeMap::new(), silent: Vec::new() }
    }
}
