//! An experiment on rumor mongering, in which nodes spread a rumor until they lose interest.
//! Typically, a node stops after `k` of its partners turn out to know the rumor already.

use rumormill_contract::rumor::Notice;
use rumormill_contract::util::seen::Memory;
use rumormill_contract::{Bias, Neighborhood, Node, Ticks};
use rumormill_engine::experiments::{Experiment, Measure, Outcome};
use rumormill_engine::simulate::{
    Clock, Fate, Loss, Moment, Observer, PER_TICK, Setting, Simulation,
};
use rumormill_protocols::protocols::periodic_gossip::{
    Interest, Message, Mode, Mongering as Variant, PeriodicGossip, Request, Settings,
};

type Machine = PeriodicGossip<u32>;

/// Spreads one rumor in synchronous cycles among nodes that all know each other. A run ends when no
/// node spreads the rumor any more.
pub struct Mongering {
    nodes: u32,
    k: u16,
    loss: Bias,
    settings: Settings,
    /// The maximum number of cycles of a run.
    limit: u32,
}

impl Mongering {
    /// Creates the experiment for `nodes` nodes, each of which contacts one other node in a cycle.
    /// A run has at most `limit` cycles, and a message is lost with the probability `loss`.
    #[must_use]
    pub fn new(mode: Mode, variant: Variant, nodes: u32, loss: Bias, limit: u32) -> Self {
        let settings = Settings {
            mode,
            fanout: 1,
            period: Ticks(1),
            hot: Interest::Mongering(variant),
            buffer: 1,
            max_message: 1000,
            memory: Memory { origins: 1, forget_after: None },
        };
        Self { nodes, k: variant.k.get(), loss, settings, limit }
    }

    fn group(&self, seed: u64) -> Simulation<Machine> {
        let views = Neighborhood::complete(0..self.nodes);
        let machine = Machine::new(self.settings.clone());
        let nodes = views.map(|view| Node::new(view, machine.clone())).collect();
        let mut setting = Setting::new(nodes, Clock::Lockstep, PER_TICK, 1);
        setting.network.loss = Loss::Independent(self.loss);
        Simulation::new(setting, seed, &mut ())
            .expect("nodes numbered from 0, and a period that takes time")
    }
}

impl Experiment for Mongering {
    fn measures(&self) -> Vec<Measure> {
        vec![
            Measure::figure("residue", "share", "nodes that never learn the rumor"),
            Measure::figure("traffic", "rumors", "sent, for each node"),
            Measure::figure("ratio", "", "the residue, divided by e^-traffic"),
            Measure::figure(
                "surplus",
                "rumors",
                "the traffic minus k times the share of nodes that know it",
            ),
            Measure::figure("average", "cycles", "until a node learns it, for those that do"),
            Measure::figure("last", "cycles", "until the last node learns it"),
            Measure::figure("end", "cycles", "until no node spreads it any more"),
            Measure::curve("informed", "cycles", "share", "nodes that know it"),
            Measure::curve("hot", "cycles", "share", "nodes that spread it"),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let mut group = self.group(seed);
        let mut seen = Seen::default();
        let _all_are_alive = group.request(0, Request::Publish("a".into()), &mut seen);
        let (mut informed, mut hot) = (vec![seen.delivered], vec![1]);
        while hot.last() != Some(&0) && hot.len() <= self.limit as usize {
            group.run_periods(1, &mut seen);
            informed.push(seen.delivered);
            let is_hot = |node: &&Node<u32, Machine>| node.protocol.hot().next().is_some();
            hot.push(group.group().nodes().filter(is_hot).count() as u64);
        }
        let share = |count: u64| count as f64 / f64::from(self.nodes);
        let learned = (1..).zip(informed.windows(2));
        let learned = learned.map(|(cycle, pair)| cycle * (pair[1] - pair[0]));
        let (sum, last) = (learned.sum::<u64>(), first_at_its_end(&informed));
        let (known, traffic) = (share(seen.delivered), share(seen.sent));
        Outcome::default()
            .figure("residue", 1.0 - known)
            .figure("traffic", traffic)
            .figure("ratio", (1.0 - known) * libm::exp(traffic))
            .figure("surplus", traffic - f64::from(self.k) * known)
            .figure("average", sum as f64 / seen.delivered as f64)
            .figure("last", last as f64)
            .figure("end", (hot.last() == Some(&0)).then(|| (hot.len() - 1) as f64))
            .curve("informed", informed.into_iter().map(share).collect())
            .curve("hot", hot.into_iter().map(share).collect())
    }
}

/// The index of the first element that equals the list's last element.
fn first_at_its_end(values: &[u64]) -> usize {
    values.iter().position(|value| Some(value) == values.last()).unwrap_or(0)
}

/// Observes a run, and counts the deliveries and transmissions of the rumor.
#[derive(Default)]
struct Seen {
    /// The number of nodes that know the rumor.
    delivered: u64,
    /// The number of times that the rumor was sent.
    sent: u64,
}

impl Observer<Machine> for Seen {
    fn on_send(
        &mut self,
        _: &Moment<'_, Machine>,
        _: u32,
        _: u32,
        message: &Message<u32>,
        _: Fate,
    ) {
        if let Message::Push { rumors } = message {
            self.sent += rumors.len() as u64;
        }
    }

    fn on_notice(&mut self, _: &Moment<'_, Machine>, _: u32, notice: &Notice<u32>) {
        self.delivered += u64::from(matches!(notice, Notice::Delivered(_)));
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU16;

    use rumormill_protocols::protocols::periodic_gossip::{Removal, Response};

    use super::*;

    fn variant(k: u16, response: Response) -> Variant {
        let k = NonZeroU16::new(k).expect("at least 1");
        Variant { k, response, removal: Removal::Counter }
    }

    /// Without feedback, each node spreads the rumor in exactly k cycles.
    #[test]
    fn without_feedback_a_node_sends_it_k_times() {
        for k in [1, 2, 5] {
            let variant = variant(k, Response::Blind);
            let outcome = Mongering::new(Mode::Push, variant, 50, Bias::NEVER, 100).run(1);
            let figure = |name| outcome.get(name).expect("it ends");
            assert!(figure("traffic") > 0.0 && figure("surplus").abs() < 1e-9);
            assert!(figure("average") <= figure("last") && figure("last") < figure("end"));
        }
    }

    #[test]
    fn two_need_a_useful_cycle_and_k_useless_ones() {
        let outcome =
            Mongering::new(Mode::Push, variant(3, Response::Feedback), 2, Bias::NEVER, 100).run(1);
        let figures = ["residue", "traffic", "average", "last"].map(|name| outcome.get(name));
        // The first node informs the other, and then both send the rumor three times in vain.
        assert_eq!(figures[0], Some(0.0));
        assert_eq!((figures[2], figures[3]), (Some(0.5), Some(1.0)));
        assert_eq!(figures[1], Some((1.0 + 3.0 + 3.0) / 2.0));
    }

    /// If all feedback is lost, a node never learns that the rumor is no longer needed.
    #[test]
    fn without_an_answer_the_run_ends_at_its_limit() {
        let outcome =
            Mongering::new(Mode::Push, variant(1, Response::Feedback), 4, Bias::ALWAYS, 9).run(1);
        let figures = ["residue", "traffic", "end"].map(|name| outcome.get(name));
        assert_eq!(figures, [Some(0.75), Some(9.0 / 4.0), None]);
    }
}
