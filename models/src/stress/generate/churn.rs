//! Generates stress scenarios of a cluster under a scheduler: crashed members return under new names, a
//! task crashes in a loop, or most members leave at once. Each may outlast a shortened retention.

use std::time::Duration;

use super::Generator;
use crate::stress::scenario::{Action, Fault};

/// The time at which the churn begins. The cluster has formed by then.
const BEGIN: Duration = Duration::from_secs(10);

/// The number of members that an autoscaler always keeps.
const CORE: usize = 3;

impl Generator {
    pub(super) fn churn(&mut self) {
        self.scenario.checks_availability = true;
        self.scenario.is_encrypted = self.one_in(2);
        self.scenario.latency = Duration::from_micros(self.one_of(&[100, 1000, 20_000]));
        self.scenario.config.expected_size = self.one_in(2).then_some(CORE as u32);
        self.scenario.config.member_retention = self.one_in(2).then_some(Duration::from_secs(60));
        let kind = self.one_of(&[Self::crashed_pods, Self::crash_loop, Self::scale_in]);
        kind(self);
        if self.one_in(3) {
            let last = self.scenario.steps.iter().map(|step| step.at).max().unwrap_or(BEGIN);
            let length = last - BEGIN + Duration::from_secs(5);
            self.push(BEGIN, 0, Action::Network(Fault::Loss { percent: 5 }, length));
        }
        self.scenario.steps.sort_by_key(|step| step.at);
    }

    /// Members crash again and again, but never half of them at a time. A replacement may start before
    /// the failure is declared, and may get the crashed member's address.
    fn crashed_pods(&mut self) {
        let nodes = self.number(CORE..=7);
        self.replace_under_new_names(nodes);
        let mut at = BEGIN;
        for _ in 0..self.number(4..=8) {
            let first = self.number(0..=nodes - 2);
            let delay = self.time(100..=30_000);
            for offset in 0..self.number(1..=(nodes - 1) / 2) {
                let node = 1 + (first + offset) % (nodes - 1);
                let moves = !self.one_in(4);
                self.push(at, node, Action::Crash);
                self.push(at + delay, node, Action::Start { moves });
            }
            at += delay + self.time(20_000..=40_000);
        }
    }

    /// One further member crashes soon after each start, and is removed in the end.
    fn crash_loop(&mut self) {
        self.replace_under_new_names(CORE + 1);
        let mut at = BEGIN;
        self.push(at, CORE, Action::Crash);
        for _ in 0..self.number(6..=16) {
            at += self.time(5000..=25_000);
            self.push(at, CORE, Action::Start { moves: true });
            at += self.time(2000..=5000);
            self.push(at, CORE, Action::Crash);
        }
    }

    fn replace_under_new_names(&mut self, nodes: usize) {
        self.scenario.nodes = nodes;
        self.scenario.renames = true;
        self.scenario.config.replace_crashed = true;
    }

    /// All members but the core leave, in one instant or within a short time.
    fn scale_in(&mut self) {
        self.scenario.nodes = CORE + self.number(5..=30);
        self.scenario.drains = self.one_in(2);
        let spread = self.one_of(&[0, 10, 300]);
        for node in CORE..self.scenario.nodes {
            let at = BEGIN + self.uniform_time(spread);
            self.push(at, node, Action::Leave);
        }
    }
}
