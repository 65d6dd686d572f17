//! Executes the steps of a stress scenario. Each step injects a fault, starts or stops a node, or
//! gives work to a node's simulated application.

use std::time::Duration;

use rumormill_contract::Peer;
use rumormill_contract::rand::RngExt;
use rumormill_core::cluster::{NextKey, RotateOptions};
use rumormill_protocols::keys::Key;

use super::lifecycle::BEGINNING;
use super::process::{Pid, State};
use super::workload::{broadcast, load, map, placement, queries, searches, topics};
use super::{ClusterSim, events};
use crate::stress::coverage::Counter;
use crate::stress::scenario::{Action, Fault, Step};
use crate::stress::violation::Verdict;

const FOREVER: Duration = Duration::from_secs(1 << 30);

impl ClusterSim<'_> {
    pub(super) fn take_step(&mut self, Step { node, action, .. }: &Step) -> Verdict {
        let Self { cluster, oracles, .. } = self;
        let (now, node) = (cluster.now, *node);
        oracles.catch_up.on_time(cluster, &oracles.map);
        oracles.catch_up.on_step(cluster, node, action);
        match (action, cluster.running(node)) {
            (Action::Start { moves }, _) => self.start_node(node, *moves)?,
            (Action::Client { is_behind_nat, burst }, _) => {
                let pid = self.start_client(node, *is_behind_nat);
                self.cluster.processes[pid].outbox.push_back(*burst);
            }
            (Action::ClientSearch { is_behind_nat, search }, _) => {
                let pid = self.start_client(node, *is_behind_nat);
                self.cluster.processes[pid].searches.waiting = Some(*search);
            }
            // A fault of a single datagram does not count as a disturbance: all guarantees must
            // still hold.
            (Action::Network(fault @ Fault::Datagram { .. }, length), _) => {
                self.network.begin(node, fault.clone(), now + *length)
            }
            (Action::Network(fault, length), _) => {
                self.network.begin(node, fault.clone(), now + *length);
                cluster.audiences.disturb(now + *length);
                cluster.excused += *length;
                if !fault.is_mild() {
                    cluster.unreachable_until = cluster.unreachable_until.max(now + *length);
                }
            }
            (Action::FailDisk(length), _) => cluster.nodes[node].disk.fails_until = now + *length,
            (Action::SwapAddresses { other }, _) => self.swap_addresses(node, *other),
            (Action::BackUp, _) => cluster.nodes[node].disk.back_up(),
            (Action::ReplaceDisk(replacement), _) => {
                cluster.nodes[node].disk.replacement = Some(*replacement)
            }
            (Action::Request { index, .. }, running) => {
                self.monitor.iter_mut().for_each(|monitor| monitor.enqueue(node, *index));
                running.into_iter().for_each(|pid| cluster.wake(pid, now));
            }
            // The remaining actions need a running process.
            (_, None) => {}
            (Action::Write(writes), Some(_)) => map::enqueue(cluster, node, *writes),
            (Action::Subscribe { pattern, reader }, Some(pid)) => {
                topics::subscribe(cluster, &mut oracles.topics, pid, pattern, *reader)
            }
            (Action::Unsubscribe, Some(pid)) => {
                topics::unsubscribe(cluster, &mut oracles.topics, pid)
            }
            (Action::Publish { topic, burst }, Some(pid)) => {
                topics::enqueue(cluster, pid, topic, *burst)
            }
            (Action::Query { bytes, delay }, Some(pid)) => {
                queries::query(cluster, &mut oracles.queries, pid, *bytes, *delay)
            }
            (Action::Load(load), Some(pid)) => {
                load::begin(cluster, &mut oracles.topics, pid, *load)
            }
            (Action::Collect, Some(pid)) => {
                queries::collect(cluster, &mut oracles.queries, pid)?;
                // The statistics may be ready at once, and their reported age is checked against
                // the current time. Handle the events now, since a paused process would otherwise
                // handle them only after its pause, and fail that check.
                events::handle(cluster, oracles, self.monitor.as_ref(), pid)?;
            }
            (Action::Search(search), Some(pid)) => {
                searches::begin(cluster, &mut oracles.searches, pid, *search)?
            }
            (Action::SampleSize, Some(pid)) => {
                let process = &mut cluster.processes[pid];
                process.endpoint.sample_size(process.clock.read(now));
                oracles.overlay.on_sampling(pid);
                cluster.wake(pid, now);
            }
            (Action::CallShards(keys), Some(pid)) => {
                placement::call(cluster, &mut oracles.placement, pid, *keys)
            }
            (Action::SetWeight(weight), Some(pid)) => placement::set_weight(cluster, pid, *weight),
            (Action::WriteAndExit { key }, Some(pid)) => {
                map::write_last(cluster, oracles, pid, *key)?
            }
            (Action::Register, Some(pid)) => map::put_ephemeral(cluster, pid),
            (Action::SetClock(seconds), Some(pid)) => {
                let time =
                    Duration::from_millis(BEGINNING.saturating_add_signed(1000 * seconds)) + now;
                let process = &mut cluster.processes[pid];
                process.endpoint.set_system_time(process.clock.read(now), time);
                cluster.coverage.count(Counter::ClockSet);
            }
            (Action::Send(burst), Some(_)) => broadcast::enqueue(cluster, node, *burst),
            (Action::SendWhenReady { other, burst }, Some(_)) => match cluster.running(*other) {
                Some(pid) if !cluster.processes[pid].was_ready => {
                    cluster.processes[pid].when_ready.push((node, *burst))
                }
                _ => broadcast::enqueue(cluster, node, *burst),
            },
            (Action::Crash, Some(pid)) => self.crash(pid),
            (Action::Leave, Some(pid)) => {
                cluster.coverage.count(Counter::Left);
                self.leave(pid);
            }
            (Action::Pause(length), Some(pid)) => {
                let process = &mut cluster.processes[pid];
                process.paused_until = process.paused_until.max(now + *length);
                cluster.audiences.disturb(now + *length);
                cluster.excused += *length;
                cluster.unreachable_until = cluster.unreachable_until.max(now + *length);
                cluster.coverage.count(Counter::Paused);
            }
            (Action::StopReading(length), Some(pid)) => {
                let process = &mut cluster.processes[pid];
                process.reads_at = process.reads_at.max(now + *length);
                process.unread_until = process.reads_at;
                cluster.excused += *length;
            }
            (Action::ReadSlowly(time), Some(pid)) => {
                cluster.processes[pid].time_per_message = *time
            }
            (Action::RotateKey, Some(pid)) => self.rotate_key(pid),
            (Action::Forget { other }, Some(pid)) => {
                let name = cluster.scenario.name(*other);
                self.forget(pid, &name)?
            }
        }
        Ok(())
    }

    fn rotate_key(&mut self, pid: Pid) {
        if self.cluster.audiences.of(pid).len() < self.cluster.scenario.nodes {
            self.excuse_lock_out();
        }
        let (key, process) =
            (Key::from_bytes(self.cluster.source.0.random()), &mut self.cluster.processes[pid]);
        let now = process.clock.read(self.cluster.now);
        let _refused =
            process.endpoint.rotate_key(now, NextKey::Generated(key), RotateOptions::default());
        self.cluster.wake(pid, self.cluster.now);
    }

    /// Records that a node may be locked out of an encrypted cluster. A key rotation skips unknown
    /// and forgotten nodes, which then lack the new key.
    fn excuse_lock_out(&mut self) {
        if self.cluster.scenario.is_encrypted {
            self.cluster.may_lock_out = true;
            self.cluster.audiences.disturb(FOREVER);
        }
    }

    pub(super) fn forget(&mut self, pid: Pid, name: &str) -> Verdict {
        let process = &mut self.cluster.processes[pid];
        let forgotten = process.endpoint.forget(process.clock.read(self.cluster.now), name);
        if forgotten.is_ok() {
            self.cluster.knowledge.forget();
            let mut taken =
                self.cluster.scenario.steps.iter().filter(|step| step.at <= self.cluster.now);
            if taken.any(|step| step.action == Action::RotateKey) {
                self.excuse_lock_out();
            }
        }
        for member in forgotten.unwrap_or_default() {
            // A member that has left may be listed by its address alone, which identifies no
            // process.
            if member.id().is_contact() {
                continue;
            }
            let member = self.cluster.pid(member.id())?;
            self.cluster.audiences.release(member);
            self.oracles.topics.on_forgotten(member);
            self.oracles.placement.on_given_up(member);
            self.cluster.audiences.unsettle(self.cluster.now, member);
            self.cluster.coverage.count(Counter::Forgotten);
        }
        self.cluster.wake(pid, self.cluster.now);
        Ok(())
    }

    /// Swaps the addresses of two nodes that are down. A seed swaps only with another seed.
    fn swap_addresses(&mut self, node: usize, other: usize) {
        let is_down = |node: usize| {
            self.cluster.nodes[node]
                .incarnations
                .last()
                .is_some_and(|it| self.cluster.processes[*it].state == State::Stopped)
        };
        let seeds = self.cluster.scenario.seeds;
        if is_down(node) && is_down(other) && (node < seeds) == (other < seeds) {
            (self.cluster.nodes[node].address, self.cluster.nodes[other].address) =
                (self.cluster.nodes[other].address, self.cluster.nodes[node].address);
        }
    }
}
