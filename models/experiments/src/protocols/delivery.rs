//! An experiment on confirmed broadcast. It measures how long the sender waits for the
//! confirmation, and how many messages the confirmation costs.

use std::time::Duration;

use bytes::Bytes;
use rumormill_contract::reach::{DeliveryRequirement, Goal, Outcome as End};
use rumormill_contract::{Bias, Neighborhood, Node, Ticks};
use rumormill_engine::experiments::{Experiment, Measure, Outcome};
use rumormill_engine::simulate::{
    Clock, Crash, Fate, Loss, Moment, Network, Observer, PER_TICK, Setting, Simulation, Victims,
};
use rumormill_protocols::analysis::delivery::{Group as Members, Plan, Refused, plan};
use rumormill_protocols::protocols::reach::{self, RecipientSet};
use rumormill_protocols::protocols::streams;
use rumormill_protocols::stacks::delivery::{Delivery as Machine, Message, Notice, Request};

use crate::{OVERLAY_PERIOD, number};

/// One member broadcasts a message, and waits until its delivery requirement is met.
#[derive(Clone, Copy, Debug)]
pub struct Delivery {
    nodes: u32,
    crashed: u32,
    network: Network,
    goal: Goal,
    plan: Plan,
}

/// The length of a period in ticks.
const PERIOD: u32 = (OVERLAY_PERIOD / PER_TICK) as u32;

/// The number of periods after which the sender gives up.
const WITHIN: u32 = 50;

/// An arbitrary tick length for the planner, which takes durations. Its results are converted back
/// to periods.
const TICK: Duration = Duration::from_millis(1);

impl Delivery {
    /// Creates the experiment for a cluster of `nodes` members, of which `crashed` have crashed.
    ///
    /// The message must reach the fraction `share` of all members. `doubt` is the accepted
    /// probability of a false confirmation. Messages take `latency` thousandths of a tick.
    ///
    /// # Errors
    /// When the cluster cannot meet the requirement.
    pub fn new(
        nodes: u32,
        crashed: u32,
        (loss, latency): (Bias, u64),
        (share, doubt): (Bias, Bias),
    ) -> Result<Self, Refused> {
        let within = WITHIN * PERIOD * TICK;
        let requirement =
            DeliveryRequirement { share: number(share), doubt: number(doubt), within };
        let group = Members {
            size: nodes,
            crashed: f64::from(crashed) / f64::from(nodes),
            loss: number(loss),
            latency: TICK.mul_f64(latency as f64 / PER_TICK as f64),
            period: PERIOD * TICK,
        };
        let plan = plan(&requirement, &group)?;
        let goal = requirement.in_ticks(TICK).map_err(|_| Refused::OutOfRange)?;
        let network = Network { loss: Loss::Independent(loss), ..Network::sound(latency) };
        Ok(Self { nodes, crashed, network, goal, plan })
    }

    fn machine(&self) -> Machine<u32> {
        let streams = streams::Settings {
            margin: self.plan.margin(self.nodes),
            tick: Ticks(1),
            period: Ticks(PERIOD),
            patience: 8,
            max_message: 1100,
            max_payload: 1000,
            store: 16,
            credit: 4,
            subscribers: 32,
            streams: 2,
            for_neighbors: 0,
            forget_after: None,
            young: 50,
        };
        let reach = reach::Settings {
            tick: Ticks(1),
            period: Ticks(PERIOD),
            at_once: 256,
            asked: u32::MAX,
            messages: 1,
            origins: 2,
            silence: self.plan.silence(),
            keys: u32::MAX,
        };
        Machine::new(streams, reach)
    }
}

impl Experiment for Delivery {
    fn measures(&self) -> Vec<Measure> {
        vec![
            Measure::event("met", "the sender confirms that the required share has the message"),
            Measure::figure("time", "periods", "until then"),
            Measure::figure("planned-time", "periods", "the same as planned"),
            Measure::figure("late", "periods", "from when the share has the message until then"),
            Measure::figure("broadcast", "messages", "with the message, and acknowledgements"),
            Measure::figure("planned-broadcast", "messages", "the same as planned"),
            Measure::figure(
                "proof",
                "messages",
                "with acknowledgement requests and acknowledgements",
            ),
            Measure::figure("planned-proof", "messages", "the same as planned"),
            Measure::figure(
                "extra",
                "share",
                "confirmation messages, relative to those of the broadcast",
            ),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let views = Neighborhood::complete(0..self.nodes);
        let machine = self.machine();
        let nodes = views.map(|view| Node::new(view, machine.clone())).collect();
        let mut setting = Setting::new(nodes, Clock::Unsynchronised, OVERLAY_PERIOD, 0);
        setting.network = self.network;
        if self.crashed > 0 {
            let who = Victims::These((self.nodes - self.crashed..self.nodes).collect());
            setting.faults.crashes = vec![Crash { at: 0, who, restart_after: None }];
        }
        let mut observer =
            Counters { needed: self.goal.share.of(self.nodes), ..Counters::default() };
        let mut group =
            Simulation::new(setting, seed, &mut observer).expect("nodes numbered from 0");
        let request =
            Request::send(0, Bytes::from_static(b"void"), RecipientSet::Members, self.goal);
        let _is_alive = group.request(0, request, &mut observer);
        while observer.ended.is_none() && group.now() < u64::from(WITHIN + 1) * OVERLAY_PERIOD {
            group.run_until(group.now() + PER_TICK, &mut observer);
        }
        let periods = |time: u64| time as f64 / OVERLAY_PERIOD as f64;
        let met = observer.ended.filter(|(_, is_met)| *is_met).map(|(time, _)| time);
        let late = met.zip(observer.reached).map(|(met, reached)| periods(met) - periods(reached));
        let (broadcast, confirmation) = (observer.broadcast as f64, observer.confirmation as f64);
        let planned_time = self.plan.time.as_secs_f64() / (PERIOD * TICK).as_secs_f64();
        Outcome::default()
            .event("met", met.is_some())
            .figure("time", met.map(periods))
            .figure("planned-time", planned_time)
            .figure("late", late)
            .figure("broadcast", broadcast)
            .figure("planned-broadcast", self.plan.broadcast)
            .figure("proof", confirmation)
            .figure("planned-proof", self.plan.proof)
            .figure("extra", confirmation / broadcast)
    }
}

/// Observes a run: counts its messages, and records when delivery and confirmation happen.
#[derive(Default)]
struct Counters {
    /// The number of deliveries that the requirement demands.
    needed: u32,
    delivered: u32,
    /// The time at which `needed` members had the message.
    reached: Option<u64>,
    /// The time of the outcome, and whether the requirement was met.
    ended: Option<(u64, bool)>,
    broadcast: u64,
    confirmation: u64,
}

impl Observer<Machine<u32>> for Counters {
    fn on_send(
        &mut self,
        _: &Moment<'_, Machine<u32>>,
        _: u32,
        _: u32,
        message: &Message<u32>,
        _: Fate,
    ) {
        match message {
            // `Heads` is the digest that neighbours exchange in every period, with or without a
            // broadcast. So it does not count as a cost of the broadcast.
            Message::Streams(streams::Message::Heads { .. }) => {}
            Message::Streams(_) => self.broadcast += 1,
            Message::Reach(_) => self.confirmation += 1,
        }
    }

    fn on_notice(&mut self, at: &Moment<'_, Machine<u32>>, _: u32, notice: &Notice<u32>) {
        match notice {
            Notice::Broadcast(streams::Notice::Delivered(_)) => {
                self.delivered += 1;
                if self.delivered == self.needed {
                    self.reached = Some(at.time);
                }
            }
            Notice::Reach(reach::Notice::Ended { outcome, .. }) => {
                self.ended = Some((at.time, matches!(outcome, End::Met(_))));
            }
            Notice::Broadcast(_) | Notice::Reach(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_confirmation_comes_soon_and_losses_delay_it() {
        let figures = |loss| {
            let (share, doubt) = (Bias::ALWAYS, Bias::NEVER);
            let network = (Bias::new(loss, 100).expect("a probability"), OVERLAY_PERIOD / 100);
            let group = Delivery::new(100, 0, network, (share, doubt)).expect("a plan");
            let outcome = group.run(1);
            ["met", "time", "late", "proof"].map(|name| outcome.get(name).expect("a figure"))
        };
        let [met, time, late, confirmation] = figures(0);
        assert!(met == 1.0 && time < 2.0 && late < 0.1, "{time} {late}");
        assert_eq!(confirmation, 99.0, "the message asks, and each member answers");
        let lossy = figures(20);
        assert!(lossy[0] == 1.0 && lossy[1] > time && lossy[3] > confirmation, "{lossy:?}");
    }
}
