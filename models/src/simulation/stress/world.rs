//! The event loop: processes, the datagrams between them, and simulated time.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::LazyLock;
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::SocketPeer;
use rumormill_core::cluster::{MAX_MESSAGE, Member};
use rumormill_core::keys::{Key, KeyRing};
use rumormill_core::rand::RngExt;

use super::audience::{Audiences, Pids};
use super::coverage::{Counter, Coverage};
use super::disk::Disk;
use super::history::History;
use super::hosted::Monitor;
use super::isolation::{Offered, WARM_UP};
use super::knowledge::Knowledge;
use super::ledger::Ledger;
use super::network::Network;
use super::owners::Tables;
use super::placement::Placement;
use super::process::{Pid, Process, State};
use super::queries::Queries;
use super::scenario::Action;
use super::searches::Searches;
use super::steps::address;
use super::topics::Topics;
use super::violation::{Failure, Verdict, ensure};
use super::writing::Confirmations;
use super::{Invariant, Scenario};
use crate::simulate::{EventQueue, Slab, Source, seeded, source};

/// The probe intervals without a fault after which all lists are right.
pub(super) const SETTLING: u32 = 40;

/// The time between two checks of the limits.
pub(super) const AUDIT_INTERVAL: Duration = Duration::from_millis(500);

/// Payloads are slices of this.
static NOISE: LazyLock<Bytes> = LazyLock::new(|| {
    let mut source = seeded(0);
    (0..MAX_MESSAGE + 1024).map(|_| source.0.random::<u8>()).collect()
});

pub(super) struct World<'a> {
    pub(super) scenario: &'a Scenario,
    pub(super) now: Duration,
    pub(super) source: Source,
    pub(super) network: Network,
    events: EventQueue<Due>,
    datagrams: Slab<Datagram>,
    pub(super) noise: Bytes,

    pub(super) nodes: Vec<Node>,
    pub(super) processes: Vec<Process>,
    /// The latest process at each address.
    pub(super) addresses: BTreeMap<SocketAddr, Pid>,
    pub(super) pids: BTreeMap<SocketPeer, Pid>,
    pub(super) last_epoch: u64,
    /// Whether a key rotation has begun on a node that need not know all others.
    pub(super) may_lock_out: bool,

    /// For each process, its messages.
    pub(super) ledgers: Vec<Ledger>,
    pub(super) history: History,
    pub(super) confirming: Confirmations,
    pub(super) topics: Topics,
    pub(super) queries: Queries,
    pub(super) searches: Searches,
    pub(super) placement: Placement,
    pub(super) tables: Tables,
    pub(super) offered: Option<Offered>,
    /// Present if the nodes host a protocol.
    pub(super) monitor: Option<Monitor<'a>>,
    pub(super) has_small_node: bool,
    pub(super) audiences: Audiences,
    pub(super) knowledge: Knowledge,
    pub(super) settling: Duration,
    /// When a member last started or stopped.
    pub(super) last_churn: Duration,
    /// When the latest fault ends that may keep a member from being heard.
    pub(super) unreachable_until: Duration,
    /// When a NAT last dropped a datagram.
    pub(super) last_nat_drop: Option<Duration>,
    /// The total length of the faults so far.
    pub(super) excused: Duration,
    pub(super) coverage: Coverage,
}

/// The state of a node that survives restarts.
pub(super) struct Node {
    pub(super) address: SocketAddr,
    pub(super) lives: Vec<Pid>,
    pub(super) keys: Option<KeyRing>,
    pub(super) disk: Disk,
}

#[derive(Clone, Copy)]
enum Due {
    Wake(Pid),
    Arrival(u32),
    Audit,
}

struct Datagram {
    from: SocketAddr,
    to: SocketAddr,
    bytes: Vec<u8>,
}

impl<'a> World<'a> {
    pub(super) fn new(scenario: &'a Scenario) -> Self {
        let mut seeds = seeded(!scenario.seed);
        let keys = scenario.is_encrypted.then(|| KeyRing::new(Key::from_bytes([1; 32])));
        let node = |it| Node {
            address: address(it),
            lives: Vec::new(),
            keys: keys.clone(),
            disk: Disk::default(),
        };
        let settling = scenario.config.probe_interval() * SETTLING;
        Self {
            scenario,
            now: Duration::ZERO,
            source: source(&mut seeds),
            network: Network::new(source(&mut seeds), scenario.latency),
            events: EventQueue::new(),
            datagrams: Slab::new(),
            noise: NOISE.clone(),
            nodes: (0..scenario.nodes).map(node).collect(),
            processes: Vec::new(),
            addresses: BTreeMap::new(),
            pids: BTreeMap::new(),
            last_epoch: 0,
            may_lock_out: false,
            ledgers: Vec::new(),
            history: History::default(),
            confirming: Confirmations::new(),
            topics: Topics::default(),
            queries: Queries::default(),
            searches: Searches::default(),
            placement: Placement::default(),
            tables: Tables::new(),
            offered: None,
            monitor: None,
            has_small_node: scenario.has_small_node,
            audiences: Audiences::new(settling, scenario.config.overlay.is_some()),
            knowledge: Knowledge::default(),
            settling,
            last_churn: Duration::ZERO,
            unreachable_until: Duration::ZERO,
            last_nat_drop: None,
            excused: Duration::ZERO,
            coverage: Coverage::default(),
        }
    }

    pub(super) fn run(&mut self) -> Verdict {
        self.play()?;
        self.recover()?;
        self.settle()?;
        self.members().collect::<Vec<_>>().into_iter().for_each(|pid| self.stop(pid));
        Ok(())
    }

    /// Takes the steps, and waits for the end of the faults.
    pub(super) fn play(&mut self) -> Verdict {
        let scenario = self.scenario;
        for node in (0..scenario.nodes).filter(|node| !scenario.late.contains(node)) {
            self.start_node(node, false)?;
        }
        self.schedule(AUDIT_INTERVAL, Due::Audit);
        let mut end = Duration::ZERO;
        for step in &scenario.steps {
            self.run_until(step.at)?;
            self.take_step(step)?;
            if let Some(monitor) = &mut self.monitor {
                monitor.judge(&self.processes)?;
            }
            end = end.max(match step.action {
                Action::Network(_, length)
                | Action::Pause(length)
                | Action::FailDisk(length)
                | Action::StopReading(length) => step.at + length,
                Action::Load(load) => step.at + WARM_UP + load.length(),
                _ => step.at + 5 * scenario.config.probe_interval(),
            });
        }
        self.run_until(end)
    }

    pub(super) fn run_until(&mut self, end: Duration) -> Verdict {
        while let Some((time, due)) = self.events.next(end.as_micros() as u64) {
            self.now = Duration::from_micros(time);
            match due {
                Due::Wake(pid) if self.processes[pid].wakes_at == self.now => {
                    self.processes[pid].wakes_at = Duration::MAX;
                    self.turn(pid)?;
                }
                Due::Wake(_) => {}
                Due::Arrival(datagram) => self.arrive(datagram)?,
                Due::Audit => self.audit()?,
            }
        }
        self.now = end;
        Ok(())
    }

    /// The running process of a node.
    pub(super) fn running(&self, node: usize) -> Option<Pid> {
        self.nodes[node]
            .lives
            .last()
            .copied()
            .filter(|pid| self.processes[*pid].state == State::Running)
    }

    pub(super) fn members(&self) -> impl Iterator<Item = Pid> {
        (0..self.nodes.len()).filter_map(|node| self.running(node))
    }

    pub(super) fn pid(&self, id: SocketPeer) -> Result<Pid, Failure> {
        self.pids
            .get(&id)
            .copied()
            .ok_or_else(|| (Invariant::Delivery, format!("an event names {id}, which never ran")))
    }

    /// The members that a process takes for live.
    pub(super) fn listed_by(&self, pid: Pid) -> Result<Pids, Failure> {
        let live = self.processes[pid].endpoint.members().into_iter().filter(Member::is_live);
        live.map(|member| self.pid(member.id())).collect()
    }

    /// Whether a fault may have kept a member from being heard, then or later.
    pub(super) fn had_outage_since(&self, time: Duration) -> bool {
        !self.unreachable_until.is_zero() && time < self.unreachable_until + self.settling
    }

    /// Whether all members have listed and heard each other at all times since then.
    pub(super) fn was_reachable(&self, since: Duration) -> bool {
        let is_settled = self.last_churn.is_zero() || self.last_churn + self.settling < since;
        self.audiences.is_calm(since)
            && is_settled
            && self.members().all(|it| self.processes[it].was_ready)
    }

    pub(super) fn wake(&mut self, pid: Pid, at: Duration) {
        let process = &mut self.processes[pid];
        let at = at.max(self.now).max(process.paused_until);
        if at < process.wakes_at {
            process.wakes_at = at;
            self.schedule(at, Due::Wake(pid));
        }
    }

    pub(super) fn stop(&mut self, pid: Pid) {
        self.processes[pid].state = State::Stopped;
        self.ledgers[pid].ended = Some(self.now);
        let metrics = self.processes[pid].endpoint.metrics();
        self.coverage.add(Counter::PublicationsRelayed, metrics.topic_bytes_relayed);
        self.coverage.add(Counter::Skipped, metrics.skipped);
        self.coverage.add(Counter::Discarded, metrics.discarded_segments);
        self.coverage.add(Counter::Rejected, metrics.rejected_segments);
        self.coverage.add(Counter::DroppedFrames, metrics.dropped_frames);
        self.coverage.add(Counter::Indirect, metrics.indirect_acknowledgements);
        self.coverage.add(Counter::WritesRelayed, metrics.writes_relayed);
        self.coverage.add(Counter::CrossZone, metrics.cross_zone_bytes);
        let map = self.processes[pid].endpoint.map_status();
        self.coverage.add(Counter::Repaired, map.repairs);
        self.coverage.add(Counter::Unrepaired, map.incomplete_repairs);
        self.placement.end(pid, false);
        self.confirming.retain(|(writer, _), _| *writer != pid);
        if !self.processes[pid].is_client() {
            self.interrupt_commit(self.processes[pid].node);
        }
    }

    fn schedule(&mut self, at: Duration, due: Due) {
        self.events.enter(at.as_micros() as u64, due);
    }

    /// The datagram of a paused process waits in its socket.
    fn arrive(&mut self, number: u32) -> Verdict {
        let Datagram { from, to, mut bytes } =
            self.datagrams.take(number).expect("it is in flight");
        let Some(&pid) = self.addresses.get(&to) else { return Ok(()) };
        self.judge_carrier(pid, &bytes)?;
        let process = &mut self.processes[pid];
        match &process.nat {
            Some(nat) if nat.public != to && !process.is_client() => {
                self.coverage.count(Counter::Mapped)
            }
            Some(nat) if nat.public != to || !nat.open.contains(&from) => {
                self.last_nat_drop = Some(self.now);
                return Ok(());
            }
            // Members only answer a client, so a NAT rarely has anything to drop.
            Some(_) => self.coverage.count(Counter::Nat),
            None => {}
        }
        if process.paused_until > self.now {
            let (at, number) =
                (process.paused_until, self.datagrams.put(Datagram { from, to, bytes }));
            self.schedule(at, Due::Arrival(number));
        } else if process.state != State::Stopped {
            process.endpoint.handle_datagram(process.clock.read(self.now), from, &mut bytes);
            self.turn(pid)?;
        }
        Ok(())
    }

    /// What a driver does after each input.
    fn turn(&mut self, pid: Pid) -> Verdict {
        let process = &mut self.processes[pid];
        if process.state == State::Stopped {
            return Ok(());
        } else if process.paused_until > self.now {
            self.wake(pid, self.now);
            return Ok(());
        }
        process.endpoint.handle_timeout(process.clock.read(self.now));
        self.notice_readiness(pid);
        self.send(pid)?;
        self.offer_load(pid)?;
        self.use_map(pid)?;
        self.use_topics(pid)?;
        self.use_queries(pid)?;
        if let Some(monitor) = &mut self.monitor {
            let disk_fails = self.now < self.nodes[self.processes[pid].node].disk.fails_until;
            let commits_at = monitor.on_turn(self.now, &mut self.processes, pid, disk_fails)?;
            self.wake(pid, commits_at);
        }
        self.handle_events(pid)?;
        self.use_searches(pid)?;
        self.use_placement(pid)?;
        self.read(pid)?;
        self.transmit(pid);

        let process = &self.processes[pid];
        if process.is_client()
            && process.state == State::Running
            && process.outbox.is_empty()
            && self.ledgers[pid].open == 0
            && !self.searches.is_searching(pid)
        {
            self.leave(pid);
        }
        let process = &self.processes[pid];
        let Some(deadline) = process.endpoint.poll_timeout() else {
            self.stop(pid);
            return self.judge_departure(pid);
        };
        let reads_at = if process.inbox.is_empty() { Duration::MAX } else { process.reads_at };
        let commits_at = if process.is_client() {
            Duration::MAX
        } else {
            self.nodes[process.node].disk.deadline()
        };
        let works_at = reads_at.min(self.placement.deadline(pid));
        self.wake(pid, process.clock.reaches(deadline).min(works_at).min(commits_at));
        Ok(())
    }

    fn notice_readiness(&mut self, pid: Pid) {
        let process = &mut self.processes[pid];
        if !process.was_ready && process.is_running_member() && process.endpoint.readiness().is_ok()
        {
            (process.was_ready, process.joined) = (true, Some(self.now));
            let waiting = std::mem::take(&mut process.when_ready);
            self.audiences.ready(pid, self.members().collect::<Vec<_>>().into_iter());
            if self.is_in_cut_chain(pid) {
                self.audiences.split();
            }
            self.unchain(pid);
            waiting.into_iter().for_each(|(node, burst)| self.enqueue(node, burst));
        }
    }

    fn transmit(&mut self, pid: Pid) {
        let (from, node) = (self.processes[pid].public_address(), self.processes[pid].node);
        while let Some(transmit) = self.processes[pid].endpoint.poll_transmit(1) {
            let (to, bytes) = (transmit.destination, transmit.contents.to_vec());
            if let Some(nat) = &mut self.processes[pid].nat {
                nat.open.insert(to);
            }
            let Some(&receiver) = self.addresses.get(&to) else { continue };
            let path = (node, self.processes[receiver].node);
            for at in self.network.arrivals(self.now, path, bytes.len(), &mut self.coverage) {
                let number = self.datagrams.put(Datagram { from, to, bytes: bytes.clone() });
                self.schedule(at, Due::Arrival(number));
            }
        }
    }

    fn audit(&mut self) -> Verdict {
        self.schedule(self.now + AUDIT_INTERVAL, Due::Audit);
        let members: Vec<_> = self.members().collect();
        let (streams, limits) = (self.scenario.config.streams(), self.scenario.config.limits);
        for process in members.iter().map(|pid| &self.processes[*pid]) {
            let (name, metrics) = (&process.name, process.endpoint.metrics());
            let (stored, origins, backlog) =
                (metrics.stored_segments, metrics.origins, process.backlog);
            ensure!(stored <= streams.store.into(), Limits, "{name} stores {stored} segments");
            ensure!(
                origins <= streams.streams.into(),
                Limits,
                "{name} remembers {origins} origins"
            );
            // The segment that closes a gap releases a whole window, which may hold empty messages.
            let window = usize::from(limits.credit) * 64 * self.scenario.config.max_datagram;
            let most = 8 * limits.backlog + limits.message + window;
            ensure!(
                backlog <= most,
                Limits,
                "{name} has delivered {backlog} bytes that are unread"
            );
        }
        members.iter().try_for_each(|pid| self.judge_map_limits(*pid))?;
        members.iter().try_for_each(|pid| self.judge_detection(*pid))?;
        members.iter().try_for_each(|pid| self.judge_events(*pid))?;
        members.iter().try_for_each(|pid| self.judge_owners(*pid))?;
        // Only the seeds are sure to bring all members together.
        let has_seeds = (0..self.scenario.seeds).all(|seed| self.running(seed).is_some());
        if !has_seeds || members.iter().any(|pid| !self.processes[*pid].was_ready) {
            self.audiences.postpone(self.now);
        }
        self.audiences.settle(self.now, &members);
        self.review_knowledge(&members);
        Ok(())
    }
}
