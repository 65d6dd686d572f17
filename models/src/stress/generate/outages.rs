//! Generates a stress scenario in which some members miss writes during short partitions and pauses.
//!
//! Each outage ends at about the time when members are declared failed. The outages are far apart,
//! since the promise about a fresh map assumes that no other fault interferes.
//!
//! In the last outages, a subscriber misses the start of a publisher.

use std::time::Duration;

use super::Generator;
use crate::stress::scenario::{Action, Burst, Fault, Reader, TOPICS, Writes};

const SPACING: Duration = Duration::from_secs(60);

/// A node that is neither the seed nor the publisher.
const SUBSCRIBER: usize = 1;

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
        let subscription = Action::Subscribe { pattern: TOPICS[0], reader: Reader::Prompt };
        self.push(SPACING * 7, SUBSCRIBER, subscription);
        (8..=9).for_each(|round| self.unseen_publisher(SPACING * round));
    }

    /// Restarts the last node during an outage of the subscriber. The new process publishes at once.
    fn unseen_publisher(&mut self, at: Duration) {
        let publisher = self.scenario.nodes - 1;
        let length = Duration::from_secs(5) + self.uniform_time(25_000);
        let partition = Fault::Partition { others: Vec::new(), is_one_way: self.one_in(4) };
        let outage = self.one_of(&[Action::Pause(length), Action::Network(partition, length)]);
        let start = at + self.uniform_time(5000);
        let burst = Burst { count: 3, bytes: 100, confirmation: None };
        self.push(at - SPACING / 4, publisher, Action::Leave);
        self.push(at, SUBSCRIBER, outage);
        self.push(start, publisher, Action::Start { moves: false });
        self.push(start, publisher, Action::Publish { topic: TOPICS[0], burst });
    }
}
