//! Generates stress scenarios of a cluster with the setting `scheduler`. Unlike in [`churn`](super::churn),
//! the crashes may take the majority away. Node 0 is the seed of the others, and never crashes.

use std::ops::Range;
use std::time::Duration;

use rumormill_core::cluster::Scheduler;

use super::Generator;
use crate::stress::scenario::{Action, Fault, Listing};

/// The earliest time of a fault. The cluster has formed by then.
const BEGIN: Duration = Duration::from_secs(10);

impl Generator {
    pub(super) fn scheduler(&mut self) {
        let scheduler = self.one_of(&[Scheduler::CompleteSeeds, Scheduler::PartialSeeds]);
        self.scenario.config.scheduler = Some(scheduler);
        self.scenario.config.expected_size = self.one_of(&[None, Some(1), Some(3)]);
        self.scenario.checks_availability = true;
        self.scenario.renames = true;
        self.scenario.is_encrypted = self.one_in(2);
        self.scenario.latency = Duration::from_micros(self.one_of(&[100, 1000, 20_000]));
        if scheduler == Scheduler::CompleteSeeds {
            let lag = Duration::from_secs(self.one_of(&[0, 5, 45]));
            self.scenario.listing = Listing { lag, keeps_crashed: self.one_in(4) };
        }
        let kind = self.one_of(&[
            Self::crash_loops,
            Self::killed_pods,
            Self::replaced_behind_partition,
            Self::scaled_in_behind_partition,
        ]);
        let begin = BEGIN + self.uniform_time(40_000);
        kind(self, begin);
        if self.one_in(3) {
            let last = self.scenario.steps.iter().map(|step| step.at).max().unwrap_or(BEGIN);
            let length = last - BEGIN + Duration::from_secs(5);
            self.push(BEGIN, 0, Action::Network(Fault::Loss { percent: 5 }, length));
        }
        self.scenario.steps.sort_by_key(|step| step.at);
    }

    /// Up to three further tasks crash in loops of any speed, and are removed in the end.
    fn crash_loops(&mut self, begin: Duration) {
        let healthy = self.number(1..=4);
        self.scenario.nodes = healthy + self.number(1..=3);
        let (life, pause) = (self.time(10..=20_000), self.time(10..=20_000));
        for node in healthy..self.scenario.nodes {
            let mut at = begin + self.uniform_time(1000);
            self.push(at, node, Action::Crash);
            for _ in 0..self.number(2..=16) {
                self.push(at + pause, node, Action::Start { moves: true });
                at += pause + life;
                self.push(at, node, Action::Crash);
            }
        }
    }

    /// At least half of the members are killed, at once or one by one. Some are replaced.
    fn killed_pods(&mut self, begin: Duration) {
        let survivors = self.number(1..=4);
        self.scenario.nodes = survivors + self.number(survivors..=8);
        let spread = self.one_of(&[0, 1000, 60_000]);
        for node in survivors..self.scenario.nodes {
            let at = begin + self.uniform_time(spread);
            self.push(at, node, Action::Crash);
            if self.one_in(3) {
                let (delay, moves) = (self.time(100..=60_000), !self.one_in(4));
                self.push(at + delay, node, Action::Start { moves });
            }
        }
    }

    /// The larger side of a partition replaces its members, so the smaller side lists mostly dead ones.
    fn replaced_behind_partition(&mut self, begin: Duration) {
        let larger = self.two_sides();
        let end = self.replace_in_turn(begin, 1..larger);
        self.cut_off_smaller_side(begin..end, larger);
    }

    /// Members leave the larger side of a partition, and some successors join it. The smaller side may then
    /// be most of the list. If the departures begin after the retention, the larger side keeps its majority.
    fn scaled_in_behind_partition(&mut self, begin: Duration) {
        let larger = self.two_sides();
        let mut at = begin + Duration::from_secs(self.one_of(&[0, 150]));
        for node in 1..larger {
            at += self.time(1..=30_000);
            self.push(at, node, Action::Leave);
            if self.one_in(3) {
                at += self.time(5000..=10_000);
                self.push(at, node, Action::Start { moves: true });
            }
        }
        self.cut_off_smaller_side(begin..at, larger);
    }

    /// Chooses the size of the cluster, and returns the size of its larger side.
    fn two_sides(&mut self) -> usize {
        let smaller = self.number(2..=3);
        self.scenario.nodes = 2 * smaller + 1;
        if self.one_in(3) {
            self.scenario.config.expected_size = Some(self.scenario.nodes as u32);
        }
        smaller + 1
    }

    /// Cuts off the nodes from `larger` on, for at least this time.
    fn cut_off_smaller_side(
        &mut self,
        Range { start: begin, end }: Range<Duration>,
        larger: usize,
    ) {
        let others = (larger + 1..self.scenario.nodes).collect();
        let length = end - begin + self.uniform_time(150_000);
        let partition = Fault::Partition { others, is_one_way: false };
        self.push(begin, larger, Action::Network(partition, length));
    }

    /// Returns the time at which the last replacement has settled.
    fn replace_in_turn(&mut self, mut at: Duration, nodes: Range<usize>) -> Duration {
        for node in nodes {
            at += self.time(1..=20_000);
            self.push(at, node, Action::Crash);
            at += self.time(100..=10_000);
            self.push(at, node, Action::Start { moves: true });
            at += Duration::from_secs(10);
        }
        at
    }
}
