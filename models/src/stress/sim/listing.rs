//! A simulated name server. It reports a scheduler's list of its processes, or the address of the only seed.

use std::net::SocketAddr;
use std::time::Duration;

use super::AUDIT_INTERVAL;
use super::cluster::Cluster;
use super::process::Pid;

impl Cluster<'_> {
    /// The addresses that the scheduler has listed at a time.
    pub(crate) fn scheduled_at(&self, time: Duration) -> Vec<SocketAddr> {
        let latest = self.nodes.iter().filter_map(|node| {
            let mut processes = node.incarnations.iter().map(|pid| &self.processes[*pid]);
            processes.rfind(|it| it.clock.started <= time)
        });
        let keeps_crashed = self.scenario.listing.keeps_crashed;
        let listed = latest.filter(|it| keeps_crashed || it.stopped_at.is_none_or(|at| at > time));
        listed.map(|it| it.id().address()).collect()
    }

    /// Called at each audit. Gives the members the new address of a seed with a host name, once the lag has passed.
    pub(super) fn follow_named_seed(&mut self) {
        let Some(seed) = self.running(0).filter(|_| self.scenario.has_named_seed) else { return };
        let known_from = self.processes[seed].clock.started + self.scenario.listing.lag;
        if !(known_from..known_from + AUDIT_INTERVAL).contains(&self.now) {
            return;
        }
        let address = self.processes[seed].id().address();
        for pid in Vec::from_iter(self.members().filter(|pid| *pid != seed)) {
            let process = &mut self.processes[pid];
            process.endpoint.set_seeds(process.clock.read(self.now), &[address]);
            self.wake(pid, self.now);
        }
    }

    /// Answers a process that wants its seeds looked up.
    pub(super) fn look_up_seeds(&mut self, pid: Pid) {
        let seeds = self.scheduled_at(self.now.saturating_sub(self.scenario.listing.lag));
        let process = &mut self.processes[pid];
        let now = process.clock.read(self.now);
        process.endpoint.report_seeds(now, &seeds, now);
    }
}
