//! Counts the nodes at which simulated random walks end, to measure how far they are from uniform
//! samples.

use std::collections::BTreeMap;

use rumormill_engine::simulate::{Moment, Observer};
use rumormill_protocols::protocols::random_walk;
use rumormill_protocols::stacks::overlay::{Notice, Overlay};

/// Counts the ends of walks.
#[derive(Default)]
pub(super) struct EndCounter {
    /// The number of ends at each node in this period.
    ends: BTreeMap<u32, u64>,
    /// The number of ordered pairs of walks that ended in the same period.
    pairs: u64,
    /// How many of the `pairs` ended at the same node.
    coincide: u64,
    ended: u64,
    failed: u64,
    /// The number of walks that ended at their origin.
    home: u64,
    /// The number of walks that ended at a current neighbour of their origin.
    neighbor: u64,
}

impl EndCounter {
    /// Ends a period, and adds the pairs among its walks to the totals.
    pub(super) fn close_period(&mut self) {
        let pairs = |count: u64| count * count.saturating_sub(1);
        let ends = std::mem::take(&mut self.ends);
        self.pairs += pairs(ends.values().sum());
        self.coincide += ends.into_values().map(pairs).sum::<u64>();
    }

    /// How much more often two walks of one period end at the same node than two uniform samples
    /// would. For example, 0 means equally often, and 1 means twice as often. The estimate is
    /// unbiased.
    pub(super) fn excess(&self, nodes: u32) -> f64 {
        self.coincide as f64 * f64::from(nodes) / self.pairs as f64 - 1.0
    }

    /// The share of the walks that ended at their origin.
    pub(super) fn home(&self) -> f64 {
        self.home as f64 / self.ended as f64
    }

    /// The share of the walks that ended at a current neighbour of their origin.
    pub(super) fn neighbor(&self) -> f64 {
        self.neighbor as f64 / self.ended as f64
    }

    /// The share of the walks that failed.
    pub(super) fn failed(&self) -> f64 {
        self.failed as f64 / (self.ended + self.failed) as f64
    }
}

impl Observer<Overlay<u32>> for EndCounter {
    fn on_notice(&mut self, at: &Moment<'_, Overlay<u32>>, node: u32, notice: &Notice<u32>) {
        match notice {
            Notice::Walk(random_walk::Notice::Ended { at: end, .. }) => {
                let origin = at.group.node(node);
                let is_neighbor = origin.is_some_and(|it| it.neighborhood.contains(end));
                *self.ends.entry(*end).or_default() += 1;
                self.ended += 1;
                self.home += u64::from(*end == node);
                self.neighbor += u64::from(is_neighbor);
            }
            Notice::Walk(random_walk::Notice::Failed { .. }) => self.failed += 1,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Only pairs of distinct walks from the same period count. With three walks ending at one node
    /// and one at another, half of the pairs coincide, as expected for uniform samples of two
    /// nodes.
    #[test]
    fn equal_ends_are_counted_within_a_period() {
        let mut counter = EndCounter::default();
        for ends in [[(0, 3), (1, 1)], [(0, 1), (1, 3)]] {
            counter.ends = ends.into();
            counter.close_period();
        }
        assert_eq!((counter.pairs, counter.coincide), (24, 12));
        assert_eq!(counter.excess(2), 0.0);
        assert_eq!(counter.excess(4), 1.0);
    }
}
