//! The measurements that one run of an experiment returns (`Outcome`), and their descriptions
//! (`Measure`).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::experiments::Tally;

/// The measurements of one run: single numbers (*figures*), curves and histograms.
///
/// A figure may have no value in a run, such as the time of an event that did not happen. Missing
/// and non-finite values are left out, and never replaced by a number.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Outcome {
    pub(crate) figures: BTreeMap<&'static str, f64>,
    /// The values of each curve, by its name.
    pub curves: BTreeMap<&'static str, Vec<f64>>,
    pub(crate) histograms: BTreeMap<&'static str, Tally>,
}

impl Outcome {
    /// Adds a figure; `None` if it has no value in this run.
    #[must_use]
    pub fn figure(mut self, name: &'static str, value: impl Into<Option<f64>>) -> Self {
        if let Some(value) = value.into().filter(|value| value.is_finite()) {
            self.figures.insert(name, value);
        }
        self
    }

    /// Adds an event, which is stored as a figure: 1 if it happened, and 0 if not. Pass `None` if
    /// the run does not show whether it happened.
    #[must_use]
    pub fn event(self, name: &'static str, happened: impl Into<Option<bool>>) -> Self {
        let happened: Option<bool> = happened.into();
        self.figure(name, happened.map(|happened| f64::from(u8::from(happened))))
    }

    /// Adds a curve, with one value per step from step 0. When runs are combined, a shorter curve
    /// is padded with its last value. A curve is ignored if it is empty or has a non-finite value.
    #[must_use]
    pub fn curve(mut self, name: &'static str, values: Vec<f64>) -> Self {
        if !values.is_empty() && values.iter().all(|value| value.is_finite()) {
            self.curves.insert(name, values);
        }
        self
    }

    /// Adds a histogram: the number of times that each value occurred in this run.
    #[must_use]
    pub fn histogram(mut self, name: &'static str, tally: Tally) -> Self {
        self.histograms.insert(name, tally);
        self
    }

    /// The value of a figure or an event.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<f64> {
        self.figures.get(name).copied()
    }
}

/// Computes `part / whole`; `None` if `whole` is 0.
pub fn share(part: u64, whole: u64) -> Option<f64> {
    (whole > 0).then(|| part as f64 / whole as f64)
}

/// A metric: a quantity that is measured in each run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Measure {
    /// The name under which an [`Outcome`] holds the measure.
    pub name: String,
    /// The kind of the measure.
    pub kind: Kind,
    /// The unit of the values; empty for pure numbers. The unit `share` promises values between 0
    /// and 1.
    pub unit: String,
    /// The meaning of the measure, in a few words.
    pub about: String,
}

/// The kind of a measure.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// A number.
    Figure,
    /// An event that happens or not.
    Event,
    /// A number after each of 0, 1, 2, … steps.
    Curve {
        /// The unit of the steps: rounds, periods.
        along: String,
    },
    /// A histogram: how often each value occurred in a run.
    Histogram,
}

impl Measure {
    /// A figure in this unit.
    #[must_use]
    pub fn figure(name: &str, unit: &str, about: &str) -> Self {
        Self::new(name, Kind::Figure, unit, about)
    }

    /// An event.
    #[must_use]
    pub fn event(name: &str, about: &str) -> Self {
        Self::new(name, Kind::Event, "", about)
    }

    /// A curve whose values have the unit `unit`. `along` names its steps, such as rounds or
    /// periods.
    #[must_use]
    pub fn curve(name: &str, along: &str, unit: &str, about: &str) -> Self {
        Self::new(name, Kind::Curve { along: along.into() }, unit, about)
    }

    /// A histogram of values in this unit.
    #[must_use]
    pub fn histogram(name: &str, unit: &str, about: &str) -> Self {
        Self::new(name, Kind::Histogram, unit, about)
    }

    fn new(name: &str, kind: Kind, unit: &str, about: &str) -> Self {
        Self { name: name.into(), kind, unit: unit.into(), about: about.into() }
    }
}
