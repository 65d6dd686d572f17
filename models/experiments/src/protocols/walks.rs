//! Peer sampling by random walks: where walks end on an overlay, and how far that is from uniform.
//!
//! The overlay is the graph that links each node to the peers in its partial *view*. Nodes
//! *shuffle* their views periodically, by exchanging some of these peers.

mod ends;
mod frozen;

use ends::EndCounter;
use frozen::Walkers;
use rumormill_engine::experiments::harness::views::subset;
use rumormill_engine::experiments::{Experiment, Measure, Outcome};
use rumormill_engine::simulate::Network;
use rumormill_protocols::protocols::random_walk::{self, Distance, Mode};
use rumormill_protocols::stacks::overlay::{FIRST_TAG, Request};

use super::overlay::{Conditions, OverlayGroup, SPAN};

/// Measures where random walks end, after a warm-up of the overlay.
///
/// The distribution of the endpoints is found in two ways. It is computed exactly on a snapshot of
/// the views. It is also sampled by simulating walks while the views keep changing.
#[derive(Clone, Copy, Debug)]
pub struct Walks {
    /// The number of nodes, at least 2.
    pub nodes: u32,
    /// The capacity of a view, at least 1.
    pub view: u32,
    /// The latency and loss of the network. On its time scale, one protocol period lasts
    /// [`OVERLAY_PERIOD`](crate::OVERLAY_PERIOD).
    pub network: Network,
    /// The length of a walk in hops, at least 1 and no more than the overlay allows.
    pub distance: u8,
    /// The rule for the next hop.
    pub mode: Mode,
    /// The number of periods in which views are shuffled before the walks begin.
    pub periods: u32,
    /// The number of walks that each node begins in a period.
    pub walks: u32,
}

/// The number of periods with walks.
const WALKING: u32 = 10;

/// Some statistics describe walks that all start at one node, their *origin*. These statistics are
/// averaged over this many random origins.
const ORIGINS: u32 = 50;

impl Walks {
    /// Adds the figures of the exact distribution of the walks' ends, with the views held fixed.
    fn frozen(&self, group: &mut OverlayGroup<EndCounter>, outcome: Outcome) -> Outcome {
        let graph = group.graph();
        let walkers = Walkers { graph: &graph, mode: self.mode };
        let positions: Vec<_> =
            walkers.begun_by_all().take(usize::from(self.distance) + 1).collect();
        let variations = positions.iter().map(|ends| ends.variation()).collect();
        let ends = &positions[usize::from(self.distance)];
        let origins = subset(ORIGINS.min(self.nodes), self.nodes, &mut group.random);
        let alone = walkers.each_alone(&origins, self.distance);
        outcome
            .figure("variation", ends.variation())
            .figure("excess", ends.excess())
            .figure("ratio", ends.ratio())
            .figure("correlation", ends.correlation(&graph.in_degrees()))
            .figure("home", alone.home)
            .figure("neighbor", alone.neighbor)
            .curve("bias", variations)
            .curve("bias-of-one", alone.variations)
    }

    /// Adds the figures of simulated walks, during which the views go on being shuffled.
    fn in_time(&self, group: &mut OverlayGroup<EndCounter>, outcome: Outcome) -> Outcome {
        let distance = Distance::Exactly(self.distance);
        let walk = random_walk::Request { tag: FIRST_TAG, distance, mode: self.mode };
        for _ in 0..WALKING {
            let end = group.now() + u64::from(SPAN);
            for _ in 0..self.walks {
                for peer in 0..self.nodes {
                    group.request(peer, Request::Walk(walk.clone()));
                }
                group.run_until(group.now() + u64::from(SPAN / self.walks));
            }
            group.run_until(end);
            group.observer.close_period();
        }
        let counter = &group.observer;
        outcome
            .figure("excess-in-time", counter.excess(self.nodes))
            .figure("home-in-time", counter.home())
            .figure("neighbor-in-time", counter.neighbor())
            .figure("failed", counter.failed())
    }
}

impl Experiment for Walks {
    fn measures(&self) -> Vec<Measure> {
        vec![
            Measure::figure(
                "variation",
                "",
                "the total variation distance of the ends from uniform, for uniform origins",
            ),
            Measure::figure("excess", "", "of pairs of equal ends, relative to uniform ends"),
            Measure::figure(
                "ratio",
                "",
                "the probability of the likeliest end, divided by that of the least likely",
            ),
            Measure::figure(
                "correlation",
                "",
                "between the probability of an end and its in-degree",
            ),
            Measure::figure("home", "share", "walks that end at their origin"),
            Measure::figure("neighbor", "share", "walks that end at a neighbour of their origin"),
            Measure::figure("excess-in-time", "", "the same while views are shuffled"),
            Measure::figure(
                "home-in-time",
                "share",
                "walks that end at their origin, while views are shuffled",
            ),
            Measure::figure(
                "neighbor-in-time",
                "share",
                "walks that end at a current neighbour of their origin",
            ),
            Measure::figure("failed", "share", "walks that fail, while views are shuffled"),
            Measure::curve("bias", "hops", "", "the variation distance for uniform origins"),
            Measure::curve("bias-of-one", "hops", "", "the same for a single origin, on average"),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let conditions = Conditions::whole(self.view, self.network);
        let mut group = OverlayGroup::random(self.nodes, conditions, seed, EndCounter::default());
        group.periods(self.periods);
        let outcome = self.frozen(&mut group, Outcome::default());
        self.in_time(&mut group, outcome)
    }
}

#[cfg(test)]
mod tests {
    use rumormill_contract::Bias;
    use rumormill_engine::simulate::Loss;

    use super::*;
    use crate::protocols::overlay::LOSSLESS;

    const SETTING: Walks = Walks {
        nodes: 100,
        view: 10,
        network: LOSSLESS,
        distance: 8,
        mode: Mode::Plain,
        periods: 30,
        walks: 4,
    };

    /// Metropolis-Hastings rejects only hops to a node with more neighbours. With full views, all
    /// nodes have the same number of neighbours, so every hop is accepted.
    #[test]
    fn in_full_views_metropolis_corrects_nothing() {
        let plain = SETTING.run(1);
        let fair = Walks { mode: Mode::Metropolis, ..SETTING }.run(1);
        for name in ["variation", "excess", "ratio", "correlation", "home", "neighbor"] {
            assert_eq!(plain.get(name), fair.get(name), "{name}");
        }
        let figure = |name| plain.get(name).expect("a figure");
        assert!(figure("correlation") > 0.9 && figure("ratio") > 1.5);
        assert!((0.01..0.2).contains(&figure("variation")));
    }

    #[test]
    fn in_views_of_several_sizes_metropolis_makes_a_difference() {
        let loss = Bias::new(1, 4).expect("a probability");
        let plain =
            Walks { network: Network { loss: Loss::Independent(loss), ..LOSSLESS }, ..SETTING };
        let fair = Walks { mode: Mode::Metropolis, ..plain };
        let [plain, fair] = [plain, fair].map(|setting| setting.run(1));
        assert_ne!(plain.get("variation"), fair.get("variation"));
        assert!(plain.get("failed").is_some_and(|failed| failed > 0.0));
    }

    #[test]
    fn a_walk_of_one_hop_ends_at_a_neighbour() {
        let outcome = Walks { distance: 1, ..SETTING }.run(1);
        let figure = |name| outcome.get(name).expect("a figure");
        assert!((figure("neighbor") - 1.0).abs() < 1e-12);
        assert_eq!((figure("home"), figure("home-in-time"), figure("failed")), (0.0, 0.0, 0.0));
        assert!((0.8..1.0).contains(&figure("neighbor-in-time")), "the view has changed since");
        let bias = &outcome.curves["bias-of-one"];
        assert!((bias[0] - 0.99).abs() < 1e-12 && (bias[1] - 0.9).abs() < 1e-12, "{bias:?}");
        assert_eq!(bias.len(), 2);
    }
}
