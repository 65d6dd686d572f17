//! Generates a stress scenario with *starved* members, which run only for a moment between long
//! pauses, as on a host that swaps.

use std::time::Duration;

use super::Generator;
use crate::stress::scenario::Action;

/// The earliest time of a pause. The cluster has formed by then.
const BEGIN: Duration = Duration::from_secs(20);

impl Generator {
    pub(super) fn starve_minority(&mut self) {
        // The member list needs several pages, so that a pause can interrupt a copy of the list.
        let nodes = self.number(16..=40);
        self.scenario.nodes = nodes;
        self.scenario.config.max_datagram = 400;
        self.scenario.checks_starvation = true;
        self.scenario.latency = Duration::from_micros(self.one_of(&[1000, 5000]));
        let pause = Duration::from_secs(5) + self.uniform_time(35_000);
        let starved = nodes - self.number(2..=3)..nodes;
        let mut at = BEGIN + self.uniform_time(1000);
        for _ in 0..8 {
            starved.clone().for_each(|node| self.push(at, node, Action::Pause(pause)));
            at += pause + self.scenario.latency * self.number(1..=12) as u32;
        }
    }
}
