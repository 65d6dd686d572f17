//! Generates stress scenarios in which a *fragment*, a minority of the nodes, must not speak for the cluster. The
//! nodes have the default settings, and nothing else goes wrong.

use std::time::Duration;

use super::Generator;
use crate::stress::oracles::fragments::EXPIRY;
use crate::stress::scenario::{Action, Fault, Sharding};

/// The earliest time of a fault. The cluster has settled by then.
const BEGIN: Duration = Duration::from_secs(45);

impl Generator {
    /// The kinds of scenarios take turns, so that a few seeds cover them all.
    pub(super) fn fragments(&mut self, turn: u64) {
        self.scenario.checks_fragments = true;
        self.scenario.checks_availability = true;
        self.scenario.nodes = self.number(3..=5);
        self.scenario.is_encrypted = self.one_in(2);
        self.scenario.latency = Duration::from_micros(self.one_of(&[100, 1000, 20_000]));
        let kinds = [
            Self::cut_off_holders,
            Self::moved_founder,
            Self::partition_beyond_retention,
            Self::lone_founder,
        ];
        let begin = BEGIN + self.uniform_time(40_000);
        kinds[(turn % kinds.len() as u64) as usize](self, begin);
        self.scenario.steps.sort_by_key(|step| step.at);
    }

    /// Both sides of a partition keep calling the shards.
    fn cut_off_holders(&mut self, begin: Duration) {
        let sharding = Sharding { shards: 16, waits: false, padding: 0, delay: Duration::ZERO };
        self.scenario.sharding = Some(sharding);
        self.scenario.drains = true;
        let length = self.time(90_000..=150_000);
        self.cut_off_minority(begin, length);
        for _ in 0..40 {
            let at = begin + self.uniform_time(length.as_millis() as usize);
            self.step(at, |_| Action::CallShards(16));
        }
    }

    /// The only seed restarts at a new address behind its host name.
    fn moved_founder(&mut self, begin: Duration) {
        self.scenario.has_named_seed = true;
        self.scenario.listing.lag = Duration::from_secs(self.one_of(&[10, 20, 30]));
        let stop = self.one_of(&[Action::Crash, Action::Leave]);
        let back = begin + self.time(1000..=100_000);
        self.push(begin, 0, stop);
        self.push(back, 0, Action::Start { moves: true });
    }

    fn partition_beyond_retention(&mut self, begin: Duration) {
        let length = self.scenario.config.probe_interval() * EXPIRY + self.uniform_time(60_000);
        self.cut_off_minority(begin, length);
    }

    /// A founder that nobody joins is no fragment, and must become available.
    fn lone_founder(&mut self, _: Duration) {
        self.scenario.late = (1..self.scenario.nodes).collect();
    }

    fn cut_off_minority(&mut self, begin: Duration, length: Duration) {
        let nodes = self.scenario.nodes;
        let first = self.node();
        let size = self.number(1..=(nodes - 1) / 2);
        let others = (1..size).map(|offset| (first + offset) % nodes).collect();
        let partition = Fault::Partition { others, is_one_way: false };
        self.push(begin, first, Action::Network(partition, length));
    }
}
