//! What an overlay promises instead of a member list: live and connected views, and estimates of the size.

use rumormill_core::cluster::{Aggregate, Size};
use rumormill_core::protocols::sample_and_collide::Failure;

use super::audience::Pids;
use super::coverage::Counter;
use super::process::Pid;
use super::violation::{Verdict, ensure};
use super::world::World;

/// The epochs of the estimator after which all nodes have had one without a fault, and a few more in case
/// an interval misses the size.
const EPOCHS: u32 = 10;

/// What a node contributes to the aggregate.
pub(super) fn value(node: usize) -> f64 {
    node as f64
}

impl World<'_> {
    pub(super) fn sample_size(&mut self, pid: Pid) {
        let process = &mut self.processes[pid];
        process.endpoint.sample_size(process.clock.read(self.now));
        process.samplings += 1;
        self.wake(pid, self.now);
    }

    /// Each request has one result. A sample that is no collision is another process.
    pub(super) fn judge_sampled_size(&mut self, pid: Pid, size: &Result<Size, Failure>) -> Verdict {
        let (processes, process) = (self.processes.len() as u32, &mut self.processes[pid]);
        ensure!(process.samplings > 0, Size, "{} reports a sampled size twice", process.name);
        process.samplings -= 1;
        if let Ok(Size { samples: Some(samples), .. }) = *size {
            let nodes = samples - u32::from(self.scenario.config.census().sampling.collisions);
            ensure!(nodes <= processes, Size, "{} has sampled {nodes} nodes", process.name);
            self.coverage.count(Counter::SizeSampled);
        }
        Ok(())
    }

    /// After the recovery, each member comes to an interval that contains the size, and to the true aggregate.
    pub(super) fn await_estimates(&mut self) -> Verdict {
        let (config, mut waiting) = (&self.scenario.config, Vec::from_iter(self.members()));
        let averaging = config.census().averaging;
        let limit = config.probe_interval() * EPOCHS * u32::from(averaging.rounds + averaging.rest);
        let end = self.now + limit;
        while let Some(process) = waiting.first().map(|pid| &self.processes[*pid]) {
            ensure!(
                self.now < end,
                Size,
                "after {limit:?} without faults, {} estimates {:?} and {:?}",
                process.name,
                process.endpoint.size(),
                process.endpoint.aggregate()
            );
            self.run_until(self.now + config.probe_interval())?;
            waiting.retain(|pid| !self.has_true_estimate(*pid));
        }
        self.coverage.count(Counter::SizeEstimated);
        Ok(())
    }

    fn has_true_estimate(&self, pid: Pid) -> bool {
        let (endpoint, nodes) = (&self.processes[pid].endpoint, self.scenario.nodes);
        let (least, greatest) = (value(0), value(nodes - 1));
        let is_true = |Aggregate { mean, min, max, .. }| {
            (min, max) == (least, greatest) && (mean - least.midpoint(greatest)).abs() < 0.01
        };
        endpoint.size().is_some_and(|size| (size.low..=size.high).contains(&(nodes as u64)))
            && endpoint.aggregate().is_some_and(is_true)
    }

    /// What shows that the overlay has not recovered.
    pub(super) fn obstacle_of_overlay(&self) -> Option<String> {
        self.scenario.config.overlay?;
        let views = Vec::from_iter(self.members().filter_map(|pid| self.listed_by(pid).ok()));
        let mut connected = views.first()?.clone();
        while let Some(view) =
            views.iter().find(|it| !it.is_disjoint(&connected) && !it.is_subset(&connected))
        {
            connected.extend(view);
        }
        if connected.intersection(&Pids::from_iter(self.members())).count() < self.scenario.nodes {
            return Some("the overlay is split".into());
        }
        let pid = self.members().find(|pid| self.processes[*pid].samplings > 0)?;
        Some(format!("{} is still sampling", self.processes[pid].name))
    }
}
