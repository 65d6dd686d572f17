//! Generates a stress scenario in which some members miss writes during short partitions and pauses.
//!
//! Each outage ends at about the time when members are declared failed. The outages are far apart,
//! since the promise about a fresh map assumes that no other fault interferes.

use std::time::Duration;

use super::Generator;
use crate::stress::scenario::{Action, Fault, Writes};

const SPACING: Duration = Duration::from_secs(60);

impl Generator {
    pub(super) fn short_outages(&mut self) {
        let nodes = self.number(3..=8);
        self.scenario.nodes = nodes;
        self.scenario.latency = Duration::from_micros(self.one_of(&[1000, 20_000]));
        for round in 1..=6 {
            let at = SPACING * round + self.uniform_time(1000);
            let length = Duration::from_secs(5) + self.uniform_time(8000);
            let others = (1..self.number(1..=nodes / 2)).collect();
            let outage = match self.one_in(4) {
                true => Action::Pause(length),
                false => Action::Network(Fault::Partition { others, is_one_way: false }, length),
            };
            self.push(at, 0, outage);
            let writes = Writes { key: 0, count: 3, bytes: Some(100), confirmation: None };
            self.push(at + length / 2, nodes - 1, Action::Write(writes));
        }
    }
}
