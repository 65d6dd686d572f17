//! Tracks which processes are guaranteed to know of all nodes. Such a process is *informed*.
//!
//! This matters when a process waits for all members to acknowledge a message. An informed process
//! must wait for crashed nodes too. It must do so even if another node now uses a crashed node's
//! address.
//!
//! - Suppose that all nodes are running and know each other. Their processes become informed once
//!   they have had time to store their member lists.
//! - A process that starts after that reads the list from its disk. It is informed, unless some
//!   node has lost its disk.
//! - After an operator has removed a member with `forget`, no process is informed.

use std::time::Duration;

use rumormill_core::cluster::Requirement;

use super::cluster::Cluster;
use super::process::{Pid, Pids};
use crate::stress::coverage::Counter;
use crate::stress::oracles::membership::MembershipOracle;

/// A node begins to store a change of its member list within this many probe intervals.
const STORING: u32 = 2;

#[derive(Default)]
pub(crate) struct Knowledge {
    /// The processes that were running the last time that all nodes knew each other.
    whole: Pids,
    /// The time since which all running processes have known each other. `None` if some do not know
    /// each other yet. Also `None` once these processes are recorded in `whole`.
    whole_since: Option<Duration>,
    informed: Pids,
    /// Whether the member lists are still on all disks. It is set together with `whole`, and
    /// cleared when a node restarts without its disk.
    is_on_disks: bool,
    has_forgotten: bool,
    pub(crate) crashed: Pids,
}

impl Knowledge {
    pub(crate) fn start(&mut self, pid: Pid, has_its_disk: bool) {
        self.whole_since = None;
        self.is_on_disks &= has_its_disk;
        self.informed.extend(self.is_on_disks.then_some(pid));
    }

    pub(crate) fn forget(&mut self) {
        self.has_forgotten = true;
    }

    pub(crate) fn is_informed(&self, pid: Pid) -> bool {
        self.informed.contains(&pid) && !self.has_forgotten
    }
}

impl Cluster<'_> {
    /// Marks the running `members` as informed, once they know each other and have had time to
    /// store their member lists.
    pub(super) fn update_knowledge(&mut self, members: &[Pid], events: &MembershipOracle) {
        let members = Pids::from_iter(members.iter().copied());
        let is_new = members.len() == self.nodes.len() && members != self.knowledge.whole;
        if !is_new || !members.iter().all(|pid| self.knows(*pid, &members, events)) {
            self.knowledge.whole_since = None;
            return;
        }
        let since = *self.knowledge.whole_since.get_or_insert(self.now);
        if since + self.scenario.config.probe_interval() * STORING <= self.now
            && self.nodes.iter().all(|it| it.disk.deadline() == Duration::MAX)
        {
            let it = &mut self.knowledge;
            it.informed = members.clone();
            it.whole = members;
            it.is_on_disks = true;
        }
    }

    /// Whether a process has joined, has emitted an event about each of the other `members`, and is
    /// able to write its member list to disk.
    fn knows(&self, pid: Pid, members: &Pids, events: &MembershipOracle) -> bool {
        let process = &self.processes[pid];
        let is_reported = |it: &Pid| events.has_reported(pid, self.processes[*it].id());
        members.iter().all(|it| *it == pid || is_reported(it))
            && process.paused_until <= self.now
            && process.endpoint.check_members(&Requirement::default()).is_ok()
            && process.endpoint.map_status().store_error.is_none()
    }

    /// The crashed members that `pid` must know of, even if it started after their crash. Empty
    /// unless `pid` is informed.
    pub(crate) fn missed_by(&self, pid: Pid) -> impl Iterator<Item = Pid> {
        let Knowledge { whole, crashed, .. } = &self.knowledge;
        let is_latest =
            |it: &Pid| self.nodes[self.processes[*it].node].incarnations.last() == Some(it);
        let is_informed = self.knowledge.is_informed(pid);
        whole.intersection(crashed).copied().filter(move |it| is_informed && is_latest(it))
    }

    /// Records that another node starts at the address of `member`. To a process that is not
    /// informed, this may look like `member` under a new name. Such a process therefore need not
    /// wait for `member` any more.
    pub(crate) fn displace(&mut self, member: Pid) {
        self.audiences.excuse(member, |pid| !self.knowledge.is_informed(pid));
        self.coverage.count(Counter::Displaced);
    }
}
