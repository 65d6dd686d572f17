//! Summarises the values of one measure over many runs of an experiment, for tables and plots.

use serde::{Deserialize, Serialize};

use super::interval::{is_nearly_normal, normal, of_shares, wilson};
use crate::experiments::{Kind, Measure, Tally};

/// The minimum number of runs for a confidence interval, by the usual rule of thumb.
const ENOUGH: u64 = 30;

/// Summary statistics of a measure over many runs: mean, confidence interval and quantiles.
///
/// The statistics depend on the measure's `Kind`. In each run, an *event* happens or not, a
/// *figure* is one number, and a *curve* has one number per step.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub struct Summary {
    /// The number of values.
    pub count: u64,
    /// The mean of the values; for an event, the share of the runs in which it happened.
    pub mean: f64,
    /// The sample standard deviation, with n - 1 as the divisor. It is 0 for a single value, for
    /// which [`spread`](Self::spread) returns `None`.
    pub deviation: f64,
    /// The 95 % confidence interval for the true mean ([`LEVEL`](crate::experiments::LEVEL)). A figure needs at
    /// least 30 values to have an interval.
    pub interval: Option<(f64, f64)>,
    /// The minimum.
    pub least: f64,
    /// The 5th percentile.
    pub low: f64,
    /// The median.
    pub median: f64,
    /// The 95th percentile.
    pub high: f64,
    /// The maximum.
    pub greatest: f64,
}

impl Summary {
    /// The summary of a measure; `None` if no run has a value.
    ///
    /// An event gets [Wilson's interval](wilson). A figure gets the normal interval, `mean ± 1.96
    /// deviation / sqrt(count)`. [`CheckedSummary`] also considers the unit of the measure, and
    /// does better for rare and skewed figures.
    #[must_use]
    pub fn of(values: &Tally, kind: &Kind) -> Option<Self> {
        let (least, greatest) = values.ends()?;
        let (count, mean) = (values.total(), values.mean()?);
        let deviation = values.deviation().unwrap_or(0.0);
        let interval = match kind {
            Kind::Event => Some(wilson(mean * count as f64, count)),
            _ => (count >= ENOUGH).then(|| normal(mean, deviation, count)),
        };
        let (low, median) = (values.quantile(0.05)?, values.quantile(0.5)?);
        let high = values.quantile(0.95)?;
        Some(Self { count, mean, deviation, interval, least, low, median, high, greatest })
    }

    /// The standard deviation; `None` for a single value.
    #[must_use]
    pub fn spread(&self) -> Option<f64> {
        (self.count > 1).then_some(self.deviation)
    }
}

/// A summary with a check of its confidence interval. The kind of interval is chosen to suit the
/// measure, and a flag tells if the interval is unreliable.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub struct CheckedSummary {
    /// The summary. A figure with the unit `share` lies between 0 and 1, so it gets an interval
    /// that is valid however its values are distributed. Curves always get the normal interval,
    /// which is much faster to compute.
    #[serde(flatten)]
    pub summary: Summary,
    /// Whether the interval's real confidence level may be below 95 %. That is the case if the
    /// values are all equal, or too skewed for the number of runs.
    pub unreliable: bool,
}

impl CheckedSummary {
    /// The summary of a measure; `None` if no run has a value.
    #[must_use]
    pub fn of(values: &Tally, measure: &Measure) -> Option<Self> {
        let summary = Summary::of(values, &measure.kind)?;
        if measure.kind == Kind::Event || summary.interval.is_none() {
            return Some(Self { summary, unreliable: false });
        }
        let is_share = measure.kind == Kind::Figure && measure.unit == "share";
        if is_share && summary.least >= 0.0 && summary.greatest <= 1.0 {
            let summary = Summary { interval: of_shares(values), ..summary };
            return Some(Self { summary, unreliable: false });
        }
        Some(Self { summary, unreliable: !is_nearly_normal(values) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::experiments::LEVEL;

    #[test]
    fn few_values_have_no_interval() {
        let values = |count: u32| (0..count).map(f64::from).collect::<Tally>();
        let interval = |count| Summary::of(&values(count), &Kind::Figure).expect("some").interval;
        assert_eq!((interval(1), interval(29)), (None, None));
        let (low, high) = interval(30).expect("enough");
        assert!((low + high - 29.0).abs() < 1e-12);
        let reach = 1.96 * (77.5_f64 / 30.0).sqrt();
        assert!((high - low - 2.0 * reach).abs() < 1e-3);
        assert_eq!(Summary::of(&values(0), &Kind::Figure), None);
    }

    /// The share of the intervals that contain the true mean must match the confidence level within
    /// four standard errors. A false alarm has a probability below 1e-4, and the seed is fixed.
    #[test]
    fn intervals_contain_the_truth_as_often_as_they_say() {
        use rumormill_contract::rand::rngs::Xoshiro256PlusPlus;
        use rumormill_contract::rand::{RngExt, SeedableRng};
        const TRIALS: u32 = 4000;
        let mut random = Xoshiro256PlusPlus::seed_from_u64(1);
        let mut hits = 0;
        for _ in 0..TRIALS {
            let values: Tally = (0..100).map(|_| f64::from(random.random_range(0..1000))).collect();
            let summary = Summary::of(&values, &Kind::Figure).expect("values");
            let (low, high) = summary.interval.expect("enough");
            hits += u32::from((low..=high).contains(&499.5));
        }
        let share = f64::from(hits) / f64::from(TRIALS);
        let error = (LEVEL * (1.0 - LEVEL) / f64::from(TRIALS)).sqrt();
        assert!((share - LEVEL).abs() < 4.0 * error, "{share}");
    }

    /// Summarises one sample as rounds, as shares and as an event.
    #[test]
    fn the_interval_suits_the_measure() {
        let rare: Tally = (0..1000).map(|run| f64::from(u8::from(run == 7))).collect();
        let checked = |measure: &Measure| CheckedSummary::of(&rare, measure).expect("values");
        let rounds = checked(&Measure::figure("", "rounds", ""));
        let share = checked(&Measure::figure("", "share", ""));
        let event = checked(&Measure::event("", ""));
        assert!(rounds.unreliable && !share.unreliable && !event.unreliable);
        let (low, high) = share.summary.interval.expect("enough runs");
        assert!((0.0..0.001).contains(&low) && (0.001..0.02).contains(&high), "{low} {high}");
        assert_eq!(event.summary.interval, Some(wilson(1.0, 1000)));

        let none: Tally = (0..1000).map(|_| 0.0).collect();
        let share = CheckedSummary::of(&none, &Measure::figure("", "share", ""));
        let (low, high) = share.and_then(|share| share.summary.interval).expect("enough runs");
        assert!(low == 0.0 && high > 0.003, "a share that is never seen may still be there");
        let few = (0..5).map(f64::from).collect();
        let few = CheckedSummary::of(&few, &Measure::figure("", "rounds", "")).expect("values");
        assert!(few.summary.interval.is_none() && !few.unreliable);
    }
}
