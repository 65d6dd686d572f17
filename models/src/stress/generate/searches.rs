//! Adds searches to a stress scenario. A search spreads through the cluster by flooding, expanding
//! rings or random walks, and collects results from the nodes that it reaches.

use std::time::Duration;

use rumormill_protocols::protocols::search::{MAX_RESULT, Mode};

use super::Generator;
use crate::stress::scenario::{Action, Search};

impl Generator {
    /// Adds searches within about the first `span` milliseconds.
    pub(super) fn use_searches(&mut self, span: usize) {
        for _ in 0..self.number(1..=6) {
            // Favour early times, when a search is least likely to be disturbed by a fault.
            let times = [self.time_near_a_step(), self.time(100..=span)];
            let (at, node) = (self.one_of(&times), self.node());
            if self.one_in(4) {
                let (is_behind_nat, search) = (self.one_in(2), self.search());
                self.push(at, node, Action::ClientSearch { is_behind_nat, search });
                continue;
            }
            // A node runs only four searches at a time, so it refuses the fifth.
            for _ in 0..self.one_of(&[1, 1, 1, 1, 5]) {
                let search = self.search();
                self.push(at, node, Action::Search(search));
            }
        }
    }

    fn search(&mut self) -> Search {
        let (ttl, degree) = (self.log_uniform(1..=16) as u8, self.one_of(&[1, 2, 7, 16]));
        let (wait, enough) =
            (self.number(1..=3) as u8, self.number(1..=self.scenario.nodes) as u16);
        let mode = match self.number(1..=4) {
            1 => Mode::Rings { first: 1, step: ttl.div_ceil(4), last: ttl, degree, wait, enough },
            2 => Mode::Walk { walkers: degree, hops: 2 * ttl },
            _ => Mode::Flood { ttl, degree },
        };
        let delay = if self.one_in(4) { self.time(100..=30_000) } else { Duration::ZERO };
        Search { mode, bytes: self.log_uniform(1..=MAX_RESULT), delay }
    }
}
