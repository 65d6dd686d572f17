//! An experiment on gossip averaging, which measures how fast the variance of the nodes' values
//! falls per cycle.

use std::num::NonZeroU32;

use rumormill_contract::{Neighborhood, Node, Randomness, Ticks};
use rumormill_engine::experiments::{Experiment, Measure, Outcome, Sequential};
use rumormill_engine::simulate::seeded;
use rumormill_protocols::protocols::averaging::{Averaging as Machine, Settings};

/// Nodes start with uniformly random values, and average them with random partners. Each exchange
/// ends before the next begins.
#[derive(Clone, Copy, Debug)]
pub struct Averaging {
    /// The number of nodes, at least 2; an even number for [`Order::Matchings`].
    pub nodes: u32,
    /// How the initiators of the exchanges are chosen.
    pub order: Order,
    /// The number of cycles, at least 1.
    pub cycles: u32,
}

/// How the initiators of a cycle's exchanges are chosen.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Order {
    /// Each node initiates one exchange, in a random order.
    Turns,
    /// Each initiator is drawn uniformly, with replacement. A cycle has as many exchanges as there
    /// are nodes.
    Pairs,
    /// The nodes are split into random pairs, and each pair exchanges once. A cycle does this
    /// twice.
    Matchings,
}

impl Averaging {
    fn cycle(self, group: &mut Sequential<Machine<u32>>) {
        match self.order {
            Order::Turns => group.cycle(),
            Order::Pairs => (0..self.nodes).for_each(|_| {
                let node = group.draw(self.nodes);
                group.turn(node);
            }),
            // One matching has `nodes / 2` exchanges. Two matchings give a cycle the same number of
            // exchanges as in the other orders.
            Order::Matchings => (0..2).for_each(|_| {
                for pair in group.order().chunks_exact(2) {
                    group.see(Neighborhood::of(pair[0], [pair[1]]));
                    group.turn(pair[0]);
                }
            }),
        }
    }
}

/// Settings under which all nodes take part from their first period on. The protocol normally
/// restarts the averaging in each *epoch*; here, the first epoch outlasts the run.
fn settings() -> Settings {
    Settings {
        period: Ticks(1),
        answer: Ticks(1),
        tries: 1,
        patience: 1,
        listens: 1,
        young: u16::MAX,
        rounds: u16::MAX,
        rest: 0,
        epochs: NonZeroU32::MIN,
        met: u16::MAX,
        counts: 0,
        tickets: 0,
        unit: 0,
    }
}

/// The variance of the current values.
fn variance(group: &Sequential<Machine<u32>>) -> f64 {
    let held = |node: &Node<u32, Machine<u32>>| node.protocol.held().map(|held| held.value as f64);
    let values: Vec<f64> = group.nodes().filter_map(held).collect();
    let mean = values.iter().sum::<f64>() / values.len() as f64;
    values.iter().map(|value| (value - mean) * (value - mean)).sum::<f64>() / values.len() as f64
}

impl Experiment for Averaging {
    fn measures(&self) -> Vec<Measure> {
        vec![
            Measure::figure(
                "factor",
                "",
                "the variance after a cycle, divided by that before, on average",
            ),
            Measure::figure("drift", "", "the change of the mean, divided by the greatest value"),
            Measure::curve("variance", "cycles", "", "divided by that at the start"),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let mut random = seeded(seed);
        let mut value = || i64::from(random.below(u32::MAX)) << 24;
        let machine = |view| Node::new(view, Machine::at_once(settings(), value()));
        let nodes = Neighborhood::complete(0..self.nodes).map(machine).collect();
        let mut group = Sequential::new(nodes, seed);
        // The nodes need one cycle to join the first epoch. Measuring begins after that cycle.
        group.cycle();
        let (mean_before, mut variances) = (mean(&group), vec![variance(&group)]);
        for _ in 0..self.cycles {
            self.cycle(&mut group);
            variances.push(variance(&group));
        }
        let factors = variances.windows(2).map(|pair| pair[1] / pair[0]);
        let greatest = (f64::from(u32::MAX)) * f64::from(1 << 24);
        Outcome::default()
            .figure("factor", factors.sum::<f64>() / f64::from(self.cycles))
            .figure("drift", (mean(&group) - mean_before) / greatest)
            .curve("variance", variances.iter().map(|now| now / variances[0]).collect())
    }
}

fn mean(group: &Sequential<Machine<u32>>) -> f64 {
    let values = group.nodes().filter_map(|node| Some(i128::from(node.protocol.held()?.value)));
    let (sum, count) = values.fold((0, 0), |(sum, count), value| (sum + value, count + 1));
    sum as f64 / f64::from(count)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Figure A17 of docs/evidence/validation.md.
    ///
    /// Reproduces the published convergence factors on a smaller cluster. With `n` nodes, the
    /// factor of one cycle has a standard deviation of about `1 / sqrt(n)`. The test averages eight
    /// cycles. The chance that this average misses the tolerance of 0.02 is far below 1e-6. The
    /// seed is fixed.
    #[test]
    fn the_variance_falls_by_the_known_factor_and_the_mean_stays() {
        let known = [(Order::Turns, 0.3033), (Order::Pairs, 0.3679), (Order::Matchings, 0.25)];
        for (order, factor) in known {
            let outcome = Averaging { nodes: 4000, order, cycles: 8 }.run(1);
            let ours = outcome.get("factor").expect("a figure");
            assert!((ours - factor).abs() < 0.02, "{order:?}: {ours}");
            assert_eq!(outcome.get("drift"), Some(0.0));
        }
    }
}
