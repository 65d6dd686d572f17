//! Shrinks a failing scenario. Each simplification is tried in turn, and kept if the same invariant
//! still fails.

use std::time::Duration;

use rumormill_core::cluster::{Config, Limits};

use crate::stress::Scenario;
use crate::stress::scenario::{Action, Fault, Replacement, Step, Style};

/// The simplifications of the settings.
const SETTINGS: &[fn(&mut Scenario)] = &[
    |it| it.config.overlay = None,
    |it| it.driver = Style::Plain,
    |it| it.is_encrypted = false,
    |it| it.has_drift = false,
    |it| it.has_port_mapping = false,
    |it| it.mtu_lifetime = None,
    |it| it.disk = None,
    |it| it.has_small_node = false,
    |it| it.prefers_gaps = false,
    |it| it.mixes_topics = false,
    |it| it.trickles = false,
    |it| it.sharding.iter_mut().for_each(|it| it.waits = false),
    |it| it.sharding.iter_mut().for_each(|it| (it.padding, it.delay) = Default::default()),
    |it| it.zones = 1,
    |it| {
        it.seeds = 1;
        it.has_virtual_seed = false;
    },
    |it| it.is_chained = false,
    |it| it.latency = Duration::from_millis(1),
    |it| it.config.expected_size = None,
    |it| it.config.member_retention = None,
    |it| it.listing = Default::default(),
    |it| it.config.skip_history = false,
    |it| it.config.skip_lagging = false,
    |it| it.has_prompt_nodes = false,
    |it| (it.config.linger, it.has_prompt_nodes) = Default::default(),
    |it| it.config.limits = Limits::default(),
    |it| it.config.map_fanout = Config::default().map_fanout,
    |it| it.config.preset = Config::default().preset,
    |it| it.config.max_datagram = Config::default().max_datagram,
    |it| it.config.stall_timeout = Config::default().stall_timeout,
    |it| it.config.gossip_interval = Config::default().gossip_interval,
];

/// The simplifications of one step.
const STEPS: &[fn(&mut Action)] = &[
    |action| {
        if let Action::Send(burst) | Action::Client { burst, .. } | Action::Publish { burst, .. } =
            action
        {
            burst.count = burst.count.div_ceil(2);
        }
    },
    |action| {
        if let Action::Send(burst)
        | Action::SendWhenReady { burst, .. }
        | Action::Publish { burst, .. }
        | Action::Client { burst, .. } = action
        {
            burst.bytes = 1;
        }
    },
    |action| {
        if let Action::Send(burst) | Action::Publish { burst, .. } = action {
            burst.confirmation = None;
        }
    },
    |action| {
        if let Action::Write(writes) = action {
            writes.count = writes.count.div_ceil(2);
        }
    },
    |action| {
        if let Action::Write(writes) = action {
            writes.bytes = writes.bytes.and(Some(4));
            writes.confirmation = None;
        }
    },
    |action| {
        if let Action::Search(search) | Action::ClientSearch { search, .. } = action {
            search.bytes = 1;
            search.delay = Duration::ZERO;
        }
    },
    |action| {
        if let Action::ClientSearch { search, .. } = action {
            *action = Action::Search(*search);
        }
    },
];

impl Scenario {
    /// Returns a scenario with fewer nodes, faults and messages that violates the same invariant. A
    /// scenario without a violation is returned unchanged.
    #[must_use]
    pub fn shrink(&self) -> Self {
        let invariant = |scenario: &Self| scenario.run().violation.map(|it| it.invariant);
        let Some(violated) = invariant(self) else { return self.clone() };
        self.shrink_while(&|simpler| invariant(simpler) == Some(violated))
    }

    /// Keeps each simplification that still `fails`.
    pub(crate) fn shrink_while(&self, fails: &dyn Fn(&Self) -> bool) -> Self {
        let mut best = self.clone();
        let attempt = |best: &mut Self, change: &dyn Fn(&mut Self)| {
            let mut simpler = best.clone();
            change(&mut simpler);
            let is_better = simpler != *best && fails(&simpler);
            if is_better {
                *best = simpler;
            }
            is_better
        };
        loop {
            let before = best.clone();
            // Remove nodes first. The time of a run grows with the square of the number of nodes,
            // so this speeds up all later attempts.
            for size in halves(best.nodes) {
                for first in (0..best.nodes).step_by(size).rev() {
                    attempt(&mut best, &|it| {
                        (first..it.nodes.min(first + size)).rev().for_each(|node| it.remove(node))
                    });
                }
            }
            for size in halves(best.steps.len()) {
                for first in (0..best.steps.len()).step_by(size).rev() {
                    attempt(&mut best, &|it| {
                        drop(it.steps.drain(first..it.steps.len().min(first + size)))
                    });
                }
            }
            for node in best.late.clone() {
                attempt(&mut best, &|it| it.late.retain(|late| *late != node));
            }
            for simplify in SETTINGS {
                attempt(&mut best, simplify);
            }
            for index in 0..best.steps.len() {
                for simplify in STEPS {
                    while attempt(&mut best, &|it| simplify(&mut it.steps[index].action)) {}
                }
            }
            if best == before {
                return best;
            }
        }
    }

    /// Removes a node with its steps, and renumbers the later ones.
    fn remove(&mut self, node: usize) {
        if self.nodes <= 2 {
            return;
        }
        let keep = |other: &mut usize| {
            let stays = *other != node;
            *other -= usize::from(*other > node);
            stays
        };
        self.nodes -= 1;
        self.seeds = (self.seeds - usize::from(node < self.seeds)).max(1);
        self.config.expected_size = self.config.expected_size.map(|size| size.max(2) - 1);
        self.late.retain_mut(keep);
        self.steps.retain_mut(|Step { node, action, .. }| match action {
            Action::SendWhenReady { other, .. }
            | Action::Forget { other }
            | Action::SwapAddresses { other }
            | Action::ReplaceDisk(Replacement::Clone { other })
            | Action::Network(Fault::Block { other }, _) => keep(other) && keep(node),
            Action::Network(Fault::Partition { others, .. }, _) => {
                others.retain_mut(keep);
                keep(node)
            }
            Action::Network(
                Fault::Loss { .. } | Fault::Duplication { .. } | Fault::Delay(_),
                _,
            ) => {
                // These faults affect all nodes. Keep them even if their step names the removed
                // node, by assigning the step to node 0.
                *node = 0;
                true
            }
            Action::Request { .. } => {
                // Node 0 takes over the requests of a removed node.
                if !keep(node) {
                    *node = 0;
                }
                true
            }
            _ => keep(node),
        });
    }
}

/// The sizes of the chunks to remove from a list: powers of two, the greatest first.
fn halves(length: usize) -> impl Iterator<Item = usize> {
    (0..=length.max(1).ilog2()).rev().map(|bits| 1 << bits)
}
