//! Generates a stress scenario with the default settings, a steady load, and one lagging or stalled member.
//!
//! That member crashes, pauses or has a bad link. It must not delay the healthy members.

use std::time::Duration;

use super::Generator;
use crate::stress::scenario::{Action, Fault, Load};
use crate::stress::sim::workload::load::{ROUND, WARM_UP};

/// The time at which the load begins. The cluster has formed by then.
const BEGIN: Duration = Duration::from_secs(5);

/// The number of rounds of the load; each round publishes one message.
///
/// A publisher has to wait once a subscriber is `Config::lag_allowance` bytes behind. With this few
/// rounds, that never happens, even if that member receives nothing.
const ROUNDS: u32 = 300;

impl Generator {
    pub(super) fn degrade_one(&mut self) {
        let nodes = self.number(3..=20);
        self.scenario.nodes = nodes;
        self.scenario.zones = self.one_of(&[1, 1, 3]);
        self.scenario.is_encrypted = self.one_in(2);
        self.scenario.latency = Duration::from_micros(self.one_of(&[100, 1000, 20_000]));
        let load = Load {
            rounds: ROUNDS,
            message: self.one_of(&[100, 5000, 5000, 20_000]),
            // With values of up to 5 kB, shedding hides a writer that waits for the slowest member.
            value: self.one_of(&[100, 2000, 5000, 20_000]),
            reply: self.one_of(&[100, 5000]),
        };
        let sender = self.node();
        self.push(BEGIN, sender, Action::Load(load));

        let length = self.one_of(&[ROUND * ROUNDS / 5, ROUND * ROUNDS, ROUND * ROUNDS]);
        let link = |fault| Action::Network(fault, length);
        let action = match self.number(1..=6) {
            1 => Action::Crash,
            2 => Action::Pause(length),
            3 => link(Fault::LinkLoss { percent: self.one_of(&[10, 30, 60]) }),
            4 => link(Fault::LinkDelay(self.time(100..=1500))),
            5 => link(Fault::Downlink { kilobytes: self.one_of(&[16, 100]) }),
            _ => link(Fault::Bandwidth { kilobytes: self.one_of(&[16, 100]) }),
        };
        let at = BEGIN + WARM_UP + self.uniform_time(3000);
        let degraded = (sender + self.number(1..=nodes - 1)) % nodes;
        self.push(at, degraded, action);
    }
}
