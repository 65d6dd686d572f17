//! An end-to-end experiment on the `Standard` stack of a real node, with the default [`Config`].

use std::time::Duration;

use bytes::Bytes;
use rumormill_contract::reach::{DeliveryRequirement, Outcome as End};
use rumormill_core::cluster::Config;
use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_core::cluster::config::layers::standard_stack;
use rumormill_engine::experiments::{Experiment, Measure, Outcome};
use rumormill_engine::simulate::{
    Clock, Loss, Moment, Network, Observer, PER_TICK, Setting, Simulation,
};
use rumormill_protocols::protocols::reach::{self, RecipientSet};
use rumormill_protocols::protocols::streams;
use rumormill_protocols::stacks::delivery;
use rumormill_protocols::stacks::standard::{Notice, Request, Standard};

/// All nodes join through node 0. That node then broadcasts a message, and waits for all members to
/// acknowledge it. Finally, the last node crashes.
pub(crate) struct Cluster {
    pub(crate) nodes: u32,
    pub(crate) loss: Loss,
    /// The latency of a message, in probe intervals.
    pub(crate) latency: f64,
}

/// The time limit for each phase (join, broadcast and crash detection), in probe intervals.
const LIMIT: u32 = 60;

type Machine = Standard<u32>;

impl Experiment for Cluster {
    fn measures(&self) -> Vec<Measure> {
        vec![
            Measure::figure("joined", "periods", "until each node lists all others"),
            Measure::event("met", "all members acknowledge the message"),
            Measure::figure("confirmed", "periods", "until the sender knows that"),
            Measure::figure("delivered", "share", "of the nodes that have it at the outcome"),
            Measure::figure(
                "healed",
                "periods",
                "from the crash until all list just the live nodes",
            ),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let config = Config::default();
        let period = u64::from(config.membership().period.0) * PER_TICK;
        let node = |me| {
            standard_stack(&config, me, (me > 0).then_some(0)).expect("the defaults are valid")
        };
        let nodes = (0..self.nodes).map(node).collect();
        let mut setting = Setting::new(nodes, Clock::Unsynchronised, period, 0);
        let latency = (self.latency * period as f64).round() as u64;
        setting.network = Network { loss: self.loss, ..Network::sound(latency) };
        let mut seen = Seen::default();
        let simulation = Simulation::new(setting, seed, &mut seen).expect("the nodes are in order");
        let mut run = Run { simulation, seen, period };

        let joined = run.until(|run| run.all_list(self.nodes));

        let requirement =
            DeliveryRequirement { share: 1.0, doubt: 0.0, within: config.probe_interval() * LIMIT };
        let goal = requirement.in_ticks(Duration::from_millis(1)).expect("a valid requirement");
        let request = Request::send(0, Bytes::from_static(b"void"), RecipientSet::Members, goal);
        let _is_alive = run.simulation.request(0, request, &mut run.seen);
        let ended = run.until(|run| run.seen.is_met.is_some());
        let is_met = joined.is_some() && run.seen.is_met == Some(true);
        let delivered = f64::from(run.seen.delivered) / f64::from(self.nodes);

        run.simulation.stop(self.nodes - 1, &mut run.seen);
        let healed = joined.and_then(|_| run.until(|run| run.all_list(self.nodes - 1)));
        Outcome::default()
            .figure("joined", joined)
            .event("met", is_met)
            .figure("confirmed", ended.filter(|_| is_met))
            .figure("delivered", delivered)
            .figure("healed", healed)
    }
}

struct Run {
    simulation: Simulation<Machine>,
    seen: Seen,
    period: u64,
}

impl Run {
    /// Runs until the condition holds. Returns the elapsed probe intervals, rounded up to a
    /// hundredth, or `None` after `LIMIT` intervals.
    fn until(&mut self, holds: impl Fn(&Self) -> bool) -> Option<f64> {
        let steps = (1..=100 * LIMIT).find(|_| {
            self.simulation.run_until(self.simulation.now() + self.period / 100, &mut self.seen);
            holds(self)
        });
        steps.map(|steps| f64::from(steps) / 100.0)
    }

    /// Whether each live node lists exactly the first `count` nodes.
    fn all_list(&self, count: u32) -> bool {
        self.simulation.group().nodes().all(|node| {
            let others = node.neighborhood.peers();
            others.len() + 1 == count as usize && others.iter().all(|peer| *peer < count)
        })
    }
}

#[derive(Default)]
struct Seen {
    /// The number of deliveries before the sender reported its outcome.
    delivered: u32,
    /// Whether the delivery requirement was met; `None` until the sender reports its outcome.
    is_met: Option<bool>,
}

impl Observer<Machine> for Seen {
    fn on_notice(&mut self, _: &Moment<'_, Machine>, _: u32, notice: &Notice<u32>) {
        let (Notice::Delivery(notice), None) = (notice, self.is_met) else { return };
        match notice {
            delivery::Notice::Broadcast(streams::Notice::Delivered(_)) => self.delivered += 1,
            delivery::Notice::Reach(reach::Notice::Ended { outcome, .. }) => {
                self.is_met = Some(matches!(outcome, End::Met(_)));
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use rumormill_contract::Bias;

    use super::*;

    #[test]
    fn the_default_node_joins_confirms_and_detects_a_crash_despite_losses() {
        let run =
            |loss| Cluster { nodes: 20, loss: Loss::Independent(loss), latency: 0.001 }.run(1);
        let lossy = run(Bias::new(1, 10).expect("a probability"));
        assert_eq!((lossy.get("met"), lossy.get("delivered")), (Some(1.0), Some(1.0)));
        assert!(lossy.get("healed") > Some(3.0), "a suspicion comes first");
        let cut_off = run(Bias::ALWAYS);
        assert_eq!((cut_off.get("joined"), cut_off.get("met")), (None, Some(0.0)));
    }
}
