//! Carries out the steps of a scenario.

use std::net::SocketAddr;
use std::time::Duration;

use rumormill_core::cluster::{Endpoint, EndpointBuilder, NextKey, RotateOptions};
use rumormill_core::keys::{Key, KeyRing};
use rumormill_core::rand::RngExt;
use rumormill_core::{Epoch, Peer, SocketPeer};

use super::coverage::Counter;
use super::ledger::Ledger;
use super::overlay;
use super::process::{Clock, Nat, Pid, Process, State};
use super::queries::{ZONE, zone};
use super::scenario::{Action, Burst, Fault, Step, Writes};
use super::violation::Verdict;
use super::world::World;
use crate::simulate::below;

/// As in `Cluster::leave`.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(10);

/// It holds a few short values.
const SMALL_CAPACITY: u64 = 600;

const FOREVER: Duration = Duration::from_secs(1 << 30);

/// The system time at the start of a run, in milliseconds since 1970.
const BEGINNING: u64 = 1_767_225_600_000;

/// The initial address of a node.
pub(super) fn address(node: usize) -> SocketAddr {
    ([10, 0, 0, node as u8 + 1], 7101).into()
}

impl World<'_> {
    pub(super) fn take_step(&mut self, Step { node, action, .. }: &Step) -> Verdict {
        let (now, node) = (self.now, *node);
        match (action, self.running(node)) {
            (Action::Start { moves }, _) => self.start_node(node, *moves)?,
            (Action::Client { is_behind_nat, burst }, _) => {
                let pid = self.start_client(node, *is_behind_nat);
                self.processes[pid].outbox.push_back(*burst);
            }
            (Action::ClientSearch { is_behind_nat, search }, _) => {
                let pid = self.start_client(node, *is_behind_nat);
                self.searches.waiting.insert(pid, *search);
            }
            // One datagram excuses nothing.
            (Action::Network(fault @ Fault::Datagram { .. }, length), _) => {
                self.network.begin(node, fault.clone(), now + *length)
            }
            (Action::Network(fault, length), _) => {
                self.network.begin(node, fault.clone(), now + *length);
                self.audiences.disturb(now + *length);
                self.excused += *length;
                if !fault.is_mild() {
                    self.unreachable_until = self.unreachable_until.max(now + *length);
                }
            }
            (Action::FailDisk(length), _) => self.nodes[node].disk.fails_until = now + *length,
            (Action::SwapAddresses { other }, _) => self.swap_addresses(node, *other),
            (Action::BackUp, _) => self.nodes[node].disk.back_up(),
            (Action::ReplaceDisk(replacement), _) => {
                self.nodes[node].disk.replacement = Some(*replacement)
            }
            (Action::Request { index, .. }, running) => {
                self.monitor.iter_mut().for_each(|monitor| monitor.enqueue(node, *index));
                running.into_iter().for_each(|pid| self.wake(pid, now));
            }
            (_, None) => {}
            (Action::Write(writes), Some(_)) => self.enqueue_writes(node, *writes),
            (Action::Subscribe { pattern, reader }, Some(pid)) => {
                self.subscribe(pid, pattern, *reader)
            }
            (Action::Unsubscribe, Some(pid)) => self.unsubscribe(pid),
            (Action::Publish { topic, burst }, Some(pid)) => {
                self.enqueue_publications(pid, topic, *burst)
            }
            (Action::Query { bytes, delay }, Some(pid)) => self.query(pid, *bytes, *delay),
            (Action::Load(load), Some(pid)) => self.begin_load(pid, *load),
            (Action::Collect, Some(pid)) => self.collect(pid)?,
            (Action::Search(search), Some(pid)) => self.search(pid, *search)?,
            (Action::SampleSize, Some(pid)) => self.sample_size(pid),
            (Action::CallShards(keys), Some(pid)) => self.call_shards(pid, *keys),
            (Action::SetWeight(weight), Some(pid)) => self.set_weight(pid, *weight),
            (Action::Register, Some(pid)) => self.register(pid),
            (Action::SetClock(seconds), Some(pid)) => {
                let time =
                    Duration::from_millis(BEGINNING.saturating_add_signed(1000 * seconds)) + now;
                let process = &mut self.processes[pid];
                process.endpoint.set_system_time(process.clock.read(now), time);
                self.coverage.count(Counter::ClockSet);
            }
            (Action::Send(burst), Some(_)) => self.enqueue(node, *burst),
            (Action::SendWhenReady { other, burst }, Some(_)) => match self.running(*other) {
                Some(pid) if !self.processes[pid].was_ready => {
                    self.processes[pid].when_ready.push((node, *burst))
                }
                _ => self.enqueue(node, *burst),
            },
            (Action::Crash, Some(pid)) => self.crash(pid),
            (Action::Leave, Some(pid)) => {
                self.coverage.count(Counter::Left);
                self.leave(pid);
            }
            (Action::Pause(length), Some(pid)) => {
                let process = &mut self.processes[pid];
                process.paused_until = process.paused_until.max(now + *length);
                self.audiences.disturb(now + *length);
                self.excused += *length;
                self.unreachable_until = self.unreachable_until.max(now + *length);
                self.coverage.count(Counter::Paused);
            }
            (Action::StopReading(length), Some(pid)) => {
                let process = &mut self.processes[pid];
                process.reads_at = process.reads_at.max(now + *length);
                process.unread_until = process.reads_at;
                self.excused += *length;
            }
            (Action::ReadSlowly(time), Some(pid)) => self.processes[pid].time_per_message = *time,
            (Action::RotateKey, Some(pid)) => {
                if self.audiences.of(pid).len() < self.scenario.nodes {
                    self.excuse_lock_out();
                }
                let (key, process) =
                    (Key::from_bytes(self.source.0.random()), &mut self.processes[pid]);
                let now = process.clock.read(now);
                let _refused = process.endpoint.rotate_key(
                    now,
                    NextKey::Generated(key),
                    RotateOptions::default(),
                );
                self.wake(pid, self.now);
            }
            (Action::Forget { other }, Some(pid)) => self.forget(pid, *other)?,
        }
        Ok(())
    }

    pub(super) fn enqueue(&mut self, node: usize, burst: Burst) {
        if let Some(pid) = self.running(node) {
            self.processes[pid].outbox.push_back(burst);
            self.wake(pid, self.now);
        }
    }

    pub(super) fn enqueue_writes(&mut self, node: usize, writes: Writes) {
        if let Some(pid) = self.running(node) {
            self.processes[pid].map.outbox.push_back(writes);
            self.wake(pid, self.now);
        }
    }

    pub(super) fn leave(&mut self, pid: Pid) {
        let process = &mut self.processes[pid];
        process.state = State::Leaving;
        process.endpoint.leave(process.clock.read(self.now), FLUSH_TIMEOUT);
        if !process.is_client() {
            self.audiences.stop(self.now, pid);
            self.audiences.release(pid);
            self.last_churn = self.now;
        }
        self.wake(pid, self.now);
    }

    pub(super) fn crash(&mut self, pid: Pid) {
        self.stop(pid);
        self.audiences.stop(self.now, pid);
        self.last_churn = self.now;
        self.knowledge.crashed.insert(pid);
        self.coverage.count(Counter::Crashed);
    }

    /// A rotation may complete without a node that is unknown or forgotten.
    fn excuse_lock_out(&mut self) {
        if self.scenario.is_encrypted {
            self.may_lock_out = true;
            self.audiences.disturb(FOREVER);
        }
    }

    fn forget(&mut self, pid: Pid, node: usize) -> Verdict {
        let process = &mut self.processes[pid];
        let forgotten = process.endpoint.forget(process.clock.read(self.now), &format!("n{node}"));
        if forgotten.is_ok() {
            self.knowledge.forget();
            let mut taken = self.scenario.steps.iter().filter(|step| step.at <= self.now);
            if taken.any(|step| step.action == Action::RotateKey) {
                self.excuse_lock_out();
            }
        }
        for member in forgotten.unwrap_or_default() {
            // One that has left may have no epoch.
            if member.id().is_contact() {
                continue;
            }
            let member = self.pid(member.id())?;
            self.audiences.release(member);
            self.topics.forgotten.insert(member);
            self.placement.give_up(member);
            self.audiences.unsettle(self.now, member);
            self.coverage.count(Counter::Forgotten);
        }
        self.wake(pid, self.now);
        Ok(())
    }

    /// A process that is still leaving is killed first, as by a service manager. Seeds keep their addresses.
    pub(super) fn start_node(&mut self, node: usize, moves: bool) -> Verdict {
        let lives = &self.nodes[node].lives;
        let (count, previous) = (lives.len(), lives.last().copied());
        let mut own = self.nodes[node].address;
        if let Some(previous) = previous {
            match self.processes[previous].state {
                State::Running => return Ok(()),
                State::Leaving => self.stop(previous),
                State::Stopped => {}
            }
            let moves = moves && node >= self.scenario.seeds;
            own.set_port(own.port() + u16::from(moves));
            self.nodes[node].address = own;
            self.audiences.release(previous);
            self.placement.give_up(previous);
            match self.addresses.get(&own) {
                None => self.coverage.count(Counter::Moved),
                Some(&it) if self.processes[it].node == node => {
                    self.coverage.count(Counter::Restarted)
                }
                Some(&other) => self.displace(other),
            }
        }
        let mut config = self.scenario.config.clone();
        config.name = format!("n{node}");
        config.zone = "z".repeat(node % self.scenario.zones);
        if self.scenario.steps.iter().any(|step| step.action == Action::Collect) {
            config.tags.insert(ZONE.into(), zone(node));
        }
        if config.overlay.is_some() {
            config.value = overlay::value(node);
        }
        if self.has_small_node && node + 1 == self.scenario.nodes {
            config.map_capacity = SMALL_CAPACITY;
        }
        let name = if count < 4 {
            config.name.clone() + &"'".repeat(count)
        } else {
            format!("n{node}'{count}")
        };
        let is_founder = node == 0 && self.scenario.seeds == 1;
        let seeds = match self.scenario.is_chained && node >= self.scenario.seeds {
            true => vec![self.nodes[node - 1].address],
            false => (0..self.scenario.seeds).filter(|_| !is_founder).map(address).collect(),
        };
        let mut builder = Endpoint::builder().config(config).seeds(seeds);
        let has_its_disk =
            self.scenario.disk.is_some() && self.nodes[node].disk.replacement.is_none();
        if let Some(snapshot) = self.mount(node)? {
            builder = builder.storage(snapshot);
        }
        if let Some(monitor) = &mut self.monitor {
            builder = monitor.host(builder, node);
        }
        let pid = self.spawn(name, node, builder, own);
        if self.scenario.is_mapped(node, count) {
            self.hide_behind_nat(pid);
        }
        if self.scenario.config.overlay.is_none() {
            self.offer_services(pid);
            self.serve_shards(pid);
        }
        self.judge_restored(node, &self.processes[pid].endpoint)?;
        self.processes[pid].map.shown =
            self.nodes[node].disk.contents().cloned().unwrap_or_default();
        self.processes[pid].map.owed = Some(self.common_writes());

        let has_cluster = (0..self.scenario.seeds)
            .filter_map(|it| self.running(it))
            .any(|it| self.audiences.is_established(it));
        let is_sought = !is_founder && self.audiences.has_survivors(self.scenario.nodes);
        let is_first =
            self.nodes.iter().all(|it| it.lives.iter().all(|pid| !self.processes[*pid].was_ready));
        if node < self.scenario.seeds
            && !is_first
            && !((has_cluster || is_sought) && self.audiences.is_calm(self.now))
        {
            self.audiences.start_founder(self.now, pid, is_founder);
        } else {
            self.audiences.start_member(self.now, pid, node < self.scenario.seeds);
        }
        self.knowledge.start(pid, has_its_disk);
        self.nodes[node].lives.push(pid);
        self.last_churn = self.now;
        self.count_holder(pid, true);
        Ok(())
    }

    /// Ends the dependence of a node on the one before it.
    pub(super) fn unchain(&mut self, pid: Pid) {
        let process = &mut self.processes[pid];
        if self.scenario.is_chained && process.node >= self.scenario.seeds {
            let seeds: Vec<_> = (0..self.scenario.seeds).map(address).collect();
            process.endpoint.set_seeds(process.clock.read(self.now), &seeds);
        }
    }

    /// Whether an outage may hide the founder from a process whose seed, and the seed of that, have never
    /// joined. To the process, they look like seeds that start together.
    pub(super) fn is_in_cut_chain(&self, pid: Pid) -> bool {
        let before = &self.nodes[..self.processes[pid].node];
        let [_, .., seed_of_seed, seed] = before else { return false };
        let mut lives = seed.lives.iter().chain(&seed_of_seed.lives);
        self.scenario.is_chained
            && self.now < self.unreachable_until
            && lives.all(|it| !self.processes[*it].was_ready)
    }

    fn start_client(&mut self, seed: usize, is_behind_nat: bool) -> Pid {
        let mut config = self.scenario.config.clone();
        (config.client, config.expected_size) = (true, None);
        let port = 10_000 + self.processes.len() as u16;
        let builder = Endpoint::builder().config(config).seeds([self.nodes[seed].address]);
        let pid = self.spawn(
            format!("the client of n{seed}"),
            seed,
            builder,
            ([10, 1, 0, 1], port).into(),
        );
        if is_behind_nat {
            self.hide_behind_nat(pid);
        }
        self.audiences.start_client(pid);
        pid
    }

    fn hide_behind_nat(&mut self, pid: Pid) {
        let public = ([10, 2, 0, 1], 10_000 + pid as u16).into();
        self.processes[pid].nat = Some(Nat { public, open: Default::default() });
        self.addresses.insert(public, pid);
        // A client is known by the source of its datagrams.
        if self.processes[pid].is_client() {
            self.pids.insert(SocketPeer::new(public, self.processes[pid].id().epoch()), pid);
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
            self.knowledge.store(node, &keys);
            builder = builder.keys(keys);
        }
        self.last_epoch = (BEGINNING + self.now.as_millis() as u64).max(self.last_epoch + 1);
        let id = SocketPeer::new(own, Epoch(self.last_epoch));
        let endpoint = builder
            .start(id, &self.source.0.random(), Duration::ZERO)
            .expect("the settings are valid");
        let speed =
            if self.scenario.has_drift { 990 + below(&mut self.source, 21) as u32 } else { 1000 };
        self.coverage.add(Counter::Drifted, u64::from(speed != 1000));
        let pid = self.processes.len();
        self.processes.push(Process::new(name, node, endpoint, Clock { started: self.now, speed }));
        self.ledgers.push(Ledger::default());
        self.addresses.insert(own, pid);
        self.pids.insert(id, pid);
        self.wake(pid, self.now);
        pid
    }

    /// A node keeps its key file across a restart, or gets a copy from another node.
    fn keys_for(&mut self, node: usize) -> Option<KeyRing> {
        if self.nodes[node].lives.is_empty() {
            let other = self
                .nodes
                .iter()
                .find(|it| it.lives.iter().any(|pid| self.processes[*pid].was_ready));
            self.nodes[node].keys = other.unwrap_or(&self.nodes[node]).keys.clone();
        }
        self.nodes[node].keys.clone()
    }
}
