//! Which processes know of all nodes, so that they have to count those that are down, whoever has their addresses.
//!
//! A process is *informed* once all nodes have run, and reported each other, for a while. So is one that starts later,
//! as long as all nodes keep their disks. After an operator has forgotten a member, none is.

use std::collections::BTreeSet;
use std::time::Duration;

use rumormill_core::cluster::{Requirement, Rotation, RotationError};
use rumormill_core::keys::{KeyId, KeyRing};

use super::audience::Pids;
use super::coverage::Counter;
use super::process::{Pid, Process, State};
use super::violation::{Verdict, ensure};
use super::world::World;

/// The probe intervals within which a node begins to store a change of its members.
const STORING: u32 = 2;

#[derive(Default)]
pub(super) struct Knowledge {
    /// The latest processes that have all known each other, and since when the running ones have.
    whole: Pids,
    whole_since: Option<Duration>,
    informed: Pids,
    is_on_disks: bool,
    has_forgotten: bool,
    pub(super) crashed: Pids,
    /// The nodes, with each key that they have ever stored.
    keys: BTreeSet<(usize, KeyId)>,
}

impl Knowledge {
    pub(super) fn start(&mut self, pid: Pid, has_its_disk: bool) {
        self.whole_since = None;
        self.is_on_disks &= has_its_disk;
        self.informed.extend(self.is_on_disks.then_some(pid));
    }

    pub(super) fn forget(&mut self) {
        self.has_forgotten = true;
    }

    pub(super) fn store(&mut self, node: usize, keys: &KeyRing) {
        self.keys.extend(keys.ids().into_iter().map(|key| (node, key)));
    }

    fn is_informed(&self, pid: Pid) -> bool {
        self.informed.contains(&pid) && !self.has_forgotten
    }
}

impl World<'_> {
    pub(super) fn review_knowledge(&mut self, members: &[Pid]) {
        let members = Pids::from_iter(members.iter().copied());
        let is_new = members.len() == self.nodes.len() && members != self.knowledge.whole;
        if !is_new || !members.iter().all(|pid| self.knows(*pid, &members)) {
            self.knowledge.whole_since = None;
            return;
        }
        let since = *self.knowledge.whole_since.get_or_insert(self.now);
        if since + self.scenario.config.probe_interval() * STORING <= self.now
            && self.nodes.iter().all(|it| it.disk.deadline() == Duration::MAX)
        {
            let it = &mut self.knowledge;
            (it.informed, it.whole, it.is_on_disks) = (members.clone(), members, true);
        }
    }

    /// Whether a process has joined, has reported all of these, and can store them.
    fn knows(&self, pid: Pid, members: &Pids) -> bool {
        let process = &self.processes[pid];
        let is_reported = |it: &Pid| process.replayed.contains_key(&self.processes[*it].id());
        members.iter().all(|it| *it == pid || is_reported(it))
            && process.paused_until <= self.now
            && process.endpoint.check_members(&Requirement::default()).is_ok()
            && process.endpoint.map_status().store_error.is_none()
    }

    /// The crashed members that a process has to count, even if it has started after their crash.
    pub(super) fn missed_by(&self, pid: Pid) -> impl Iterator<Item = Pid> {
        let Knowledge { whole, crashed, .. } = &self.knowledge;
        let is_latest = |it: &Pid| self.nodes[self.processes[*it].node].lives.last() == Some(it);
        let is_informed = self.knowledge.is_informed(pid);
        whole.intersection(crashed).copied().filter(move |it| is_informed && is_latest(it))
    }

    /// Two nodes that are down exchange their addresses. Those of the seeds stay among the seeds.
    pub(super) fn swap_addresses(&mut self, node: usize, other: usize) {
        let is_down = |node: usize| {
            self.nodes[node]
                .lives
                .last()
                .is_some_and(|it| self.processes[*it].state == State::Stopped)
        };
        let seeds = self.scenario.seeds;
        if is_down(node) && is_down(other) && (node < seeds) == (other < seeds) {
            (self.nodes[node].address, self.nodes[other].address) =
                (self.nodes[other].address, self.nodes[node].address);
        }
    }

    /// Another node starts at the address of this process. To those that are not informed, its name may be new.
    pub(super) fn displace(&mut self, member: Pid) {
        self.audiences.excuse(member, |pid| !self.knowledge.is_informed(pid));
        self.coverage.count(Counter::Displaced);
    }

    pub(super) fn judge_rotation(
        &mut self,
        pid: Pid,
        result: &Result<Box<Rotation>, RotationError>,
    ) -> Verdict {
        self.coverage.add(Counter::Rotated, result.is_ok().into());
        let Process { name, endpoint, .. } = &self.processes[pid];
        match result {
            _ if !self.knowledge.is_informed(pid) => {}
            Ok(rotation) => {
                for node in 0..self.nodes.len() {
                    let has_key = self.knowledge.keys.contains(&(node, rotation.key));
                    ensure!(has_key, Rotation, "{name} completes a rotation without n{node}");
                }
                self.coverage.count(Counter::RotationJudged);
            }
            Err(RotationError::Incomplete(rotation)) => {
                let is_unlisted =
                    rotation.waiting.iter().any(|it| endpoint.member(it.id()).is_none());
                self.coverage.add(Counter::RotationWaited, is_unlisted.into());
            }
            Err(_) => {}
        }
        Ok(())
    }
}
