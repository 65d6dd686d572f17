//! An experiment on the stream protocol. It measures the time and traffic needed to broadcast a
//! burst of messages, under loss and with a temporarily unreachable node.

use bytes::Bytes;
use rumormill_contract::wire::encode_message;
use rumormill_contract::{Neighborhood, Node, Ticks};
use rumormill_engine::experiments::{Experiment, Measure, Outcome};
use rumormill_engine::simulate::{
    Clock, Fate, Moment, Network, Observer, PER_TICK, Partition, Setting, Sides, Simulation,
};
use rumormill_protocols::protocols::streams::{
    Message, Notice, Request, Settings, Streams as Machine,
};

use crate::OVERLAY_PERIOD;

/// One node broadcasts many messages at once. Meanwhile, another node is cut off from the network
/// for some periods.
#[derive(Clone, Copy, Debug)]
pub struct Streams {
    /// The number of nodes, at least 2.
    pub nodes: u32,
    /// The number of messages.
    pub messages: u32,
    /// The length of a message, in bytes.
    pub length: u32,
    /// The latency and loss of the network. On its time scale, one protocol period lasts
    /// [`OVERLAY_PERIOD`](crate::OVERLAY_PERIOD).
    pub network: Network,
    /// The number of periods for which the last node is cut off.
    pub pause: u32,
    /// The maximum number of periods of a run.
    pub limit: u32,
}

/// The length of a period in ticks.
const PERIOD: u64 = OVERLAY_PERIOD / PER_TICK;

impl Streams {
    fn machine(&self) -> Machine<u32> {
        Machine::new(Settings {
            margin: 128,
            tick: Ticks(1),
            period: Ticks(PERIOD as u32),
            patience: 8,
            max_message: 1100,
            max_payload: 1 << 20,
            store: 8192,
            credit: 1024,
            subscribers: 32,
            streams: 2,
            for_neighbors: 0,
            forget_after: None,
            young: 50,
        })
    }

    fn group(&self, seed: u64, cost: &mut Cost) -> Simulation<Machine<u32>> {
        let views = Neighborhood::complete(0..self.nodes);
        let nodes = views.map(|view| Node::new(view, self.machine())).collect();
        let mut setting = Setting::new(nodes, Clock::Unsynchronised, OVERLAY_PERIOD, 0);
        setting.network = self.network;
        if self.pause > 0 {
            let until = u64::from(self.pause) * OVERLAY_PERIOD;
            let sides = Sides::Lists(vec![vec![self.nodes - 1]]);
            setting.faults.partitions = vec![Partition { from: 0, until, sides }];
        }
        Simulation::new(setting, seed, cost).expect("nodes numbered from 0")
    }
}

impl Experiment for Streams {
    fn measures(&self) -> Vec<Measure> {
        vec![
            Measure::event("all", "every node receives every message"),
            Measure::figure("time", "periods", "until the last node has every message"),
            Measure::figure(
                "messages",
                "messages",
                "sent between nodes, for each segment and receiver",
            ),
            Measure::figure("bytes", "bytes", "sent between nodes, for each byte and receiver"),
            Measure::figure("missed", "share", "messages that a receiver reports as missed"),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let mut cost = Cost::default();
        let mut group = self.group(seed, &mut cost);
        let payload = Bytes::from(vec![b'x'; self.length as usize]);
        let expected = u64::from(self.nodes) * u64::from(self.messages);
        let end = u64::from(self.limit) * OVERLAY_PERIOD;
        let mut left = self.messages;
        while cost.delivered + cost.missed < expected && group.now() < end {
            let has_room = |group: &Simulation<Machine<u32>>| {
                group.group().node(0).is_some_and(|node| node.protocol.has_room(payload.len()))
            };
            while left > 0 && has_room(&group) {
                let _is_alive = group.request(0, Request::Broadcast(payload.clone()), &mut cost);
                left -= 1;
            }
            group.run_until(group.now() + PER_TICK, &mut cost);
        }
        let own = group.group().node(0).and_then(|node| node.protocol.streams().first());
        let segments = own.map_or(0, |own| own.next) as f64;
        let (receivers, all) = (f64::from(self.nodes - 1), cost.delivered == expected);
        let bytes = f64::from(self.messages) * f64::from(self.length);
        Outcome::default()
            .event("all", all)
            .figure("time", all.then(|| group.now() as f64 / OVERLAY_PERIOD as f64))
            .figure("messages", cost.messages as f64 / (segments * receivers))
            .figure("bytes", cost.bytes as f64 / (bytes * receivers))
            .figure("missed", cost.missed as f64 / (f64::from(self.messages) * receivers))
    }
}

/// Observes a run, and counts its traffic, deliveries and missed messages.
#[derive(Default)]
struct Cost {
    messages: u64,
    bytes: u64,
    delivered: u64,
    missed: u64,
    encoded: Vec<u8>,
}

impl Observer<Machine<u32>> for Cost {
    fn on_send(
        &mut self,
        _: &Moment<'_, Machine<u32>>,
        _: u32,
        _: u32,
        message: &Message<u32>,
        _: Fate,
    ) {
        self.encoded.clear();
        encode_message(message, &mut self.encoded);
        self.messages += 1;
        self.bytes += self.encoded.len() as u64;
    }

    fn on_notice(&mut self, _: &Moment<'_, Machine<u32>>, _: u32, notice: &Notice<u32>) {
        match notice {
            Notice::Delivered(_) => self.delivered += 1,
            Notice::Missed { first, last, .. } => self.missed += last + 1 - first,
            Notice::Has { .. } | Notice::NotSent(_) | Notice::TurnedAway(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use rumormill_contract::Bias;
    use rumormill_engine::simulate::Loss;

    use super::*;

    fn figures(loss: Bias, pause: u32) -> [f64; 4] {
        let mut network = Network::sound(OVERLAY_PERIOD / 10);
        network.loss = Loss::Independent(loss);
        let burst = Streams { nodes: 10, messages: 2000, length: 50, network, pause, limit: 100 };
        let outcome = burst.run(1);
        ["all", "time", "messages", "missed"].map(|name| outcome.get(name).expect("a figure"))
    }

    #[test]
    fn every_node_receives_everything_and_losses_cost_messages() {
        let [all, time, messages, missed] = figures(Bias::NEVER, 0);
        assert_eq!((all, missed), (1.0, 0.0));
        assert!((1.0..1.5).contains(&messages), "{messages}");
        let lossy = figures(Bias::new(1, 20).expect("a probability"), 0);
        assert!(lossy[0] == 1.0 && lossy[1] > time && lossy[2] > messages, "{lossy:?}");
        let paused = figures(Bias::NEVER, 20);
        assert!(paused[0] == 1.0 && (20.0..25.0).contains(&paused[1]), "{paused:?}");
    }
}
