//! An experiment on how an overlay recovers from a network partition.
//!
//! Each node knows only a few peers, its *view*. The overlay has a *link* from each node to each
//! peer in its view. A node's *seeds* are the peers through which it joins.

use rumormill_engine::experiments::statistics::outcome::share;
use rumormill_engine::experiments::{Experiment, Measure, Outcome};
use rumormill_engine::simulate::{Graph, Network, Partition, Sides};

use super::stats::{OverlayStats, curve, until};
use super::{Conditions, MIXING, OverlayGroup, SPAN};

/// The network is partitioned for some periods. The experiment measures whether the overlay merges
/// again after the partition heals.
#[derive(Clone, Copy, Debug)]
pub struct OverlayPartition {
    /// The number of nodes.
    pub nodes: u32,
    /// The number of nodes on the first side, from 1 to `nodes - 1`.
    pub side: u32,
    /// The capacity of a view, at least 1.
    pub view: u32,
    /// The latency and loss of the network. On its time scale, one protocol period lasts
    /// [`OVERLAY_PERIOD`](crate::OVERLAY_PERIOD).
    pub network: Network,
    /// The number of periods in which the sides are separated, at least 1.
    pub split: u32,
    /// The number of periods that the run continues after the partition.
    pub periods: u32,
}

/// The overlay counts as mixed again once the links between the two sides reach this fraction of
/// their expected share in a random graph.
const NEARLY: f64 = 0.9;

impl OverlayPartition {
    fn partition(&self) -> Partition {
        let at = |periods: u32| u64::from(periods) * u64::from(SPAN);
        let sides = Sides::Lists(vec![(0..self.side).collect()]);
        Partition { from: at(MIXING), until: at(MIXING + self.split), sides }
    }

    /// The share of the links that lead to the other side; `None` without links.
    fn crossing(&self, graph: &Graph) -> Option<f64> {
        let is_across = |from: u32, to: u32| (from < self.side) != (to < self.side);
        let across = |from: u32| graph.targets(from).iter().filter(move |&&to| is_across(from, to));
        let crossing: usize = (0..graph.size()).map(|from| across(from).count()).sum();
        share(crossing as u64, graph.arrows())
    }

    /// The expected share of crossing links in a random graph.
    fn expected(&self) -> f64 {
        let (one, all) = (f64::from(self.side), f64::from(self.nodes));
        2.0 * one * (all - one) / (all * (all - 1.0))
    }
}

impl Experiment for OverlayPartition {
    fn measures(&self) -> Vec<Measure> {
        vec![
            Measure::figure("left", "share", "links that cross when the partition ends"),
            Measure::figure("again", "share", "links that cross in the end"),
            Measure::event("one", "all nodes are connected in the end"),
            Measure::figure(
                "rejoined",
                "periods",
                "from the end of the partition until all nodes are connected",
            ),
            Measure::figure(
                "mixed",
                "periods",
                "from the end of the partition until 90 % as many links cross as in a random graph",
            ),
            Measure::curve("crossing", "periods", "share", "links that cross"),
            Measure::curve("outside", "periods", "share", "nodes outside the largest component"),
            Measure::curve("missing", "periods", "share", "empty slots in views"),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let partitions = vec![self.partition()];
        let conditions = Conditions { view: self.view, network: self.network, partitions };
        let mut group = OverlayGroup::random(self.nodes, conditions, seed, ());
        group.periods(MIXING);
        let mut history = vec![group.stats()];
        let mut crossing = vec![self.crossing(&group.graph())];
        for _ in 0..self.split + self.periods {
            group.periods(1);
            history.push(group.stats());
            crossing.push(self.crossing(&group.graph()));
        }
        let healed = self.split as usize;
        let is_mixed =
            |share: &Option<f64>| share.is_some_and(|share| share >= NEARLY * self.expected());
        let mixed = crossing[healed..].iter().position(is_mixed);
        Outcome::default()
            .figure("left", crossing[healed])
            .figure("again", crossing.last().copied().flatten())
            .event("one", history.last().is_some_and(OverlayStats::is_connected))
            .figure("rejoined", until(&history[healed..], OverlayStats::is_connected))
            .figure("mixed", mixed.map(|periods| periods as f64))
            .curve("crossing", crossing.iter().map(|share| share.unwrap_or(f64::NAN)).collect())
            .curve("outside", curve(&history, |stats| stats.outside))
            .curve("missing", curve(&history, |stats| stats.missing))
    }
}

#[cfg(test)]
mod tests {
    use super::super::LOSSLESS;
    use super::*;

    fn setting(side: u32, split: u32) -> OverlayPartition {
        let (network, periods) = (LOSSLESS, 20);
        OverlayPartition { nodes: 200, side, view: 10, network, split, periods }
    }

    #[test]
    fn after_a_short_partition_the_overlay_is_whole() {
        let outcome = setting(100, 1).run(1);
        let figure = |name| outcome.get(name).expect("a figure");
        assert!(figure("left") > 0.4 && (0.45..0.55).contains(&figure("again")));
        assert_eq!((figure("one"), figure("rejoined")), (1.0, 0.0));
        assert_eq!(outcome.curves["crossing"].len(), 22);
    }

    /// After a long partition, no view contains a node of the other side. The sides still
    /// reconnect, because nodes retry the neighbours that they have removed as failed.
    #[test]
    fn after_a_long_partition_the_halves_reconnect() {
        let outcome = setting(100, 40).run(1);
        assert_eq!((outcome.get("left"), outcome.get("one")), (Some(0.0), Some(1.0)));
        assert!(outcome.get("rejoined").is_some_and(|periods| (0.0..4.0).contains(&periods)));
        assert!(outcome.get("mixed").is_some());
    }

    /// A node that is cut off loses all neighbours, and keeps retrying its seeds.
    #[test]
    fn a_single_node_that_was_cut_off_reconnects() {
        let outcome = setting(1, 40).run(1);
        assert_eq!((outcome.get("left"), outcome.get("one")), (Some(0.0), Some(1.0)));
        assert!(outcome.get("rejoined").is_some_and(|periods| periods > 0.0));
    }

    /// Four nodes are cut off. A node that has lost all neighbours contacts its seeds at once. A
    /// node that still has neighbours contacts its seeds only after a search for new neighbours has
    /// failed.
    #[test]
    fn a_few_nodes_that_were_cut_off_reconnect() {
        for seed in 0..10 {
            let outcome = setting(4, 40).run(seed);
            let last = |name| outcome.curves[name].last().copied().expect("many periods");
            assert_eq!((outcome.get("one"), last("outside")), (Some(1.0), 0.0), "{seed}");
        }
    }
}
