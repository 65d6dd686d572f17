//! Generates a stress scenario for a user's protocol that the nodes host. The scenario contains
//! faults and the protocol's requests, but no workload for the built-in services.

use std::time::Duration;

use rumormill_core::cluster::Limits;
use rumormill_engine::simulate::seeded;

use super::{Generator, KINDS};
use crate::stress::hosted::StressCheck;
use crate::stress::scenario::{Action, Scenario, Step};

impl Scenario {
    /// Generates the scenario for a seed. Each request is given as its node's number and its text.
    pub(crate) fn draw_hosted(seed: u64, check: &StressCheck, requests: &[(u8, String)]) -> Self {
        let mut draw = Generator { source: seeded(seed), scenario: Self::idle(seed, 2) };
        let restarts = check.restarts;
        draw.settings(check.nodes.into());
        if check.fixed_size {
            let Self { nodes, config, .. } = &mut draw.scenario;
            *nodes = check.nodes.into();
            config.expected_size = config.expected_size.and(Some(check.nodes.into()));
        }
        // Undo the random limits, since they affect only the built-in services.
        draw.scenario.config.limits = Limits::default();
        draw.scenario.has_port_mapping = draw.one_in(8);
        let span = draw.one_of(&[5_000, 20_000, 60_000]);
        while draw.scenario.steps.is_empty() {
            draw.add_some_of(KINDS, span);
            if draw.one_in(16) {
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
        let faults = draw.scenario.steps.len();
        draw.requests(requests, span);
        if check.requests_in_order {
            put_in_order(&mut draw.scenario.steps[faults..]);
        }
        if check.has_disks {
            draw.faults_of_disks(faults, restarts);
        }
        for step in &mut draw.scenario.steps {
            if let Action::Start { moves } = &mut step.action {
                *moves &= check.new_addresses;
            }
        }
        draw.scenario.steps.sort_by_key(|step| step.at);
        draw.scenario
    }
}

/// Reassigns the times among each node's requests, so that the node makes its requests in the order
/// in which they are listed.
fn put_in_order(requests: &mut [Step]) {
    requests.sort_by_key(|step| step.node);
    for steps in requests.chunk_by_mut(|one, next| one.node == next.node) {
        let mut times = Vec::from_iter(steps.iter().map(|step| step.at));
        times.sort_unstable();
        steps.iter_mut().zip(times).for_each(|(step, at)| step.at = at);
    }
}

impl Generator {
    /// Adds faults soon after requests, while the resulting disk writes are likely to be in
    /// progress. Either a disk fails, one node crashes, or all nodes crash. `first` is the index of
    /// the first step that is a request.
    fn faults_of_disks(&mut self, first: usize, restarts: bool) {
        let (latency, last) = (self.log_uniform(1..=300), self.scenario.steps.len() - 1);
        self.scenario.disk = Some(Duration::from_millis(latency as u64));
        for _ in 0..self.number(0..=4) {
            let request = self.number(first.min(last)..=last);
            let at = self.scenario.steps[request].at + self.uniform_time(2 * latency);
            let victims = match self.number(0..=if restarts { 2 } else { 0 }) {
                0 => {
                    self.step(at, |it| Action::FailDisk(it.length()));
                    continue;
                }
                1 => vec![self.node()],
                _ => (0..self.scenario.nodes).collect(),
            };
            for node in victims {
                let (back, moves) = (at + self.time(10..=3000), self.one_in(3));
                self.push(at, node, Action::Crash);
                self.push(back, node, Action::Start { moves });
            }
        }
    }

    /// Schedules the requests. Most come close to a fault or to another request, and some race with
    /// the previous request.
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
