//! Generates a stress scenario in which the only seed is a load balancer.
//!
//! The nodes found their cluster through the balancer. Then two nodes at a time restart beside the
//! running cluster, and each sends a confirmed message as soon as it is ready.

use std::time::Duration;

use super::Generator;
use crate::stress::scenario::{Action, Fault};

/// The time between two restarts. The network becomes calm within this time.
const SPACING: Duration = Duration::from_secs(60);

const ROUNDS: u32 = 4;

impl Generator {
    pub(super) fn virtual_seed(&mut self) {
        let nodes = self.number(3..=8);
        self.scenario.nodes = nodes;
        self.scenario.seeds = nodes;
        self.scenario.has_virtual_seed = true;
        // With an expected size of 2, the restarted nodes could take themselves for the whole cluster.
        self.scenario.config.expected_size =
            self.one_of(&[None, Some(2), Some(2), Some(nodes as u32)]);
        self.scenario.is_encrypted = self.one_in(2);
        self.scenario.has_port_mapping = self.one_in(4);
        self.scenario.latency = Duration::from_micros(self.one_of(&[100, 1000, 20_000]));
        (1..=ROUNDS).for_each(|round| self.restart_two(SPACING * round));
        // Only the last restart meets a fault, since a fault excuses a second cluster until the recovery.
        match self.one_in(2) {
            true => self.partition(SPACING * ROUNDS),
            false => {
                self.fault(SPACING * ROUNDS, |it| Fault::Loss { percent: it.one_of(&[20, 50]) })
            }
        }
        self.scenario.steps.sort_by_key(|step| step.at);
    }

    fn restart_two(&mut self, at: Duration) {
        let first = self.node();
        let end = self.one_of(&[Action::Crash, Action::Leave]);
        let moves = self.one_in(2);
        let back_at = at + self.time(500..=10_000);
        for node in [first, (first + 1) % self.scenario.nodes] {
            self.push(at, node, end.clone());
            let starts_at = back_at + self.uniform_time(500);
            self.push(starts_at, node, Action::Start { moves });
            let burst = self.confirmed_message();
            self.push(starts_at, node, Action::SendWhenReady { other: node, burst });
        }
    }
}
