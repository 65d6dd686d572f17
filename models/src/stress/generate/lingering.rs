//! Lets the nodes of a stress scenario linger, and adds the short updates that then travel together.

use std::time::Duration;

use rumormill_engine::simulate::seeded;

use super::Generator;
use crate::stress::Scenario;
use crate::stress::scenario::{Action, Burst, Writes};

/// An arbitrary constant that is mixed into the seed. It makes the random choices about lingering
/// independent of the scenario's other random choices.
const STREAM: u64 = 0x006c_696e << 40;

impl Scenario {
    /// Whether the nodes linger. They do in every seventh seed, except in an overlay.
    pub(super) fn lingers(&self) -> bool {
        self.seed.is_multiple_of(7) && self.config.overlay.is_none()
    }

    pub(super) fn with_linger(self) -> Self {
        let mut draw = Generator { source: seeded(self.seed ^ STREAM), scenario: self };
        if draw.scenario.lingers() {
            let share = draw.one_of(&[1, 5, 50]);
            draw.scenario.config.linger = draw.scenario.config.gossip_interval / share;
            draw.scenario.has_prompt_nodes = draw.one_in(2);
        }
        draw.scenario
    }

    /// The linger of a node.
    pub(crate) fn linger(&self, node: usize) -> Duration {
        let is_prompt = self.has_prompt_nodes && node % 2 == 1;
        if is_prompt { Duration::ZERO } else { self.config.linger }
    }
}

impl Generator {
    /// Adds rounds in which several nodes send a short update, close in time to the other steps.
    pub(super) fn announce(&mut self, uses_map: bool) {
        for _ in 0..self.number(1..=6) {
            let mut at = self.time_near_a_step();
            for _ in 0..self.number(2..=12) {
                let bytes = self.log_uniform(4..=200);
                let action = if uses_map && self.one_in(2) {
                    let key = self.number(1..=10) as u32;
                    Action::Write(Writes { key, count: 1, bytes: Some(bytes), confirmation: None })
                } else {
                    Action::Send(Burst { count: 1, bytes, confirmation: None })
                };
                self.step(at, |_| action);
                at += self.time(1..=500);
            }
        }
    }
}
