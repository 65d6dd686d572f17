//! The distributions from which the simulator draws the latency of each message.

use std::f64::consts::TAU;

use super::rng::{Source, below, unit};

/// The distribution of the latency of a message, in thousandths of a tick. It is drawn for each
/// destination, so messages can overtake each other.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Latency {
    /// A constant latency.
    Constant(u64),
    /// A uniform distribution.
    Uniform {
        /// The shortest latency.
        least: u64,
        /// The longest latency, at least `least`.
        most: u64,
    },
    /// A constant and an exponentially distributed part.
    Exponential {
        /// The constant part.
        least: u64,
        /// The mean of the exponential part.
        mean_excess: u64,
    },
    /// A log-normal distribution: most latencies are near the median, and a few are many times as
    /// long.
    LogNormal {
        /// The median.
        median: u64,
        /// The standard deviation of the natural logarithm, in thousandths.
        spread: u32,
    },
}

impl Latency {
    #[inline]
    pub(crate) fn draw(self, source: &mut Source) -> u64 {
        match self {
            Self::Constant(time) => time,
            Self::Uniform { least, most } => {
                least + below(source, (most - least).saturating_add(1))
            }
            Self::Exponential { least, mean_excess } => {
                least.saturating_add(rounded(-libm::log(unit(source)) * mean_excess as f64))
            }
            Self::LogNormal { median, spread } => {
                let exponent = normal(source) * f64::from(spread) / 1000.0;
                rounded(libm::exp(exponent) * median as f64)
            }
        }
    }
}

/// Rounds to the nearest integer, saturating at `u64::MAX`.
fn rounded(time: f64) -> u64 {
    libm::round(time) as u64
}

/// Draws from the normal distribution with mean 0 and variance 1 (G. Box, M. Muller 1958).
fn normal(source: &mut Source) -> f64 {
    let radius = libm::sqrt(-2.0 * libm::log(unit(source)));
    radius * libm::cos(TAU * unit(source))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulate::rng::seeded;

    const DRAWS: usize = 100_000;

    fn drawn(latency: Latency) -> Vec<f64> {
        let mut source = seeded(1);
        (0..DRAWS).map(|_| latency.draw(&mut source) as f64).collect()
    }

    /// Mean and standard deviation.
    fn moments(times: &[f64]) -> (f64, f64) {
        let count = times.len() as f64;
        let mean = times.iter().sum::<f64>() / count;
        let variance = times.iter().map(|time| (time - mean) * (time - mean)).sum::<f64>() / count;
        (mean, variance.sqrt())
    }

    /// Asserts that the mean is within 4.5 standard errors, and the standard deviation within 2 %.
    /// The measured deviation varies most for the exponential distribution. Even there, 2 % is
    /// about 4.5 standard errors.
    fn has_moments(times: &[f64], mean: f64, deviation: f64) {
        let measured = moments(times);
        let error = deviation / (times.len() as f64).sqrt();
        assert!((measured.0 - mean).abs() < 4.5 * error, "{measured:?}, not {mean}");
        assert!((measured.1 / deviation - 1.0).abs() < 0.02, "{measured:?}, not {deviation}");
    }

    #[test]
    fn each_distribution_has_its_moments() {
        assert!(drawn(Latency::Constant(7)).iter().all(|&time| time == 7.0));

        let uniform = drawn(Latency::Uniform { least: 1000, most: 3000 });
        assert!(uniform.iter().all(|time| (1000.0..=3000.0).contains(time)));
        has_moments(&uniform, 2000.0, 2000.0 / 12_f64.sqrt());

        let exponential = drawn(Latency::Exponential { least: 500, mean_excess: 2000 });
        assert!(exponential.iter().all(|&time| time >= 500.0));
        has_moments(&exponential, 2500.0, 2000.0);

        let logarithms: Vec<f64> = drawn(Latency::LogNormal { median: 1_000_000, spread: 500 })
            .into_iter()
            .map(|time| (time / 1e6).ln())
            .collect();
        has_moments(&logarithms, 0.0, 0.5);
    }

    #[test]
    fn the_ends_of_a_uniform_latency_are_reached() {
        let dice = drawn(Latency::Uniform { least: 1, most: 6 });
        for face in 1..=6 {
            assert!(dice.contains(&f64::from(face)));
        }
        let mut source = seeded(1);
        Latency::Uniform { least: 0, most: u64::MAX }.draw(&mut source);
    }
}
