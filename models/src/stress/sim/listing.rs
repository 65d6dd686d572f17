//! A simulated scheduler's list of its processes, as a name server reports it.

use std::net::SocketAddr;
use std::time::Duration;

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

    /// Answers a process that wants its seeds looked up.
    pub(super) fn look_up_seeds(&mut self, pid: Pid) {
        let seeds = self.scheduled_at(self.now.saturating_sub(self.scenario.listing.lag));
        let process = &mut self.processes[pid];
        let now = process.clock.read(self.now);
        process.endpoint.report_seeds(now, &seeds, now);
    }
}
