//! Generates a stress scenario in which busy writers of the map skip lagging replicas. The other
//! members then leave, so that the last replica with every write has to stay for the lagging ones.

use std::time::Duration;

use super::Generator;
use crate::stress::scenario::{Action, Fault, Writes};
use crate::stress::sim::FLUSH_TIMEOUT;

/// The time at which the links become slow. The cluster has formed by then.
const BEGIN: Duration = Duration::from_secs(10);

/// The bytes that each writer writes. A writer skips a lagging member once 512 KiB are queued for it.
const VOLUMES: [usize; 3] = [300_000, 1_500_000, 2_500_000];

/// The number of bursts in which a writer writes.
const BURSTS: u32 = 5;

impl Generator {
    pub(super) fn slow_replicas(&mut self) {
        let nodes = self.one_of(&[3, 3, 4, 5, 6, 11]);
        self.scenario.nodes = nodes;
        self.scenario.zones = self.one_of(&[1, 1, 2]);
        self.scenario.is_encrypted = self.one_in(2);
        self.scenario.latency = Duration::from_micros(self.one_of(&[100, 1000, 20_000]));
        self.scenario.drains = !self.one_in(4);

        let first = self.node();
        let order = Vec::from_iter((first..first + nodes).map(|node| node % nodes));
        let (slow, fast) = order.split_at(if nodes >= 5 { self.number(1..=2) } else { 1 });
        for &node in slow {
            let link = Fault::Downlink { kilobytes: self.one_of(&[32, 32, 100, 300]) };
            let length = self.time(30_000..=90_000);
            self.push(BEGIN, node, Action::Network(link, length));
        }
        let span = self.time(100..=5000);
        let (writers, others) = fast.split_at(self.number(1..=2));
        for &writer in writers {
            self.write_bursts(writer, span);
        }
        // A writer stays for its own writes in any case. Only a later departure depends on the survey alone.
        let delay = self.one_of(&[Duration::ZERO, FLUSH_TIMEOUT]);
        self.depart(writers, BEGIN + span);
        self.depart(others, BEGIN + span + delay);
        self.scenario.steps.sort_by_key(|step| step.at);
    }

    /// Each writer has keys of its own, so that no write hides the loss of another.
    fn write_bursts(&mut self, writer: usize, span: Duration) {
        let bytes = self.one_of(&[2000, 10_000, 50_000]);
        let count = (self.one_of(&VOLUMES) / bytes) as u32 / BURSTS;
        for burst in 0..BURSTS {
            let key = 10_000 * writer as u32 + burst * count;
            let writes = Writes { key, count, bytes: Some(bytes), confirmation: None };
            self.push(BEGIN + span * burst / BURSTS, writer, Action::Write(writes));
        }
    }

    /// The nodes leave together, or one after the other. In half of the scenarios, they restart with
    /// empty replicas.
    fn depart(&mut self, nodes: &[usize], earliest: Duration) {
        let begin = earliest + self.time(10..=5000);
        let spread = self.one_of(&[0, 1000, 10_000]);
        let restarts = self.one_in(2);
        for &node in nodes {
            let at = begin + self.uniform_time(spread);
            self.push(at, node, Action::Leave);
            if restarts {
                let back_at = at + self.time(3000..=30_000);
                self.push(back_at, node, Action::Start { moves: false });
            }
        }
    }
}
