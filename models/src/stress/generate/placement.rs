//! Adds shard placement, which distributes shards of application state over the members, to a
//! stress scenario.
//!
//! The added steps call shards, make members join and leave, and change members' *weights*. A
//! member's weight determines its share of the shards.

use std::mem;
use std::time::Duration;

use rumormill_core::cluster::Limits;

use super::Generator;
use crate::stress::scenario::{Action, Fault, Sharding};

/// The period over which the steps are spread, in milliseconds.
const SPAN: usize = 30_000;

/// How long the link between a leaving node and node 1 stays blocked. This is longer than the
/// leaving node would wait, so any shards for node 1 must take another route.
const BLOCKED: Duration = Duration::from_secs(45);

/// Faults that are too mild to get a member declared failed, except in rare cases. The pause is
/// only long enough for the paused member to be suspected.
const MILD: &[fn(&mut Generator, Duration)] = &[
    |draw, at| draw.fault(at, |it| Fault::Loss { percent: it.one_of(&[1, 5, 20]) }),
    |draw, at| draw.fault(at, |_| Fault::Duplication { percent: 50 }),
    |draw, at| draw.fault(at, |it| Fault::Delay(it.time(1..=200))),
    |draw, at| draw.step(at, |it| Action::Pause(3 * it.scenario.config.probe_interval())),
];

impl Generator {
    /// Generates a scenario in which members join and leave, several at a time, but none crashes.
    /// Without crashes, a shard must never run on two members at once, or lose its state.
    pub(super) fn scale(&mut self) {
        self.settings(10);
        self.scenario.config.limits = Limits::default();
        self.scenario.is_chained = false;
        self.add_some_of(MILD, SPAN);
        let waves = [(); 2].map(|()| Duration::from_secs(10) + self.uniform_time(SPAN));
        let mut blocks_a_link = self.one_in(2);
        for node in 0..self.scenario.nodes {
            let mut at = self.one_of(&waves) + self.time(1..=2000);
            if node >= self.scenario.seeds && self.one_in(3) {
                self.scenario.late.push(node);
            } else if node != 1 && self.one_in(2) {
                self.push(at, node, Action::Leave);
                if mem::take(&mut blocks_a_link) {
                    let from = at - Duration::from_secs(1) + self.time(1..=1500);
                    self.push(from, node, Action::Network(Fault::Block { other: 1 }, BLOCKED));
                    at += BLOCKED;
                }
                at += self.time(8000..=20_000);
            } else {
                continue;
            }
            let moves = self.one_in(2);
            self.push(at, node, Action::Start { moves });
        }
        self.use_placement();
    }

    pub(super) fn use_placement(&mut self) {
        self.scenario.drains = true;
        self.scenario.sharding = Some(Sharding {
            shards: self.one_of(&[1, 4, 16, 64]),
            waits: self.one_in(4),
            padding: self.one_of(&[0, 1000, 200_000]),
            delay: if self.one_in(2) { self.time(1..=300) } else { Duration::ZERO },
        });
        for _ in 0..self.number(0..=6) {
            let at = self.time_near_a_step();
            self.step(at, |it| Action::SetWeight(it.one_of(&[0, 0, 1, 3])));
        }
        for _ in 0..self.number(10..=60) {
            let at = self.time_near_a_step();
            self.step(at, |it| Action::CallShards(it.log_uniform(1..=16) as u8));
        }
        self.scenario.steps.sort_by_key(|step| step.at);
    }
}
