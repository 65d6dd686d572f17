//! The discrete-event simulation that runs a scenario.
//!
//! A *process* is one run of a node, from start to stop. The [`Cluster`] holds the processes and
//! the simulated time. [`ClusterSim`] carries their [`traffic`], and gives a process a *turn* after
//! each input.
//!
//! In a turn, the [`workload`] uses the node as an application would. It passes all results to the
//! *oracles*, which check them against what really happened. In addition, a periodic *audit* checks
//! the nodes' state, such as their member lists and table sizes.

mod audience;
mod balancer;
pub(crate) mod cluster;
mod disk;
mod driver;
mod events;
mod fingerprint;
mod knowledge;
mod lifecycle;
mod lingering;
mod listing;
mod network;
pub(crate) mod process;
mod recovery;
mod socket;
mod steps;
mod traffic;
pub(crate) mod workload;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::panic::{self, AssertUnwindSafe};
use std::time::Duration;

use rumormill_core::cluster::endpoint::mechanisms;
use rumormill_engine::simulate::{Slab, seeded, source};

use self::cluster::{Cluster, Due};
use self::network::Network;
use self::process::{Pid, State};
use self::traffic::Datagram;
use self::workload::load::WARM_UP;
use super::hosted::Monitor;
use super::oracles::{Oracles, fragments, limits, membership, pruning, starvation, transport};
use super::scenario::Action;
use super::violation::Verdict;
use super::{Invariant, Run, Scenario, Violation};

/// The time between two audits.
pub(crate) const AUDIT_INTERVAL: Duration = Duration::from_millis(500);

/// How long a leaving node waits for acknowledgements: the library's default.
pub(crate) const FLUSH_TIMEOUT: Duration = Duration::from_secs(10);

/// One run of a scenario.
pub(crate) struct ClusterSim<'a> {
    pub(crate) cluster: Cluster<'a>,
    pub(crate) network: Network,
    /// Drives and checks a hosted (user-defined) protocol. `None` if the nodes host none.
    pub(crate) monitor: Option<Monitor<'a>>,
    oracles: Oracles,
    /// The datagrams in flight.
    datagrams: Slab<Datagram>,
    /// The latest process at each address.
    addresses: BTreeMap<SocketAddr, Pid>,
    /// The epoch of the most recently started process. Epochs tell apart the runs of a node, so
    /// each new process gets a greater one.
    last_epoch: u64,
    /// Whether the last node starts with a small map capacity. This is reset when the faults end.
    has_small_node: bool,
}

impl<'a> ClusterSim<'a> {
    pub(crate) fn new(scenario: &'a Scenario) -> Self {
        let mut seeds = seeded(!scenario.seed);
        Self {
            cluster: Cluster::new(scenario, source(&mut seeds)),
            network: Network::new(source(&mut seeds), scenario.latency),
            monitor: None,
            oracles: Oracles::default(),
            datagrams: Slab::new(),
            addresses: BTreeMap::new(),
            last_epoch: 0,
            has_small_node: scenario.has_small_node,
        }
    }

    /// Runs the scenario up to its end or its first violation. A panic counts as a violation.
    pub(crate) fn run_to_end(&mut self) -> Run {
        let result = panic::catch_unwind(AssertUnwindSafe(|| self.run())).unwrap_or_else(|cause| {
            Err((
                Invariant::NoPanic,
                rumormill_engine::panic_message(&*cause).unwrap_or_default().into(),
            ))
        });
        let violation = result.err().map(|(invariant, detail)| Violation {
            invariant,
            at: self.cluster.now,
            detail,
        });
        Run { violation, coverage: self.cluster.coverage.snapshot() }
    }

    fn run(&mut self) -> Verdict {
        self.play()?;
        self.rest()?;
        self.recover()?;
        self.settle()?;
        self.cluster.members().collect::<Vec<_>>().into_iter().for_each(|pid| self.stop(pid));
        Ok(())
    }

    /// Starts the nodes, executes the scenario's steps, and runs until the last fault has ended.
    pub(crate) fn play(&mut self) -> Verdict {
        let scenario = self.cluster.scenario;
        for node in (0..scenario.nodes).filter(|node| !scenario.late.contains(node)) {
            self.start_node(node, false)?;
        }
        self.cluster.schedule(AUDIT_INTERVAL, Due::Audit);
        let mut end = Duration::ZERO;
        for step in &scenario.steps {
            self.run_until(step.at)?;
            self.take_step(step)?;
            if let Some(monitor) = &mut self.monitor {
                monitor.evaluate(&self.cluster.processes)?;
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

    fn run_until(&mut self, end: Duration) -> Verdict {
        while let Some((time, due)) = self.cluster.next_due(end) {
            self.cluster.now = time;
            self.oracles.catch_up.on_time(&self.cluster, &self.oracles.map);
            match due {
                Due::Wake(pid) if self.cluster.processes[pid].wakes_at == self.cluster.now => {
                    self.cluster.processes[pid].wakes_at = Duration::MAX;
                    self.turn(pid)?;
                }
                Due::Wake(_) => {}
                Due::Arrival(datagram) => self.arrive(datagram)?,
                Due::Audit => self.audit()?,
            }
        }
        self.cluster.now = end;
        Ok(())
    }

    /// Does what a driver does after each input: fires timers, runs the application, sends
    /// datagrams, and schedules the next wake-up.
    fn turn(&mut self, pid: Pid) -> Verdict {
        let process = &mut self.cluster.processes[pid];
        if process.state == State::Stopped {
            return Ok(());
        } else if process.paused_until > self.cluster.now {
            self.cluster.wake(pid, self.cluster.now);
            return Ok(());
        }
        self.receive(pid);
        let process = &mut self.cluster.processes[pid];
        process.endpoint.handle_timeout(process.clock.read(self.cluster.now));
        process.has_awaited_replica |= mechanisms::awaits_replica(&process.endpoint);
        self.notice_readiness(pid);
        self.run_application(pid)?;
        if workload::map::has_finished(&mut self.cluster, &self.oracles.map, pid)? {
            self.crash(pid);
            return Ok(());
        }
        self.oracles.succession.check_departure(&self.cluster, &self.oracles.map, pid)?;
        self.transmit(pid);

        // A client leaves as soon as its work is done.
        let process = &self.cluster.processes[pid];
        if process.is_client()
            && process.state == State::Running
            && !self.oracles.broadcast.is_sending(&self.cluster, pid)
            && !self.oracles.searches.is_searching(&self.cluster, pid)
        {
            self.leave(pid);
        }
        let process = &self.cluster.processes[pid];
        if process.socket.is_readable() || process.unread.has_polled_output() {
            self.cluster.wake(pid, self.cluster.now);
            return Ok(());
        }
        let Some(deadline) = process.endpoint.poll_timeout() else {
            self.stop(pid);
            self.oracles.map.check_flushed_writes(&self.cluster, pid)?;
            self.oracles.availability.on_departure(&self.cluster, pid);
            return self.oracles.broadcast.check_departure(&self.cluster, pid);
        };
        let reads_at = if process.inbox.is_empty() { Duration::MAX } else { process.reads_at };
        let commits_at = if process.is_client() {
            Duration::MAX
        } else {
            self.cluster.nodes[process.node].disk.deadline()
        };
        let works_at = reads_at.min(workload::placement::deadline(process));
        self.cluster.wake(pid, process.clock.reaches(deadline).min(works_at).min(commits_at));
        Ok(())
    }

    fn run_application(&mut self, pid: Pid) -> Verdict {
        let Self { cluster, oracles, monitor, .. } = self;
        workload::broadcast::send(cluster, &mut oracles.broadcast, pid)?;
        workload::load::turn(cluster, oracles, pid)?;
        workload::map::turn(cluster, oracles, pid)?;
        oracles.catch_up.check(cluster, &oracles.map, pid)?;
        workload::topics::turn(cluster, &mut oracles.topics, pid)?;
        workload::queries::turn(cluster, &mut oracles.queries, pid)?;
        if let Some(monitor) = monitor {
            let disk_fails =
                cluster.now < cluster.nodes[cluster.processes[pid].node].disk.fails_until;
            let commits_at =
                monitor.on_turn(cluster.now, &mut cluster.processes, pid, disk_fails)?;
            cluster.wake(pid, commits_at);
        }
        events::handle(cluster, oracles, monitor.as_ref(), pid)?;
        oracles.lag.check(cluster, &oracles.map, pid)?;
        workload::searches::turn(cluster, &mut oracles.searches, pid)?;
        workload::placement::turn(cluster, &mut oracles.placement, pid)?;
        workload::broadcast::read(cluster, &mut oracles.broadcast, pid)
    }

    fn audit(&mut self) -> Verdict {
        let Self { cluster, oracles, .. } = self;
        cluster.schedule(cluster.now + AUDIT_INTERVAL, Due::Audit);
        cluster.follow_named_seed();
        let members: Vec<_> = cluster.members().collect();
        limits::check(cluster)?;
        fragments::check_majorities(cluster)?;
        members.iter().try_for_each(|pid| fragments::check_larger_side(cluster, *pid))?;
        pruning::check_floor(cluster)?;
        starvation::check(cluster)?;
        members.iter().try_for_each(|pid| transport::check(cluster, *pid))?;
        members.iter().try_for_each(|pid| membership::check_detection(cluster, *pid))?;
        members.iter().try_for_each(|pid| oracles.membership.check_list(cluster, *pid))?;
        members.iter().try_for_each(|pid| oracles.freshness.check_silence(cluster, *pid))?;
        for &pid in &members {
            workload::placement::audit_owners(cluster, &mut oracles.owners, pid)?;
        }
        // The members are guaranteed to find each other only while all seed nodes run. If a seed is
        // down or a member is still joining, extend the deadline for complete member lists.
        let has_seeds = (0..cluster.scenario.seeds).all(|seed| cluster.running(seed).is_some());
        if !has_seeds || members.iter().any(|pid| !cluster.processes[*pid].was_ready) {
            cluster.audiences.postpone(cluster.now);
        }
        cluster.audiences.settle(cluster.now, &members);
        cluster.update_knowledge(&members, &oracles.membership);
        Ok(())
    }
}
