//! Generates a scenario whose only load is the requests of a hosted protocol.

use std::time::Duration;

use rumormill_core::cluster::Limits;

use super::{Draw, KINDS};
use crate::simulate::seeded;
use crate::simulation::stress::scenario::{Action, Scenario};

impl Scenario {
    /// Each request has the number of its node, and its text.
    pub(in crate::simulation::stress) fn draw_hosted(
        seed: u64,
        most_nodes: usize,
        restarts: bool,
        requests: &[(u8, String)],
    ) -> Self {
        let mut draw = Draw { source: seeded(seed), scenario: Self::idle(seed, 2) };
        draw.settings(most_nodes);
        // They concern only the built-in services.
        draw.scenario.config.limits = Limits::default();
        draw.scenario.has_port_mapping = draw.sometimes(8);
        let span = draw.one_of(&[5_000, 20_000, 60_000]);
        while draw.scenario.steps.is_empty() {
            draw.add_some_of(KINDS, span);
            if draw.sometimes(16) {
                draw.mass_crash();
            }
            let Self { steps, late, .. } = &mut draw.scenario;
            steps.retain(|step| match step.action {
                Action::Crash | Action::Leave => restarts,
                Action::Start { .. } => restarts || late.contains(&step.node),
                Action::Network(..)
                | Action::Pause(_)
                | Action::RotateKey
                | Action::Forget { .. } => true,
                _ => false,
            });
        }
        draw.requests(requests, span);
        draw.scenario.steps.sort_by_key(|step| step.at);
        draw.scenario
    }
}

impl Draw {
    /// Most come close to a fault or to another request, and some race with the one before.
    fn requests(&mut self, requests: &[(u8, String)], span: usize) {
        let (first, mut at) = (self.node(), Duration::ZERO);
        for (index, (node, text)) in requests.iter().enumerate() {
            at = match self.number(1..=4) {
                1 => self.uniform_time(span),
                2 => at + self.uniform_time(2),
                _ => self.time_near_a_step(),
            };
            let node = (first + usize::from(*node)) % self.scenario.nodes;
            self.push(at, node, Action::Request { index, text: text.clone() });
        }
    }
}
