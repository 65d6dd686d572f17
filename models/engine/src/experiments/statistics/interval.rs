//! Confidence intervals for means and probabilities.

use crate::experiments::Tally;

/// The confidence level of all intervals in a [`Summary`](crate::experiments::Summary): if an experiment is
/// repeated, 95 % of its intervals contain the true value.
pub const LEVEL: f64 = 0.95;

/// The two-sided normal quantile for [`LEVEL`].
const QUANTILE: f64 = 1.959_963_984_540_054;

/// The Wilson score interval (1927) for a probability, from `hits` successes in `runs` runs. Its
/// coverage is close to [`LEVEL`] on average, even for probabilities near 0 and 1.
#[must_use]
pub fn wilson(hits: f64, runs: u64) -> (f64, f64) {
    let (runs, square) = (runs as f64, QUANTILE * QUANTILE);
    let middle = (hits + square / 2.0) / (runs + square);
    let spread = hits * (runs - hits) / runs + square / 4.0;
    let reach = QUANTILE * libm::sqrt(spread) / (runs + square);
    ((middle - reach).max(0.0), (middle + reach).min(1.0))
}

/// The normal interval `mean ± 1.96 deviation / sqrt(count)`.
pub(crate) fn normal(mean: f64, deviation: f64, count: u64) -> (f64, f64) {
    let reach = QUANTILE * deviation / libm::sqrt(count as f64);
    (mean - reach, mean + reach)
}

/// Whether the sample is large enough for the interval of [`normal`]. By W. Cochran's rule
/// ("Sampling techniques", 1977), its size must exceed `25 * skewness²`. About 94 % of the
/// intervals then contain the true mean.
///
/// A sample whose values are all equal fails the test. It says nothing about the skewness, since
/// other values may merely be rare.
pub(crate) fn is_nearly_normal(values: &Tally) -> bool {
    let count = values.total() as f64;
    let Some(mean) = values.mean() else { return false };
    let moment = |power: i32| {
        let terms = values.iter().map(|(value, times)| (value - mean).powi(power) * times as f64);
        terms.sum::<f64>() / count
    };
    let (variance, third) = (moment(2), moment(3));
    let rounding = (mean * 1e-12).powi(2);
    variance > rounding && count * variance * variance * variance > 25.0 * third * third
}

/// A confidence interval for the mean of values between 0 and 1.
///
/// The level [`LEVEL`] holds for any distribution and any number of independent values. It holds
/// even if the sample has missed a rare outlier. In return, the interval is about 1.7 times as wide
/// as the normal interval. The factor is larger if the values hardly differ.
///
/// The method is betting (I. Waudby-Smith, A. Ramdas, "Estimating means of bounded random
/// variables by betting", 2024): see [`wealth`].
pub(crate) fn of_shares(values: &Tally) -> Option<(f64, f64)> {
    let complement: Vec<_> = values.iter().map(|(value, times)| (1.0 - value, times)).collect();
    let values: Vec<_> = values.iter().collect();
    Some((lower_end(&values)?, 1.0 - lower_end(&complement)?))
}

/// The one-sided lower confidence bound for the true mean.
fn lower_end(values: &[(f64, u64)]) -> Option<f64> {
    let improbable = 2.0 / (1.0 - LEVEL);
    let count: u64 = values.iter().map(|&(_, times)| times).sum();
    let sum: f64 = values.iter().map(|&(value, times)| value * times as f64).sum();
    let mean = (count > 0).then(|| sum / count as f64)?;
    // A candidate mean is rejected if a bet against it reaches the wealth `improbable` (see
    // `wealth`). Bisect for the largest rejected candidate.
    let (mut low, mut high) = (0.0, mean);
    while high - low > 1e-3 * (mean - low) {
        let middle = f64::midpoint(low, high);
        if wealth(values, count, middle) >= improbable { low = middle } else { high = middle }
    }
    Some(low)
}

/// The final wealth of a gambler who bets that the true mean is above `mean`.
///
/// The gambler begins with a wealth of 1, and bets once on each value. Each bet stakes a fixed
/// share of the current wealth, and pays back `stake * value / mean`.
///
/// If `mean` is the true mean, the bets are fair. By Markov's inequality, the wealth then exceeds
/// `x` with a probability of at most `1 / x`. So a large wealth is evidence against `mean`.
///
/// The best share depends on the distribution. So the gambler splits the initial wealth among
/// strategies with the shares 1, 1/2, 1/4, …
fn wealth(values: &[(f64, u64)], count: u64, mean: f64) -> f64 {
    let with_share = |power: i32| {
        let share = libm::exp2(-f64::from(power));
        let growth = |&(value, times): &(f64, u64)| {
            times as f64 * libm::log(1.0 - share + share * value / mean)
        };
        let part = 1.0 / f64::from((power + 1) * (power + 2));
        part * libm::exp(values.iter().map(growth).sum())
    };
    (0..=count.ilog2() as i32).map(with_share).sum()
}

#[cfg(test)]
mod tests {
    use rumormill_contract::rand::rngs::Xoshiro256PlusPlus;
    use rumormill_contract::rand::{RngExt, SeedableRng};

    use super::*;

    #[test]
    fn a_normal_variable_is_within_the_quantile_as_often_as_it_should() {
        let beyond = libm::erfc(QUANTILE * std::f64::consts::FRAC_1_SQRT_2);
        assert!((beyond - (1.0 - LEVEL)).abs() < 1e-12, "{beyond}");
    }

    /// Takes each end of the interval as the true probability. The observed share must then be
    /// exactly `QUANTILE` standard deviations away from that end.
    #[test]
    fn wilsons_ends_solve_wilsons_equation() {
        for (hits, runs) in [(0.0, 10), (1.0, 10), (37.0, 100), (100.0, 100), (5.0, 100_000)] {
            let (low, high) = wilson(hits, runs);
            let share = hits / runs as f64;
            for end in [low, high] {
                let deviation = (end * (1.0 - end) / runs as f64).sqrt();
                let off = (share - end).abs() - QUANTILE * deviation;
                assert!(off.abs() < 1e-12 || end == 0.0 || end == 1.0, "{hits} of {runs}: {end}");
            }
            assert!(low <= share && share <= high);
        }
        assert_eq!(wilson(0.0, 10).0, 0.0);
    }

    /// A distribution, as a function of a uniform draw between 0 and 1.
    type Value = fn(f64) -> f64;

    /// Four distributions of values between 0 and 1, each paired with its mean:
    ///
    /// 1. The value is almost always zero.
    /// 2. The value is constant, except for a rare, distant outlier.
    /// 3. Two values are equally likely.
    /// 4. The value is nearly constant.
    const SHARES: [(Value, f64); 4] = [
        (|drawn| if drawn < 0.001 { 1.0 / 300.0 } else { 0.0 }, 0.001 / 300.0),
        (|drawn| if drawn < 0.002 { 0.0 } else { 0.98 }, 0.998 * 0.98),
        (|drawn| if drawn < 0.5 { 0.1 } else { 0.9 }, 0.5),
        (|drawn| 0.5 + (drawn - 0.5) / 100.0, 0.5),
    ];

    /// How many of 1,000 intervals contain the true mean, each from 300 values.
    fn hits(value: Value, mean: f64, interval: fn(&Tally) -> (f64, f64)) -> u32 {
        let mut random = Xoshiro256PlusPlus::seed_from_u64(1);
        let mut contains = || {
            let drawn = (0..300).map(|_| f64::from(random.random_range(0..1_000_000)) / 1e6);
            let (low, high) = interval(&drawn.map(value).collect());
            u32::from((low..=high).contains(&mean))
        };
        (0..1000).map(|_| contains()).sum()
    }

    /// If the intervals really have 95 % coverage, about 950 of 1,000 contain the mean. The test
    /// demands 920. Correct code misses that with a probability below 2e-5 per distribution, and
    /// the seed is fixed. Normal intervals fail this test for the first two distributions.
    #[test]
    fn intervals_of_shares_contain_the_mean_even_if_values_are_rare() {
        let normal = |values: &Tally| {
            let (mean, deviation) = (values.mean(), values.deviation());
            super::normal(mean.expect("values"), deviation.expect("values"), values.total())
        };
        let of_shares = |values: &Tally| of_shares(values).expect("values");
        let held = SHARES.map(|(value, mean)| hits(value, mean, of_shares));
        assert!(held.iter().all(|&held| held >= 920), "{held:?}");
        let held = SHARES.map(|(value, mean)| hits(value, mean, normal));
        assert!(held[..2].iter().all(|&held| held < 600), "{held:?}");
    }

    #[test]
    fn an_interval_of_shares_has_its_price() {
        let width = |values: &[f64], each: u64| {
            let mut tally = Tally::default();
            values.iter().for_each(|&value| tally.add(value, each));
            let (low, high) = of_shares(&tally).expect("values");
            let mean = tally.mean().expect("values");
            assert!((0.0..=mean).contains(&low) && (mean..=1.0).contains(&high));
            (high - low, tally)
        };
        // After 1,000 zeros, the interval must still allow that the value 1 occurs once in 230
        // runs.
        assert!((0.0043..0.0044).contains(&width(&[0.0], 1000).0));
        let (wide, tally) = width(&[0.1, 0.9], 500);
        let deviation = tally.deviation().expect("values");
        let (low, high) = normal(0.5, deviation, 1000);
        assert!((1.5..2.0).contains(&(wide / (high - low))));
        assert_eq!(of_shares(&Tally::default()), None);
    }

    /// If a rare event occurs `hits` times in `n` runs, the skewness is about `sqrt(n / hits)`.
    /// Cochran's rule `n > 25 * skewness²` then becomes `hits > 25`.
    #[test]
    fn it_takes_25_hits_of_a_rare_event_until_its_mean_is_nearly_normal() {
        let rare = |hits| {
            let mut tally = Tally::default();
            tally.add(7.0, hits);
            tally.add(0.0, 100_000 - hits);
            is_nearly_normal(&tally)
        };
        assert_eq!([0, 1, 24, 26, 50_000].map(rare), [false, false, false, true, true]);
        assert!(!is_nearly_normal(&Tally::default()));
    }
}
