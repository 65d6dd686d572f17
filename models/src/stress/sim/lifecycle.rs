//! Starts and stops simulated processes. Each change also updates `Audiences`, the record of which
//! members each process must know of.
//!
//! A *process* is one run of a node, from start to stop. It joins through its *seeds*. In a
//! *chained* scenario, a non-seed node `i` initially knows only its predecessor, node `i - 1`.

use std::net::SocketAddr;
use std::time::Duration;

use rumormill_contract::rand::RngExt;
use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::endpoint::mechanisms;
use rumormill_core::cluster::{Endpoint, EndpointBuilder};
use rumormill_engine::simulate::below;
use rumormill_protocols::keys::KeyRing;

use super::cluster::address;
use super::process::{Clock, Nat, Pid, Process, State};
use super::{ClusterSim, FLUSH_TIMEOUT, balancer, disk, workload};
use crate::stress::coverage::Counter;
use crate::stress::oracles::overlay;
use crate::stress::oracles::queries::{ZONE, zone};
use crate::stress::scenario::Action;
use crate::stress::violation::Verdict;

/// A map capacity that holds only a few short values.
const SMALL_CAPACITY: u64 = 600;

/// The system time at the start of a run, in milliseconds since 1970.
pub(super) const BEGINNING: u64 = 1_767_225_600_000;

impl ClusterSim<'_> {
    /// Starts a node unless it is running. A process that is still leaving is killed first, as a
    /// service manager would do. With `moves`, the node restarts on a new port, unless its address
    /// is a seed.
    pub(super) fn start_node(&mut self, node: usize, moves: bool) -> Verdict {
        let incarnations = &self.cluster.nodes[node].incarnations;
        let (count, previous) = (incarnations.len(), incarnations.last().copied());
        let mut own = self.cluster.nodes[node].address;
        if let Some(previous) = previous {
            match self.cluster.processes[previous].state {
                State::Running => return Ok(()),
                State::Leaving => self.kill(previous),
                State::Stopped => {}
            }
            let scenario = self.cluster.scenario;
            let seeds_can_move = scenario.has_virtual_seed || scenario.has_named_seed;
            let moves = moves && (node >= scenario.seeds || seeds_can_move);
            own.set_port(own.port() + u16::from(moves));
            self.cluster.nodes[node].address = own;
            self.cluster.audiences.release(previous);
            self.oracles.placement.on_given_up(previous);
            match self.addresses.get(&own) {
                None => self.cluster.coverage.count(Counter::Moved),
                Some(&it) if self.cluster.processes[it].node == node => {
                    self.cluster.coverage.count(Counter::Restarted)
                }
                Some(&other) => self.cluster.displace(other),
            }
        }
        let mut config = self.cluster.scenario.config.clone();
        config.name = self.cluster.scenario.name(node);
        config.mtu_discovery = Some(self.cluster.scenario.discovers_mtu(node));
        config.linger = self.cluster.scenario.linger(node);
        config.zone = "z".repeat(node % self.cluster.scenario.zones);
        if self.cluster.scenario.steps.iter().any(|step| step.action == Action::Collect) {
            config.tags.insert(ZONE.into(), zone(node));
        }
        if config.overlay.is_some() {
            config.value = overlay::value(node);
        }
        if self.has_small_node && node + 1 == self.cluster.scenario.nodes {
            config.map_capacity = SMALL_CAPACITY;
        }
        let name = if count < 4 {
            config.name.clone() + &"'".repeat(count)
        } else {
            format!("{}'{count}", config.name)
        };
        if self.cluster.scenario.renames && count > 0 {
            config.name = format!("{}-{count}", config.name);
            self.cluster.coverage.count(Counter::Renamed);
        }
        let is_founder = node == 0 && self.cluster.scenario.seeds == 1;
        let seeds = match self.cluster.scenario.is_chained && node >= self.cluster.scenario.seeds {
            _ if self.cluster.scenario.has_virtual_seed => vec![balancer::ADDRESS],
            true => vec![self.cluster.nodes[node - 1].address],
            false => {
                (0..self.cluster.scenario.seeds).filter(|_| !is_founder).map(address).collect()
            }
        };
        let mut builder = Endpoint::builder().config(config).seeds(seeds);
        let has_its_disk = self.cluster.scenario.disk.is_some()
            && self.cluster.nodes[node].disk.replacement.is_none();
        if let Some(snapshot) = disk::mount(&mut self.cluster, node)? {
            builder = builder.storage(snapshot);
        }
        if let Some(monitor) = &mut self.monitor {
            builder = monitor.host(builder, node, self.cluster.processes.len());
        }
        let pid = self.spawn(name, node, builder, own);
        if self.cluster.scenario.is_mapped(node, count) {
            self.hide_behind_nat(pid);
        }
        if self.cluster.scenario.config.overlay.is_none() {
            workload::queries::register(&mut self.cluster, pid);
            workload::placement::serve(&mut self.cluster, pid);
        }
        self.oracles.map.check_restored(&self.cluster, pid)?;

        // A starting seed may fail to find the existing cluster, and form a second one. To rule
        // that out, there must have been no recent network fault. In addition, either another seed
        // must be in the cluster (`has_cluster`), or enough running members must be looking for
        // this seed (`is_sought`).
        let has_cluster = (0..self.cluster.scenario.seeds)
            .filter_map(|it| self.cluster.running(it))
            .any(|it| self.cluster.audiences.is_established(it));
        let is_sought =
            !is_founder && self.cluster.audiences.has_survivors(self.cluster.scenario.nodes);
        let is_first =
            self.cluster.nodes.iter().all(|it| {
                it.incarnations.iter().all(|pid| !self.cluster.processes[*pid].was_ready)
            });
        if node < self.cluster.scenario.seeds
            && !is_first
            && !((has_cluster || is_sought) && self.cluster.audiences.is_calm(self.cluster.now))
        {
            self.cluster.audiences.start_founder(self.cluster.now, pid, is_founder);
        } else {
            self.cluster.audiences.start_member(
                self.cluster.now,
                pid,
                node < self.cluster.scenario.seeds,
            );
        }
        self.oracles.availability.on_start(&self.cluster);
        self.cluster.knowledge.start(pid, has_its_disk);
        self.cluster.nodes[node].incarnations.push(pid);
        self.cluster.last_churn = self.cluster.now;
        self.oracles.map.count_holder(&self.cluster, pid, true);
        Ok(())
    }

    /// Checks whether a member has just become ready for the first time, and if so records its
    /// join.
    pub(super) fn notice_readiness(&mut self, pid: Pid) {
        let process = &mut self.cluster.processes[pid];
        if !process.was_ready
            && process.is_running_member()
            && process.endpoint.readiness_without_map().is_ok()
        {
            process.was_ready = true;
            process.joined = Some(self.cluster.now);
            let waiting = std::mem::take(&mut process.when_ready);
            self.cluster
                .audiences
                .ready(pid, self.cluster.members().collect::<Vec<_>>().into_iter());
            if self.is_in_cut_chain(pid) {
                self.cluster.audiences.split();
            }
            self.unchain(pid);
            waiting.into_iter().for_each(|(node, burst)| {
                workload::broadcast::enqueue(&mut self.cluster, node, burst)
            });
        }
    }

    /// In a chained scenario, replaces a node's initial seed (its predecessor) with the cluster's
    /// real seeds.
    pub(super) fn unchain(&mut self, pid: Pid) {
        let process = &mut self.cluster.processes[pid];
        if self.cluster.scenario.is_chained && process.node >= self.cluster.scenario.seeds {
            let seeds: Vec<_> = (0..self.cluster.scenario.seeds).map(address).collect();
            process.endpoint.set_seeds(process.clock.read(self.cluster.now), &seeds);
        }
    }

    /// Whether a process in a chained scenario may have formed a second cluster during an outage.
    ///
    /// Node `i` joins through `i - 1`, which joins through `i - 2`. If neither predecessor has ever
    /// joined, node `i` can mistake them for the seeds of a new cluster.
    fn is_in_cut_chain(&self, pid: Pid) -> bool {
        let before = &self.cluster.nodes[..self.cluster.processes[pid].node];
        let [_, .., seed_of_seed, seed] = before else { return false };
        let mut incarnations = seed.incarnations.iter().chain(&seed_of_seed.incarnations);
        self.cluster.scenario.is_chained
            && self.cluster.now < self.cluster.unreachable_until
            && incarnations.all(|it| !self.cluster.processes[*it].was_ready)
    }

    pub(super) fn start_client(&mut self, seed: usize, is_behind_nat: bool) -> Pid {
        let mut config = self.cluster.scenario.config.clone();
        config.client = true;
        config.expected_size = None;
        let port = 10_000 + self.cluster.processes.len() as u16;
        let builder = Endpoint::builder().config(config).seeds([self.cluster.nodes[seed].address]);
        let pid = self.spawn(
            format!("the client of n{seed}"),
            seed,
            builder,
            ([10, 1, 0, 1], port).into(),
        );
        if is_behind_nat {
            self.hide_behind_nat(pid);
        }
        self.cluster.audiences.start_client(pid);
        pid
    }

    fn hide_behind_nat(&mut self, pid: Pid) {
        let public = ([10, 2, 0, 1], 10_000 + pid as u16).into();
        self.cluster.processes[pid].nat = Some(Nat { public, open: Default::default() });
        self.addresses.insert(public, pid);
        // Members identify a client by the source address of its datagrams, which is now the NAT's.
        if self.cluster.processes[pid].is_client() {
            self.cluster
                .pids
                .insert(SocketPeer::new(public, self.cluster.processes[pid].id().epoch()), pid);
        }
    }

    fn spawn(
        &mut self,
        name: String,
        node: usize,
        mut builder: EndpointBuilder,
        own: SocketAddr,
    ) -> Pid {
        if let Some(keys) = self.keys_for(node) {
            self.oracles.rotation.on_store(node, &keys);
            builder = builder.keys(keys);
        }
        self.last_epoch =
            (BEGINNING + self.cluster.now.as_millis() as u64).max(self.last_epoch + 1);
        let id = SocketPeer::new(own, Epoch(self.last_epoch));
        let endpoint = builder
            .start(id, &self.cluster.source.0.random(), Duration::ZERO)
            .expect("the settings are valid");
        let speed = if self.cluster.scenario.has_drift {
            990 + below(&mut self.cluster.source, 21) as u32
        } else {
            1000
        };
        self.cluster.coverage.add(Counter::Drifted, u64::from(speed != 1000));
        let pid = self.cluster.processes.len();
        self.cluster.processes.push(Process::new(
            name,
            node,
            endpoint,
            Clock { started: self.cluster.now, speed },
        ));
        self.oracles.on_spawn();
        self.addresses.insert(own, pid);
        self.cluster.pids.insert(id, pid);
        self.cluster.wake(pid, self.cluster.now);
        pid
    }

    /// Returns the keys with which a node starts. At its first start, it copies them from a node
    /// that has already joined. After a restart, it uses its own stored keys.
    fn keys_for(&mut self, node: usize) -> Option<KeyRing> {
        if self.cluster.nodes[node].incarnations.is_empty() {
            let other = self.cluster.nodes.iter().find(|it| {
                it.incarnations.iter().any(|pid| self.cluster.processes[*pid].was_ready)
            });
            self.cluster.nodes[node].keys = other.unwrap_or(&self.cluster.nodes[node]).keys.clone();
        }
        self.cluster.nodes[node].keys.clone()
    }

    pub(super) fn leave(&mut self, pid: Pid) {
        let process = &mut self.cluster.processes[pid];
        process.state = State::Leaving;
        let now = process.clock.read(self.cluster.now);
        match self.cluster.scenario.drains {
            true => process.endpoint.leave(now, FLUSH_TIMEOUT),
            false => process.endpoint.leave_within(now, FLUSH_TIMEOUT),
        }
        if !process.is_client() {
            self.cluster.audiences.stop(self.cluster.now, pid);
            self.cluster.audiences.release(pid);
            self.cluster.last_churn = self.cluster.now;
        }
        self.cluster.wake(pid, self.cluster.now);
    }

    /// Stops a member that has not finished leaving.
    fn kill(&mut self, pid: Pid) {
        self.stop(pid);
        self.oracles.succession.on_crash(&self.cluster, &self.oracles.map);
    }

    pub(super) fn crash(&mut self, pid: Pid) {
        self.kill(pid);
        self.cluster.audiences.stop(self.cluster.now, pid);
        self.cluster.last_churn = self.cluster.now;
        self.cluster.knowledge.crashed.insert(pid);
        self.cluster.coverage.count(Counter::Crashed);
    }

    /// Ends a process, and adds its metrics to the coverage.
    pub(super) fn stop(&mut self, pid: Pid) {
        self.cluster.processes[pid].state = State::Stopped;
        self.cluster.processes[pid].stopped_at = Some(self.cluster.now);
        let metrics = self.cluster.processes[pid].endpoint.metrics();
        self.cluster.coverage.add(Counter::PublicationsRelayed, metrics.topic_bytes_relayed);
        self.cluster.coverage.add(Counter::Skipped, metrics.skipped);
        self.cluster.coverage.add(Counter::Discarded, metrics.discarded_segments);
        self.cluster.coverage.add(Counter::Rejected, metrics.rejected_segments);
        self.cluster.coverage.add(Counter::DroppedFrames, metrics.dropped_frames);
        self.cluster.coverage.add(Counter::Indirect, metrics.indirect_acknowledgements);
        self.cluster.coverage.add(Counter::WritesRelayed, metrics.writes_relayed);
        self.cluster.coverage.add(Counter::CrossZone, metrics.cross_zone_bytes);
        let used = mechanisms::used_by(&self.cluster.processes[pid].endpoint);
        self.cluster.coverage.add(Counter::JoinedRuns, used.joined_runs);
        self.cluster.coverage.add(Counter::PlannedTrees, used.planned_trees);
        self.cluster.coverage.add(Counter::SkippedMembers, used.skipped_members);
        self.cluster.coverage.add(Counter::Lingered, used.lingering_updates);
        self.cluster.coverage.add(Counter::CollectedUpdates, used.collected_updates);
        self.cluster.coverage.add(Counter::OverdueUpdates, used.overdue_updates);
        let has_awaited_replica = self.cluster.processes[pid].has_awaited_replica;
        self.cluster.coverage.add(Counter::AwaitedReplica, has_awaited_replica.into());
        let map = self.cluster.processes[pid].endpoint.map_status();
        self.cluster.coverage.add(Counter::Repaired, map.repairs);
        self.cluster.coverage.add(Counter::Unrepaired, map.incomplete_repairs);
        workload::placement::end(&mut self.cluster, &mut self.oracles.placement, pid, false);
        self.oracles.map.on_stop(pid);
        if !self.cluster.processes[pid].is_client() {
            let node = self.cluster.processes[pid].node;
            disk::interrupt_commit(&mut self.cluster, node);
        }
    }
}
