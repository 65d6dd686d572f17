//! After the last fault: all lists agree, all senders proceed, and a message of each member reaches
//! all others. Since that message arrives in order, all earlier ones were delivered or reported.
//! In an overlay, the views take the place of the lists, and no message is confirmed.

use std::time::Duration;

use super::process::{Pid, State};
use super::scenario::{Burst, Confirmation, Quorum};
use super::violation::{Verdict, ensure};
use super::world::World;

/// The most members that send a last message.
const SENDERS: usize = 8;

const LAST_MESSAGE: Burst = Burst {
    count: 1,
    bytes: 1,
    confirmation: Some(Confirmation { by: Quorum::Live { percent: 100 }, processed: false }),
};

impl World<'_> {
    pub(super) fn recover(&mut self) -> Verdict {
        // An operator restarts what has stopped, and raises a small capacity. Slow applications speed up.
        if std::mem::take(&mut self.has_small_node) {
            self.running(self.scenario.nodes - 1).into_iter().for_each(|pid| self.crash(pid));
        }
        for node in 0..self.scenario.nodes {
            self.start_node(node, false)?;
        }
        self.members().collect::<Vec<_>>().into_iter().for_each(|pid| self.unchain(pid));
        self.processes.iter_mut().for_each(|process| process.time_per_message = Duration::ZERO);
        self.resume_subscriptions();
        let config = &self.scenario.config;
        // Tiny tables need the time in which their origins are forgotten.
        let is_tiny = usize::from(config.limits.origins) < self.processes.len() * 5 / 4 + 1;
        let expiry =
            config.gossip_interval * u32::from(is_tiny) * config.limits.forget_after.into();
        let limit = 3 * (self.settling + config.stall_timeout + expiry);
        self.wait_for_recovery(limit)?;

        let mut senders: Vec<_> = self.members().take(SENDERS).collect();
        let (since, end) = (self.now, self.now + limit);
        let confirmation = LAST_MESSAGE.confirmation.filter(|_| config.overlay.is_none());
        let burst = Burst { confirmation, ..LAST_MESSAGE };
        while let Some(&first) = senders.first() {
            let name = &self.processes[first].name;
            ensure!(
                self.now < end,
                Recovery,
                "{limit:?} after the lists agreed, no message of {name} has reached all members"
            );
            senders.iter().for_each(|pid| self.enqueue(self.processes[*pid].node, burst));
            self.wait_for_recovery(limit)?;
            senders.retain(|pid| !self.has_reached_all(*pid, since));
        }
        if config.overlay.is_some() {
            self.await_estimates()?;
        }
        self.settle_placement(limit)?;
        self.converge(limit)
    }

    fn has_reached_all(&self, sender: Pid, since: Duration) -> bool {
        let (messages, nodes) = (&self.ledgers[sender].messages, self.scenario.nodes);
        if self.scenario.config.overlay.is_some() {
            messages.iter().any(|it| it.sent >= since && it.holders.len() == nodes - 1)
        } else {
            messages.last().is_some_and(|last| last.is_met && last.holders.len() == nodes)
        }
    }

    fn wait_for_recovery(&mut self, limit: Duration) -> Verdict {
        let end = self.now + limit;
        loop {
            self.run_until(self.now + self.scenario.config.probe_interval())?;
            self.hand_out_keys();
            let obstacles = [
                Self::obstacle,
                Self::obstacle_of_topics,
                Self::obstacle_of_queries,
                Self::obstacle_of_searches,
                Self::obstacle_of_overlay,
            ];
            let Some(obstacle) = obstacles.iter().find_map(|obstacle| obstacle(self)) else {
                return Ok(());
            };
            ensure!(self.now < end, Recovery, "after {limit:?} without faults, {obstacle}");
        }
    }

    /// A rotation locks out the nodes that it cannot know of. An operator gives those the new key.
    pub(super) fn hand_out_keys(&mut self) {
        let Some(keys) = self.nodes[0].keys.clone().filter(|_| self.may_lock_out) else { return };
        for pid in self.members().collect::<Vec<_>>() {
            let process = &mut self.processes[pid];
            process
                .endpoint
                .replace_keys(process.clock.read(self.now), &keys)
                .expect("it has keys");
            self.knowledge.store(process.node, &keys);
        }
    }

    /// What shows that the cluster has not recovered.
    fn obstacle(&self) -> Option<String> {
        let mut ids: Vec<_> = self.members().map(|pid| self.processes[pid].id()).collect();
        ids.sort_unstable();
        let mut running =
            self.processes.iter().zip(&self.ledgers).filter(|(it, _)| it.state != State::Stopped);
        running.find_map(|(process, ledger)| {
            let (name, endpoint) = (&process.name, &process.endpoint);
            if !process.outbox.is_empty() || ledger.open > 0 || !process.is_running_member() {
                return Some(format!("{name} is still sending"));
            } else if let Err(why) = endpoint.readiness() {
                return Some(format!("{name} is not ready: {why}"));
            }
            let live: Vec<_> =
                endpoint.members().iter().filter(|it| it.is_live()).map(|it| it.id()).collect();
            let wrong = ids
                .iter()
                .find(|id| !live.contains(id) && self.scenario.config.overlay.is_none())
                .or(live.iter().find(|id| !ids.contains(id)))?;
            Some(format!(
                "the list of {name} is wrong about {}",
                self.processes[self.pids[wrong]].name
            ))
        })
    }
}
