//! After the last fault: all replicas become equal, stay quiet, and repair a difference cheaply.

use std::time::Duration;

use super::Invariant;
use super::coverage::Counter;
use super::history::{PLAIN, identify};
use super::process::Pid;
use super::scenario::Writes;
use super::violation::{Verdict, ensure};
use super::world::World;
use super::writing::service;

/// The most bytes of queries and answers for one difference, in each halving of the keys and writers.
const LEVEL: u64 = 200;

impl World<'_> {
    pub(super) fn converge(&mut self, limit: Duration) -> Verdict {
        self.wait_for_agreement(limit)?;
        self.members().try_for_each(|pid| self.judge_contents(pid))?;

        self.judge_idle()?;
        let keys = self.members().map(|pid| self.processes[pid].endpoint.map_status().keys).max();
        match keys.filter(|keys| *keys >= 100 && self.scenario.disk.is_some()) {
            Some(keys) => self.judge_repair(keys, limit),
            None => Ok(()),
        }
    }

    /// A delayed digest may still cause a pass, and so does a hidden entry that expires at one node first.
    fn judge_idle(&mut self) -> Verdict {
        for _ in 0..4 + self.processes.len() {
            let before = self.repair_bytes();
            self.run_until(self.now + 6 * self.scenario.config.gossip_interval)?;
            if self.repair_bytes() == before {
                return Ok(());
            }
        }
        Err((Invariant::Cost, "equal replicas keep exchanging more than digests".into()))
    }

    /// A node is down during one write, and restarts from its disk.
    fn judge_repair(&mut self, keys: u64, limit: Duration) -> Verdict {
        let node = self.scenario.nodes - 1;
        // An ephemeral entry that expires would be another difference.
        if self.processes.iter().any(|process| process.map.has_ephemeral_entry) {
            return Ok(());
        }
        if let Some(pid) = self.running(node) {
            self.crash(pid);
            self.wait_until_off_route(pid, limit)?;
        }
        let before = self.repair_bytes();
        self.enqueue_writes(0, Writes { key: 1, count: 1, bytes: Some(4), confirmation: None });
        self.run_until(self.now + self.scenario.config.gossip_interval)?;
        self.start_node(node, false)?;
        self.wait_for_agreement(limit)?;
        let cost = self.repair_bytes() - before;
        let most = LEVEL * u64::from(keys.ilog2() + self.processes.len().ilog2() + 2);
        ensure!(cost <= most, Cost, "one difference among {keys} keys has cost {cost} bytes");
        self.coverage.count(Counter::CostJudged);
        Ok(())
    }

    /// With tiny batches even one short write takes a route. A crashed relay would make further replicas differ.
    fn wait_until_off_route(&mut self, crashed: Pid, limit: Duration) -> Verdict {
        let (id, end) = (self.processes[crashed].id(), self.now + limit);
        let config = &self.scenario.config;
        let is_routed = config.limits.batch < 1024 && self.scenario.has_relays();
        while is_routed
            && self.now < end
            && let Some(writer) = self.running(0)
            && self.processes[writer].endpoint.member(id).is_some_and(|it| it.is_live())
        {
            self.run_until(self.now + self.scenario.config.gossip_interval)?;
        }
        Ok(())
    }

    fn repair_bytes(&self) -> u64 {
        self.processes.iter().map(|process| process.endpoint.map_status().repair_bytes).sum()
    }

    fn wait_for_agreement(&mut self, limit: Duration) -> Verdict {
        let end = self.now + limit;
        while let Some(obstacle) = self.disagreement() {
            ensure!(self.now < end, Convergence, "after {limit:?} without faults, {obstacle}");
            self.run_until(self.now + self.scenario.config.gossip_interval)?;
            self.hand_out_keys();
        }
        Ok(())
    }

    fn disagreement(&self) -> Option<String> {
        let first = &self.processes[self.members().next()?];
        self.members().map(|pid| &self.processes[pid]).find_map(|process| {
            let (name, status) = (&process.name, process.endpoint.map_status());
            let [ours, theirs] =
                [process, first].map(|it| it.endpoint.map_machine().replica().fingerprint());
            if !process.map.outbox.is_empty() {
                Some(format!("{name} is still writing"))
            } else if !status.synchronized || status.repairing_from.is_some() {
                Some(format!("{name} is not synchronised"))
            } else if status.unstored > 0 || status.store_error.is_some() {
                Some(format!("{name} has not stored its replica"))
            } else if process.map.shown.values != first.map.shown.values || ours != theirs {
                Some(format!("the replicas of {name} and {} differ", first.name))
            } else {
                self.members().find_map(|owner| self.wrong_service(process.node, owner))
            }
        })
    }

    /// A member shows the ephemeral entry of a running process, and none of an earlier one. That may
    /// have had a clock that was ahead, and then outranks it until it expires.
    fn wrong_service(&self, node: usize, owner: Pid) -> Option<String> {
        let (reader, owner) = (&self.processes[self.running(node)?], &self.processes[owner]);
        let shown = reader.endpoint.map_get(&service(owner.node)).map(|item| item.value());
        let mut earlier = self.nodes[owner.node].lives.iter().rev().skip(1);
        let may_be_outranked = self.scenario.has_skew()
            && earlier.any(|pid| self.processes[*pid].map.has_ephemeral_entry);
        let is_right = match shown {
            Some(value) => owner.map.has_ephemeral_entry && value == owner.name,
            None => !owner.map.has_ephemeral_entry || may_be_outranked,
        };
        (!is_right).then(|| {
            format!("{} is wrong about the ephemeral entry of {}", reader.name, owner.name)
        })
    }

    fn judge_contents(&self, pid: Pid) -> Verdict {
        let process = &self.processes[pid];
        let listed = process.endpoint.map_list(PLAIN, "").map(|item| identify(&item)).collect();
        ensure!(
            process.map.shown.values == listed,
            Convergence,
            "the watch of {} has missed a change",
            process.name
        );
        Ok(())
    }

    /// Neither deleted keys nor others exceed their limits.
    pub(super) fn judge_map_limits(&self, pid: Pid) -> Verdict {
        let process = &self.processes[pid];
        let (name, tombstones) = (&process.name, process.endpoint.map_status().tombstones);
        ensure!(
            160 * tombstones <= self.scenario.config.limits.tombstones,
            Deletion,
            "{name} keeps {tombstones} tombstones"
        );
        Ok(())
    }
}
