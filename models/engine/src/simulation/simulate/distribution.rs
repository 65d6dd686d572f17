//! Histograms of small integers, in which the simulator reports node degrees and message counts.

/// A histogram of small whole numbers, such as the in-degrees of a graph.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Distribution {
    /// The number of times that each number occurs. The last entry is not 0.
    counts: Vec<u64>,
    total: u64,
}

impl FromIterator<u32> for Distribution {
    fn from_iter<I: IntoIterator<Item = u32>>(numbers: I) -> Self {
        let mut distribution = Self::default();
        numbers.into_iter().for_each(|number| distribution.add(number));
        distribution
    }
}

impl Distribution {
    fn add(&mut self, number: u32) {
        let index = number as usize;
        if index >= self.counts.len() {
            self.counts.resize(index + 1, 0);
        }
        self.counts[index] += 1;
        self.total += 1;
    }

    /// Adds the entries of another distribution.
    pub fn merge(&mut self, other: &Self) {
        self.counts.resize(self.counts.len().max(other.counts.len()), 0);
        self.counts.iter_mut().zip(&other.counts).for_each(|(count, more)| *count += more);
        self.total += other.total;
    }

    /// The number of entries.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.total
    }

    /// The number of times that `number` occurs.
    #[must_use]
    pub fn count(&self, number: u32) -> u64 {
        self.counts.get(number as usize).copied().unwrap_or(0)
    }

    /// The different numbers in ascending order, with the number of times that each occurs.
    pub fn counts(&self) -> impl Iterator<Item = (u32, u64)> {
        let numbered = (0..).zip(self.counts.iter().copied());
        numbered.filter(|&(_, count)| count > 0)
    }

    /// The smallest number.
    #[must_use]
    pub fn min(&self) -> Option<u32> {
        self.counts().next().map(|(number, _)| number)
    }

    /// The greatest number.
    #[must_use]
    pub fn max(&self) -> Option<u32> {
        self.counts.len().checked_sub(1).map(|last| last as u32)
    }

    /// The mean; `None` for an empty distribution.
    #[must_use]
    pub fn mean(&self) -> Option<f64> {
        let sum: u128 =
            self.counts().map(|(number, count)| u128::from(number) * u128::from(count)).sum();
        (self.total > 0).then(|| sum as f64 / self.total as f64)
    }

    /// The population standard deviation, whose divisor is the number of entries; `None` for an
    /// empty distribution.
    #[must_use]
    pub fn deviation(&self) -> Option<f64> {
        let mean = self.mean()?;
        let squares = self.counts().map(|(number, count)| {
            let deviation = f64::from(number) - mean;
            deviation * deviation * count as f64
        });
        Some(libm::sqrt(squares.sum::<f64>() / self.total as f64))
    }

    /// The fraction of the entries that lie in `least..=most`; `None` for an empty distribution.
    #[must_use]
    pub fn share(&self, least: u32, most: u32) -> Option<f64> {
        let within = self.counts().filter(|(number, _)| (least..=most).contains(number));
        let count: u64 = within.map(|(_, count)| count).sum();
        (self.total > 0).then(|| count as f64 / self.total as f64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moments_and_shares_agree_with_those_by_hand() {
        let distribution: Distribution = [2, 4, 4, 4, 5, 5, 7, 9].into_iter().collect();
        assert_eq!(distribution.mean(), Some(5.0));
        assert_eq!(distribution.deviation(), Some(2.0));
        assert_eq!((distribution.min(), distribution.max()), (Some(2), Some(9)));
        assert_eq!((distribution.total(), distribution.count(4), distribution.count(3)), (8, 3, 0));
        assert_eq!(distribution.share(4, 5), Some(5.0 / 8.0));
        let counts: Vec<_> = distribution.counts().collect();
        assert_eq!(counts, [(2, 1), (4, 3), (5, 2), (7, 1), (9, 1)]);
    }

    #[test]
    fn an_empty_distribution_has_no_moments() {
        let none = Distribution::default();
        assert_eq!((none.min(), none.max(), none.total()), (None, None, 0));
        assert_eq!((none.mean(), none.deviation(), none.share(0, 9)), (None, None, None));
    }
}
