//! The true state of the simulated cluster: its nodes and processes, the time, and the faults so
//! far. A *process* is one run of a node, so each restart creates a new process. The simulation
//! changes this state. The *oracles* read it, to check what the nodes report.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_core::cluster::Member;
use rumormill_engine::simulate::{EventQueue, Source};
use rumormill_protocols::keys::{Key, KeyRing};

use super::audience::Audiences;
use super::disk::Disk;
use super::driver::Driver;
use super::fingerprint::Fingerprint;
use super::knowledge::Knowledge;
use super::process::{Pid, Pids, Process, State};
use crate::stress::coverage::Counters;
use crate::stress::violation::Failure;
use crate::stress::{Invariant, Scenario};

/// All member lists must be correct after this many probe intervals without a fault.
pub(crate) const SETTLING: u32 = 40;

pub(crate) struct Cluster<'a> {
    pub(crate) scenario: &'a Scenario,
    pub(crate) now: Duration,
    /// The random source for keys, clocks and disks. It also seeds each node's random generator.
    pub(super) source: Source,
    events: EventQueue<Due>,
    pub(crate) coverage: Counters,
    pub(crate) fingerprint: Fingerprint,

    pub(crate) nodes: Vec<Node>,
    /// Every process that has ever started, indexed by `Pid`.
    pub(crate) processes: Vec<Process>,
    /// Maps a peer id, as it appears in a node's events, to its process.
    pub(crate) pids: BTreeMap<SocketPeer, Pid>,
    /// The members that each process must know of.
    pub(crate) audiences: Audiences,
    /// Which processes must know of all nodes, even of crashed ones.
    pub(crate) knowledge: Knowledge,

    /// [`SETTLING`] as a duration.
    pub(crate) settling: Duration,
    /// When a member last started or stopped.
    pub(crate) last_churn: Duration,
    /// The end of the latest fault that can make a member unreachable; zero if there was none.
    pub(crate) unreachable_until: Duration,
    /// When a NAT last dropped a datagram.
    pub(crate) last_nat_drop: Option<Duration>,
    /// The total duration of the faults so far. Oracles add it to time limits that a fault can
    /// prolong.
    pub(crate) excused: Duration,
    /// Whether a node may lack the current encryption key. A key rotation skips any node that its
    /// coordinator does not know of, or that an operator has removed with `forget`.
    pub(crate) may_lock_out: bool,
}

/// The state of a node that survives restarts.
pub(crate) struct Node {
    pub(crate) address: SocketAddr,
    /// The processes that the node has run, oldest first.
    pub(crate) incarnations: Vec<Pid>,
    pub(crate) keys: Option<KeyRing>,
    pub(crate) disk: Disk,
}

/// An entry of the event queue.
#[derive(Clone, Copy)]
pub(super) enum Due {
    Wake(Pid),
    /// The datagram with this number arrives.
    Arrival(u32),
    Audit,
}

/// The initial address of a node.
pub(crate) fn address(node: usize) -> SocketAddr {
    ([10, 0, 0, node as u8 + 1], 7101).into()
}

impl<'a> Cluster<'a> {
    pub(super) fn new(scenario: &'a Scenario, source: Source) -> Self {
        let keys = scenario.is_encrypted.then(|| KeyRing::new(Key::from_bytes([1; 32])));
        let node = |it| Node {
            address: address(it),
            incarnations: Vec::new(),
            keys: keys.clone(),
            disk: Disk::default(),
        };
        let settling = scenario.config.probe_interval() * SETTLING;
        Self {
            scenario,
            now: Duration::ZERO,
            source,
            events: EventQueue::new(),
            coverage: Counters::default(),
            fingerprint: Fingerprint::default(),
            nodes: (0..scenario.nodes).map(node).collect(),
            processes: Vec::new(),
            pids: BTreeMap::new(),
            audiences: Audiences::new(settling, scenario.config.overlay.is_some()),
            knowledge: Knowledge::default(),
            settling,
            last_churn: Duration::ZERO,
            unreachable_until: Duration::ZERO,
            last_nat_drop: None,
            excused: Duration::ZERO,
            may_lock_out: false,
        }
    }

    /// The running process of a node.
    pub(crate) fn running(&self, node: usize) -> Option<Pid> {
        self.nodes[node]
            .incarnations
            .last()
            .copied()
            .filter(|pid| self.processes[*pid].state == State::Running)
    }

    /// The running processes of all nodes.
    pub(crate) fn members(&self) -> impl Iterator<Item = Pid> {
        (0..self.nodes.len()).filter_map(|node| self.running(node))
    }

    pub(crate) fn pid(&self, id: SocketPeer) -> Result<Pid, Failure> {
        self.pids
            .get(&id)
            .copied()
            .ok_or_else(|| (Invariant::Delivery, format!("an event names {id}, which never ran")))
    }

    /// The members that a process lists as live.
    pub(crate) fn listed_by(&self, pid: Pid) -> Result<Pids, Failure> {
        let live = self.processes[pid].endpoint.members().into_iter().filter(Member::is_live);
        live.map(|member| self.pid(member.id())).collect()
    }

    /// Whether a process lists another as live.
    pub(crate) fn lists(&self, pid: Pid, member: Pid) -> bool {
        let listed = self.processes[pid].endpoint.member(self.processes[member].id());
        listed.is_some_and(|it| it.is_live())
    }

    /// Whether a member may have been unreachable at `time` or later. Member lists need time to
    /// recover, so an outage includes the `settling` time after the end of its fault.
    pub(crate) fn had_outage_since(&self, time: Duration) -> bool {
        !self.unreachable_until.is_zero() && time < self.unreachable_until + self.settling
    }

    /// Whether all members have listed and reached each other at all times from `since` on.
    pub(crate) fn was_reachable(&self, since: Duration) -> bool {
        let is_settled = self.last_churn.is_zero() || self.last_churn + self.settling < since;
        self.audiences.is_calm(since)
            && is_settled
            && self.members().all(|it| self.processes[it].was_ready)
    }

    pub(crate) fn driver(&mut self, pid: Pid) -> Driver<'_> {
        let Process { endpoint, unread, clock, .. } = &mut self.processes[pid];
        Driver { style: self.scenario.driver, now: clock.read(self.now), node: endpoint, unread }
    }

    /// Schedules a process to run at `at`, unless it is already due earlier. A paused process runs
    /// when its pause ends.
    pub(crate) fn wake(&mut self, pid: Pid, at: Duration) {
        let process = &mut self.processes[pid];
        let at = at.max(self.now).max(process.paused_until);
        if at < process.wakes_at {
            process.wakes_at = at;
            self.schedule(at, Due::Wake(pid));
        }
    }

    pub(super) fn schedule(&mut self, at: Duration, due: Due) {
        self.events.enter(at.as_micros() as u64, due);
    }

    /// Removes the next event that is due by `end`, and returns it with its time.
    pub(super) fn next_due(&mut self, end: Duration) -> Option<(Duration, Due)> {
        let (time, due) = self.events.next(end.as_micros() as u64)?;
        Some((Duration::from_micros(time), due))
    }
}
