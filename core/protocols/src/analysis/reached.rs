//! The result type of the exact gossip analyses: a probability distribution over the number of
//! nodes that a rumor has reached.

use alloc::vec;
use alloc::vec::Vec;

use super::group::count;
use super::{Number, sum};

/// The distribution of the number of nodes that know the rumor. Crashed nodes are not counted.
#[derive(Clone, PartialEq, Debug)]
pub struct Reached<T>(Vec<T>);

impl<T: Number> Reached<T> {
    /// The distribution in which exactly `informed` of the `alive` nodes are informed.
    pub(super) fn certainly(informed: usize, alive: usize) -> Self {
        let mut probabilities = vec![T::from(0); alive + 1];
        probabilities[informed] = T::from(1);
        Self(probabilities)
    }

    pub(super) fn from_probabilities(probabilities: Vec<T>) -> Self {
        Self(probabilities)
    }

    /// The probabilities of 0, 1, 2, … informed nodes, up to all that are alive.
    #[must_use]
    pub fn probabilities(&self) -> &[T] {
        &self.0
    }

    /// The probability that exactly this number is informed.
    #[must_use]
    pub fn exactly(&self, informed: usize) -> T {
        self.0.get(informed).copied().unwrap_or(T::from(0))
    }

    /// The probability that at least this number is informed.
    #[must_use]
    pub fn at_least(&self, informed: usize) -> T {
        sum(self.0.iter().copied().skip(informed))
    }

    /// The probability that fewer than `informed` nodes are informed.
    #[must_use]
    pub fn fewer_than(&self, informed: usize) -> T {
        sum(self.0.iter().copied().take(informed))
    }

    /// The probability that all nodes that are alive are informed.
    #[must_use]
    pub fn all(&self) -> T {
        self.exactly(self.0.len() - 1)
    }

    /// The expected number of informed nodes.
    #[must_use]
    pub fn mean(&self) -> T {
        let numbered = self.0.iter().enumerate();
        sum(numbered.map(|(informed, &probability)| count::<T>(informed) * probability))
    }

    /// The expected share of informed nodes among those that are alive, from 0 to 1.
    #[must_use]
    pub fn coverage(&self) -> T {
        self.mean() / count(self.0.len() - 1)
    }
}
