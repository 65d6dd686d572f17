//! Checks that nodes refuse nothing without need: a quiet majority is ready, fresh, and able to confirm,
//! and so are its replicas of the map.
//! Also checks that no orderly departure is taken for a crash, since it would then count against that
//! majority.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::cluster::{Config, Member, Recipients, Requirement, Scheduler, Stale};
use rumormill_protocols::protocols::membership::Cause;

use crate::stress::coverage::Counter;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Process, State};
use crate::stress::violation::{Verdict, ensure};

/// The cluster must be available after this many probe intervals without faults, joins or departures.
const QUIET: u32 = 120;

/// A crash is declared within this many probe intervals, in the small clusters that replace their members.
const DECLARATION: u32 = 15;

/// On a faulty network, a new member may have to ask for this many probe intervals until a majority answers.
const RETRIES: u32 = 5;

#[derive(Default)]
pub(crate) struct AvailabilityOracle {
    /// The processes that have left in order while all members were reachable, and when they have stopped.
    departures: BTreeMap<Pid, Duration>,
    /// The most members that have run at once.
    most_running: usize,
}

impl AvailabilityOracle {
    pub(crate) fn on_start(&mut self, cluster: &Cluster<'_>) {
        let runs = |it: &&Process| it.state != State::Stopped && !it.is_client();
        self.most_running = self.most_running.max(cluster.processes.iter().filter(runs).count());
    }

    /// Records that a process has stopped at the end of an orderly departure.
    pub(crate) fn on_departure(&mut self, cluster: &Cluster<'_>, pid: Pid) {
        let is_heard = !cluster.had_outage_since(cluster.now) && !cluster.may_lock_out;
        if is_heard && cluster.processes[pid].was_ready && !cluster.audiences.is_split {
            self.departures.insert(pid, cluster.now);
        }
    }

    /// Checks a member that a process has declared failed. A process that was still joining may have
    /// missed the departure.
    pub(crate) fn check_failure(
        &self,
        cluster: &Cluster<'_>,
        pid: Pid,
        member: &Member,
    ) -> Verdict {
        let Some(&failed) = cluster.pids.get(&member.id()) else { return Ok(()) };
        let Some(&left_at) = self.departures.get(&failed) else { return Ok(()) };
        let Process { name, joined, .. } = &cluster.processes[pid];
        ensure!(
            joined.is_none_or(|at| at >= left_at)
                || member.cause() == Some(Cause::Restart)
                || cluster.scenario.config.overlay.is_some(),
            Leave,
            "{name} lists {} as failed, although it has left in order",
            cluster.processes[failed].name
        );
        Ok(())
    }

    /// Whether the running members can find each other, and are enough that they must be available.
    pub(crate) fn applies(&self, cluster: &Cluster<'_>) -> bool {
        let config = &cluster.scenario.config;
        let size = match config.scheduler {
            Some(Scheduler::CompleteSeeds) => {
                // A lost majority stays lost while a listed process is silent.
                let listed = cluster.scheduled_at(cluster.now).len();
                if listed > cluster.members().count() { self.names(cluster) } else { listed }
            }
            // A lone node may stay unavailable, unless its expected size is 1.
            Some(_) => config.expected_size.unwrap_or(2) as usize,
            None if config.replace_crashed => self.places(cluster),
            None => self.names(cluster),
        };
        let size = size.max(config.expected_size.unwrap_or(0) as usize);
        let has_seeds = (0..cluster.scenario.seeds).all(|seed| cluster.running(seed).is_some());
        let is_one_cluster = !cluster.audiences.is_split
            && cluster.members().all(|pid| cluster.audiences.is_established(pid));
        let can_meet = (has_seeds || is_one_cluster) && !cluster.may_lock_out;
        2 * cluster.members().count() > size && can_meet && config.overlay.is_none()
    }

    /// Whether processes that were too short-lived to replace a member may have cost the cluster its majority.
    pub(crate) fn is_outnumbered_by_crashes(&self, cluster: &Cluster<'_>) -> bool {
        cluster.scenario.config.replace_crashed
            && 2 * cluster.members().count() <= self.places(cluster)
    }

    /// The largest size that a cluster may have if its crashed members are replaced.
    ///
    /// Each process that has had no turn to replace a member adds to the size. So does one process that
    /// has crashed before its predecessor's failure was declared. Later ones find that failure declared.
    fn places(&self, cluster: &Cluster<'_>) -> usize {
        let interval = cluster.scenario.config.probe_interval();
        let members = || cluster.processes.iter().filter(|it| !it.is_client());
        let has_had_no_turn = |it: &&Process| {
            let Some(end) = it.stopped_at else { return false };
            let retries = if cluster.audiences.is_calm(end) { 0 } else { RETRIES };
            it.joined.is_none_or(|at| end < at + interval * retries)
        };
        let is_short_lived = |it: &Process| {
            it.stopped_at.is_some_and(|end| end < it.clock.started + interval * DECLARATION)
        };
        let without_turn = members().filter(has_had_no_turn).count();
        let is_replacement = |it: &&Process| !it.clock.started.is_zero();
        let before_declaration = members().filter(is_replacement).any(is_short_lived);
        self.most_running + without_turn + usize::from(before_declaration)
    }

    /// The number of names whose latest process has not left in order.
    fn names(&self, cluster: &Cluster<'_>) -> usize {
        let members = cluster.processes.iter().enumerate().filter(|(_, it)| !it.is_client());
        let latest =
            BTreeMap::from_iter(members.map(|(pid, it)| (&it.endpoint.config().name, pid)));
        latest.values().filter(|pid| !self.departures.contains_key(pid)).count()
    }
}

/// The time without faults after which the cluster must be available.
pub(crate) fn quiet(config: &Config) -> Duration {
    match config.scheduler {
        Some(Scheduler::CompleteSeeds) => Duration::from_secs(120),
        // The retention, and a minute.
        Some(_) => Duration::from_secs(180),
        None => config.probe_interval() * QUIET,
    }
}

/// Checks that a member is ready and fresh, and accepts a message for the live members. Its map must be
/// fresh, too, unless the map does not fit into the member.
pub(crate) fn check(cluster: &Cluster<'_>, pid: Pid) -> Verdict {
    let Process { name, endpoint, .. } = &cluster.processes[pid];
    let stale_map = endpoint.map_freshness().err().filter(|why| *why != Stale::MapFull);
    let refusals = [
        endpoint.readiness().err().map(|why| format!("is not ready: {why}")),
        endpoint.freshness().err().map(|why| format!("is stale: {why}")),
        stale_map.map(|why| format!("has a stale map: {why}")),
        endpoint
            .check_members(&Requirement::from(Recipients::live()))
            .err()
            .map(|why| format!("refuses: {why}")),
    ];
    let refusal = refusals.into_iter().flatten().next();
    ensure!(
        refusal.is_none(),
        Availability,
        "after {:?} without faults, {name} {}",
        quiet(&cluster.scenario.config),
        refusal.unwrap_or_default()
    );
    cluster.coverage.count(Counter::AvailabilityJudged);
    Ok(())
}
