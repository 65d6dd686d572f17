//! A histogram of delays.

use core::time::Duration;

use serde::Serialize;

/// The upper bounds of the buckets, in microseconds.
const BOUNDS: [u64; 16] = [
    500, 1000, 2500, 5000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000,
    5_000_000, 10_000_000, 30_000_000, 60_000_000,
];

/// Counts delays in buckets from 0.5 ms to a minute.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Histogram {
    /// The last entry counts the delays above all bounds.
    counts: [u64; BOUNDS.len() + 1],
    sum: Duration,
}

impl Histogram {
    /// The upper bound of each bucket, with the number of delays up to that bound. As in Prometheus, each
    /// count includes the earlier buckets.
    pub fn buckets(&self) -> impl Iterator<Item = (Duration, u64)> {
        BOUNDS.into_iter().zip(self.counts).scan(0, |total, (bound, count)| {
            *total += count;
            Some((Duration::from_micros(bound), *total))
        })
    }

    /// The number of all delays.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.counts.iter().sum()
    }

    /// The sum of all delays.
    #[must_use]
    pub fn sum(&self) -> Duration {
        self.sum
    }

    /// Counts one delay.
    pub fn record(&mut self, delay: Duration) {
        let nanos = delay.as_nanos();
        self.counts[BOUNDS.partition_point(|bound| u128::from(*bound) * 1000 < nanos)] += 1;
        self.sum = self.sum.saturating_add(delay);
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    #[test]
    fn a_bucket_includes_its_bound_and_the_earlier_buckets() {
        let mut histogram = Histogram::default();
        let delays = [0, 500_000, 500_001, 61_000_000_000].map(Duration::from_nanos);
        delays.into_iter().for_each(|it| histogram.record(it));
        let counts = Vec::from_iter(histogram.buckets().map(|(_, count)| count));
        assert_eq!((counts[0], counts[1], counts[15], histogram.count()), (2, 3, 3, 4));
        assert_eq!(histogram.sum(), delays.iter().sum());
    }
}
