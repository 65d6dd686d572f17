//! The last phase of a run, which checks liveness. The faults have ended. Some runs first check that the
//! remaining members are available. Then all stopped nodes restart, and each of these must happen within
//! a time limit:
//!
//! 1. All member lists agree, and no sender is blocked. In an overlay, where each node knows only a
//!    few neighbours, the graph of neighbours is connected.
//! 2. Several members each send a final message, which reaches all others. Delivery is ordered, so
//!    this shows that their earlier messages were delivered or reported as missed.
//! 3. In an overlay, the nodes estimate the cluster size correctly. Each shard is at its owner.
//! 4. All replicas of the map are equal, and exchange only digests. Repairing one missed write
//!    takes little traffic.
//! 5. No node marks its answers as stale.
//! 6. Updates that [linger](super::lingering) arrive in time.
//! 7. A hosted (user-defined) protocol satisfies its liveness properties.

use std::time::Duration;

use rumormill_core::cluster::MemberState;
use rumormill_core::cluster::config::layers::MachineSettings;

use super::ClusterSim;
use super::workload::{broadcast, map, placement};
use crate::stress::Invariant;
use crate::stress::coverage::Counter;
use crate::stress::oracles::{availability, convergence, freshness, overlay};
use crate::stress::scenario::{Burst, Confirmation, Quorum, Sharding, Writes};
use crate::stress::violation::{Verdict, ensure};

/// The maximum number of members that send a final message.
const SENDERS: usize = 8;

const LAST_MESSAGE: Burst = Burst {
    count: 1,
    bytes: 1,
    confirmation: Some(Confirmation { by: Quorum::Live { percent: 100 }, processed: false }),
};

/// The time limit for a correct size estimate, in epochs. The estimator yields one estimate per
/// epoch. One fault-free epoch is usually enough, but an estimate can miss the true size by chance,
/// so the limit allows several tries.
const EPOCHS: u32 = 10;

impl ClusterSim<'_> {
    /// Lets a quiet period pass before any node is restarted, and then checks that a majority is available.
    pub(super) fn rest(&mut self) -> Verdict {
        if !self.cluster.scenario.checks_availability {
            return Ok(());
        }
        self.unchain_all();
        self.run_until(self.cluster.now + availability::quiet(&self.cluster.scenario.config))?;
        if !self.oracles.availability.applies(&self.cluster) {
            return Ok(());
        }
        self.cluster.members().try_for_each(|pid| availability::check(&self.cluster, pid))
    }

    pub(super) fn recover(&mut self) -> Verdict {
        // End the remaining handicaps. One node may have run with a reduced map capacity; crash it,
        // so that it restarts with the normal one. Then start all stopped nodes, and let slow
        // applications read at full speed.
        if std::mem::take(&mut self.has_small_node) {
            self.cluster
                .running(self.cluster.scenario.nodes - 1)
                .into_iter()
                .for_each(|pid| self.crash(pid));
        }
        for node in 0..self.cluster.scenario.nodes {
            self.start_node(node, false)?;
        }
        self.unchain_all();
        if self.oracles.availability.is_outnumbered_by_crashes(&self.cluster) {
            self.forget_failed()?;
        }
        for process in &mut self.cluster.processes {
            process.time_per_message = Duration::ZERO;
            process.topics.resume(self.cluster.now);
        }
        let config = &self.cluster.scenario.config;
        // A node tracks at most `limits.origins` senders. If the run may have filled that table,
        // allow extra time for its old entries to expire.
        let is_tiny = usize::from(config.limits.origins) < self.cluster.processes.len() * 5 / 4 + 1;
        let expiry =
            config.gossip_interval * u32::from(is_tiny) * config.limits.forget_after.into();
        let limit = 3 * (self.cluster.settling + config.stall_timeout + expiry);
        self.wait_for_recovery(limit)?;

        let mut senders: Vec<_> = self.cluster.members().take(SENDERS).collect();
        let (since, end) = (self.cluster.now, self.cluster.now + limit);
        let confirmation = LAST_MESSAGE.confirmation.filter(|_| config.overlay.is_none());
        let burst = Burst { confirmation, ..LAST_MESSAGE };
        while let Some(&first) = senders.first() {
            let name = &self.cluster.processes[first].name;
            ensure!(
                self.cluster.now < end,
                Recovery,
                "{limit:?} after the lists agreed, no message of {name} has reached all members"
            );
            for &pid in &senders {
                let node = self.cluster.processes[pid].node;
                broadcast::enqueue(&mut self.cluster, node, burst);
            }
            self.wait_for_recovery(limit)?;
            senders
                .retain(|pid| !self.oracles.broadcast.has_reached_all(&self.cluster, *pid, since));
        }
        if config.overlay.is_some() {
            self.await_estimates()?;
        }
        self.settle_placement(limit)?;
        self.converge(limit)?;
        self.wait_for_freshness(limit)?;
        self.try_lingering(limit)
    }

    /// Lets node 0 forget the failed members, as the manual advises an operator to do.
    fn forget_failed(&mut self) -> Verdict {
        let Some(pid) = self.cluster.running(0) else { return Ok(()) };
        let members = self.cluster.processes[pid].endpoint.members();
        let mut failed = members.iter().filter(|it| it.state() == MemberState::Failed);
        failed.try_for_each(|member| self.forget(pid, member.name()))
    }

    /// Gives each member the cluster's seeds, since a chain breaks at each node that has stopped.
    fn unchain_all(&mut self) {
        Vec::from_iter(self.cluster.members()).into_iter().for_each(|pid| self.unchain(pid));
    }

    fn wait_for_freshness(&mut self, limit: Duration) -> Verdict {
        let end = self.cluster.now + limit;
        while let Some(obstacle) = freshness::obstacle(&self.cluster) {
            ensure!(
                self.cluster.now < end,
                Freshness,
                "after {limit:?} without faults, {obstacle}"
            );
            self.run_until(self.cluster.now + self.cluster.scenario.config.probe_interval())?;
            self.hand_out_keys();
        }
        Ok(())
    }

    pub(super) fn wait_for_recovery(&mut self, limit: Duration) -> Verdict {
        let end = self.cluster.now + limit;
        loop {
            self.run_until(self.cluster.now + self.cluster.scenario.config.probe_interval())?;
            self.hand_out_keys();
            let Some(obstacle) = self.oracles.obstacle(&self.cluster) else {
                return Ok(());
            };
            ensure!(self.cluster.now < end, Recovery, "after {limit:?} without faults, {obstacle}");
        }
    }

    /// Copies the encryption keys of node 0 to all members, if a key rotation may have locked some
    /// of them out. An operator would do the same.
    fn hand_out_keys(&mut self) {
        let Some(keys) = self.cluster.nodes[0].keys.clone().filter(|_| self.cluster.may_lock_out)
        else {
            return;
        };
        for pid in self.cluster.members().collect::<Vec<_>>() {
            let process = &mut self.cluster.processes[pid];
            process
                .endpoint
                .replace_keys(process.clock.read(self.cluster.now), &keys)
                .expect("it has keys");
            self.oracles.rotation.on_store(process.node, &keys);
        }
    }

    /// Waits until each member of an overlay has had a correct estimate of the cluster size, and of
    /// the mean, minimum and maximum of the members' values.
    fn await_estimates(&mut self) -> Verdict {
        let (config, mut waiting) =
            (&self.cluster.scenario.config, Vec::from_iter(self.cluster.members()));
        let averaging = config.census().averaging;
        let limit = config.probe_interval() * EPOCHS * u32::from(averaging.rounds + averaging.rest);
        let end = self.cluster.now + limit;
        while let Some(process) = waiting.first().map(|pid| &self.cluster.processes[*pid]) {
            ensure!(
                self.cluster.now < end,
                Size,
                "after {limit:?} without faults, {} estimates {:?} and {:?}",
                process.name,
                process.endpoint.size(),
                process.endpoint.aggregate()
            );
            self.run_until(self.cluster.now + config.probe_interval())?;
            waiting.retain(|pid| !overlay::has_true_estimate(&self.cluster, *pid));
        }
        self.cluster.coverage.count(Counter::SizeEstimated);
        Ok(())
    }

    /// Waits until each shard is at its owner, and then checks that members can call a shard.
    fn settle_placement(&mut self, limit: Duration) -> Verdict {
        let Some(Sharding { shards, .. }) = self.cluster.scenario.sharding else { return Ok(()) };
        let members = Vec::from_iter(self.cluster.members());
        members.iter().for_each(|pid| placement::set_weight(&mut self.cluster, *pid, 1));
        self.wait_for_shards(shards, limit)?;
        for pid in members.into_iter().take(4) {
            placement::call(&mut self.cluster, &mut self.oracles.placement, pid, 1);
            self.wait_for_shards(shards, limit)?;
            self.oracles.placement.check_last_call(&self.cluster, pid)?;
        }
        Ok(())
    }

    fn wait_for_shards(&mut self, shards: u32, limit: Duration) -> Verdict {
        let end = self.cluster.now + limit;
        while let Err((_, obstacle)) =
            placement::audit_holders(&mut self.cluster, &self.oracles.placement, shards)
        {
            ensure!(self.cluster.now < end, Shards, "after {limit:?} without faults, {obstacle}");
            self.run_until(self.cluster.now + self.cluster.scenario.config.probe_interval())?;
            self.hand_out_keys();
        }
        Ok(())
    }

    fn converge(&mut self, limit: Duration) -> Verdict {
        self.wait_for_agreement(limit)?;
        self.cluster
            .members()
            .try_for_each(|pid| convergence::check_watch(&self.cluster, &self.oracles.map, pid))?;

        self.await_idle_replicas()?;
        let keys = self
            .cluster
            .members()
            .map(|pid| self.cluster.processes[pid].endpoint.map_status().keys)
            .max();
        match keys.filter(|keys| *keys >= 100 && self.cluster.scenario.disk.is_some()) {
            Some(keys) => self.measure_repair(keys, limit),
            None => Ok(()),
        }
    }

    /// Waits for a period in which the replicas exchange only digests, and repair nothing. This may
    /// take several tries. Even equal replicas can start a repair, for example if a digest is
    /// delayed, or if an entry expires earlier at one node.
    fn await_idle_replicas(&mut self) -> Verdict {
        for _ in 0..4 + self.cluster.processes.len() {
            let before = convergence::repair_bytes(&self.cluster);
            self.run_until(self.cluster.now + 6 * self.cluster.scenario.config.gossip_interval)?;
            if convergence::repair_bytes(&self.cluster) == before {
                return Ok(());
            }
        }
        Err((Invariant::Cost, "equal replicas keep exchanging more than digests".into()))
    }

    /// Measures the cost of one repair: a node is down during one write, and restarts from its disk.
    fn measure_repair(&mut self, keys: u64, limit: Duration) -> Verdict {
        let node = self.cluster.scenario.nodes - 1;
        // Skip the measurement if there are ephemeral entries. One could expire meanwhile, and its
        // repair would add to the cost.
        if self.cluster.processes.iter().any(|process| process.map.has_ephemeral_entry) {
            return Ok(());
        }
        if let Some(pid) = self.cluster.running(node) {
            self.crash(pid);
        }
        map::enqueue(
            &mut self.cluster,
            0,
            Writes { key: 1, count: 1, bytes: Some(4), confirmation: None },
        );
        self.wait_until_spread(limit)?;
        let before = convergence::repair_bytes(&self.cluster);
        self.start_node(node, false)?;
        self.wait_for_agreement(limit)?;
        let cost = convergence::repair_bytes(&self.cluster) - before;
        convergence::check_repair_cost(&self.cluster, keys, cost)
    }

    /// Waits until only the crashed node lacks the write. Other members can miss it at first, for example if the
    /// crashed node is their relay, and their repairs must not add to the cost.
    fn wait_until_spread(&mut self, limit: Duration) -> Verdict {
        let end = self.cluster.now + limit;
        loop {
            self.run_until(self.cluster.now + self.cluster.scenario.config.gossip_interval)?;
            if convergence::is_at_rest(&self.cluster) {
                return Ok(());
            }
            ensure!(self.cluster.now < end, Convergence, "after {limit:?}, a write has not spread");
        }
    }

    fn wait_for_agreement(&mut self, limit: Duration) -> Verdict {
        let end = self.cluster.now + limit;
        while let Some(obstacle) = convergence::obstacle(&self.cluster, &self.oracles.map) {
            ensure!(
                self.cluster.now < end,
                Convergence,
                "after {limit:?} without faults, {obstacle}"
            );
            self.run_until(self.cluster.now + self.cluster.scenario.config.gossip_interval)?;
            self.hand_out_keys();
        }
        Ok(())
    }

    /// If the nodes host a protocol, continues the run until its liveness properties hold and the
    /// observation time has passed.
    pub(super) fn settle(&mut self) -> Verdict {
        let recovered = self.cluster.now;
        while let Some(monitor) = &mut self.monitor
            && let left =
                monitor.time_left(&self.cluster.processes, self.cluster.now - recovered)?
            && !left.is_zero()
        {
            self.run_until(
                self.cluster.now + left.min(self.cluster.scenario.config.probe_interval()),
            )?;
        }
        Ok(())
    }
}
