//! An experiment on size estimation by gossip averaging. It measures how often the estimated
//! interval contains the true cluster size on a lossy network.
//!
//! The protocol works in *epochs*: each is one complete averaging, and yields one estimate.

use rumormill_contract::{Neighborhood, Node, Ticks};
use rumormill_engine::experiments::harness::views::others;
use rumormill_engine::experiments::{Experiment, Measure, Outcome};
use rumormill_engine::simulate::{
    Clock, Moment, Network, Observer, PER_TICK, Setting, Simulation, seeded,
};
use rumormill_protocols::protocols::system_size;
use rumormill_protocols::stacks::size_estimator::{Notice, Settings, SizeEstimator};

use crate::OVERLAY_PERIOD;

/// All nodes start at the same time, each with random neighbours. Their periodic timers are not
/// synchronised. The experiment measures the estimates of the first epoch.
#[derive(Clone, Copy, Debug)]
pub struct Counting {
    /// The number of nodes, at least 2.
    pub nodes: u32,
    /// The number of neighbours of each node, at least 1.
    pub view: u32,
    /// The latency and loss of the network. On its time scale, one protocol period lasts
    /// [`OVERLAY_PERIOD`].
    pub network: Network,
    /// The maximum number of times that an unanswered request is sent, at least 1.
    pub tries: u8,
}

impl Counting {
    fn settings(&self) -> Settings {
        let period = Ticks((OVERLAY_PERIOD / PER_TICK) as u32);
        let mut settings = Settings::every(period, self.nodes);
        settings.averaging.tries = self.tries;
        settings
    }

    fn machines(&self, seed: u64) -> Vec<Node<u32, SizeEstimator<u32>>> {
        let mut random = seeded(seed);
        let machine = |me| {
            let known = others(me, self.view, self.nodes, &mut random);
            Node::new(Neighborhood::of(me, known), SizeEstimator::new(self.settings(), me.into()))
        };
        (0..self.nodes).map(machine).collect()
    }
}

/// The first estimate of each node; `None` until the node has reported one.
struct Estimates(Vec<Option<Estimate>>);

/// The interval for the size; `None` if the epoch gave no result.
type Estimate = Option<(u64, u64)>;

impl Observer<SizeEstimator<u32>> for Estimates {
    fn on_notice(&mut self, _: &Moment<'_, SizeEstimator<u32>>, node: u32, notice: &Notice<u32>) {
        if let Notice::Size(system_size::Notice::Estimated { low, high, .. }) = notice {
            self.0[node as usize].get_or_insert(interval(*low, *high));
        }
    }
}

/// Converts the bounds in a notice to an estimate. An upper bound of `u64::MAX` means that the size
/// is unknown, and gives `None`.
fn interval(low: u64, high: u64) -> Estimate {
    (high != u64::MAX).then_some((low, high))
}

impl Experiment for Counting {
    fn measures(&self) -> Vec<Measure> {
        vec![
            Measure::event(
                "holds",
                "the interval of the first node contains the size, if it has one",
            ),
            Measure::figure(
                "share",
                "share",
                "of the nodes with an interval, those whose interval contains the size",
            ),
            Measure::figure("told", "share", "of the nodes, those with an interval"),
            Measure::figure(
                "low",
                "",
                "the lower end of the interval of the first node, divided by the size",
            ),
            Measure::figure("high", "", "its upper end, divided by the size"),
            Measure::figure("given-up", "exchanges", "given up, for each node"),
            Measure::figure("messages", "messages", "sent by each node in a period"),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let settings = self.settings().averaging;
        let mut setting =
            Setting::new(self.machines(seed), Clock::Unsynchronised, OVERLAY_PERIOD, 0);
        setting.network = self.network;
        let mut estimates = Estimates(vec![None; self.nodes as usize]);
        let simulation = Simulation::new(setting, seed, &mut estimates);
        let mut simulation = simulation.expect("nodes numbered from 0");
        // Stop halfway through the pause after the first epoch. Unless an exchange was abandoned,
        // every node has its result by then.
        let ready = settings.listens + settings.told_in() + 1;
        let periods = u64::from(ready + settings.rest / 2);
        simulation.run_periods(periods, &mut estimates);
        let given_up =
            |node: &Node<u32, SizeEstimator<u32>>| f64::from(node.protocol.averaging.given_up());
        let given_up: f64 = simulation.group().nodes().map(given_up).sum();
        let sent = simulation.tally().sent as f64;
        let size = f64::from(self.nodes);
        let contains_size = |(low, high): (u64, u64)| (low..=high).contains(&self.nodes.into());
        let intervals: Vec<_> = estimates.0.iter().copied().flatten().flatten().collect();
        let right = intervals.iter().filter(|&&interval| contains_size(interval)).count() as f64;
        let first = estimates.0[0].flatten();
        Outcome::default()
            .event("holds", first.map(contains_size))
            .figure("share", (!intervals.is_empty()).then(|| right / intervals.len() as f64))
            .figure("told", intervals.len() as f64 / size)
            .figure("low", first.map(|(low, _)| low as f64 / size))
            .figure("high", first.map(|(_, high)| high as f64 / size))
            .figure("given-up", given_up / size)
            .figure("messages", sent / size / periods as f64)
    }
}

#[cfg(test)]
mod tests {
    use rumormill_contract::Bias;
    use rumormill_engine::simulate::Loss;

    use super::*;
    use crate::protocols::overlay::LOSSLESS;

    /// With this much loss some nodes have no result. That must not count as an interval from 0 to
    /// infinity, which would contain every size.
    #[test]
    fn an_unknown_size_is_no_interval() {
        let loss = Loss::Independent(Bias::new(2, 5).expect("a probability"));
        let counting =
            Counting { nodes: 60, view: 20, network: Network { loss, ..LOSSLESS }, tries: 8 };
        let outcomes: Vec<_> = (0..40).map(|seed| counting.run(seed)).collect();
        let unknown = outcomes.iter().filter(|outcome| outcome.get("holds").is_none()).count();
        assert!((1..40).contains(&unknown), "{unknown}");
        for outcome in outcomes {
            let [holds, low, high] = ["holds", "low", "high"].map(|name| outcome.get(name));
            assert_eq!((low.is_some(), high.is_some()), (holds.is_some(), holds.is_some()));
            assert!(high.is_none_or(|high| high < 10.0), "{high:?}");
            assert!(outcome.get("told").is_some_and(|told| told < 1.0));
        }
        assert_eq!((interval(0, u64::MAX), interval(3, 5)), (None, Some((3, 5))));
    }

    /// Each node's timer has a random offset. In a fifth of the runs, the two offsets are so close
    /// that the nodes' requests would cross in every period. The estimate must be right in those
    /// runs too.
    #[test]
    fn two_count_each_other_at_any_phases_of_their_periods() {
        let counting = Counting { nodes: 2, view: 1, network: LOSSLESS, tries: 8 };
        let holds = |&seed: &u64| counting.run(seed).get("holds") == Some(1.0);
        assert_eq!((0..100).filter(holds).count(), 100);
    }
}
