//! The stress test's checks of overlay mode, in which each node knows only a few neighbours (its
//! *view*) instead of all members.
//!
//! The views must form a connected graph. Each node must also correctly estimate the cluster size,
//! and the *aggregate*: the mean, minimum and maximum of the values that the nodes contribute.

use std::collections::BTreeMap;

use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_core::cluster::{Aggregate, Size};
use rumormill_protocols::protocols::sample_and_collide::Failure;

use crate::stress::coverage::Counter;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Pids};
use crate::stress::violation::{Verdict, ensure};

#[derive(Default)]
pub(crate) struct OverlayOracle {
    /// For each process, the number of its calls of `sample_size` that have no result yet.
    samplings: BTreeMap<Pid, u32>,
}

impl OverlayOracle {
    pub(crate) fn on_sampling(&mut self, pid: Pid) {
        *self.samplings.entry(pid).or_default() += 1;
    }

    /// Checks that a call of `sample_size` yields only one result, and that the result counts no
    /// more distinct nodes than have ever run.
    pub(crate) fn check_sampled_size(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        size: &Result<Size, Failure>,
    ) -> Verdict {
        let (processes, process) = (cluster.processes.len() as u32, &cluster.processes[pid]);
        let open = self.samplings.entry(pid).or_default();
        ensure!(*open > 0, Size, "{} reports a sampled size twice", process.name);
        *open -= 1;
        if let Ok(Size { samples: Some(samples), .. }) = *size {
            let nodes = samples - u32::from(cluster.scenario.config.census().sampling.collisions);
            ensure!(nodes <= processes, Size, "{} has sampled {nodes} nodes", process.name);
            cluster.coverage.count(Counter::SizeSampled);
        }
        Ok(())
    }

    /// Says why the overlay has not recovered: its views are not connected, or a call of
    /// `sample_size` has no result yet.
    pub(crate) fn obstacle(&self, cluster: &Cluster<'_>) -> Option<String> {
        cluster.scenario.config.overlay?;
        let views = Vec::from_iter(cluster.members().filter_map(|pid| cluster.listed_by(pid).ok()));
        let mut connected = views.first()?.clone();
        while let Some(view) =
            views.iter().find(|it| !it.is_disjoint(&connected) && !it.is_subset(&connected))
        {
            connected.extend(view);
        }
        if connected.intersection(&Pids::from_iter(cluster.members())).count()
            < cluster.scenario.nodes
        {
            return Some("the overlay is split".into());
        }
        let pid =
            cluster.members().find(|pid| self.samplings.get(pid).is_some_and(|open| *open > 0))?;
        Some(format!("{} is still sampling", cluster.processes[pid].name))
    }
}

/// The value that a node contributes to the aggregate.
pub(crate) fn value(node: usize) -> f64 {
    node as f64
}

/// Whether a process's estimates are correct. Its aggregate must match the nodes' values, and its
/// confidence interval for the cluster size must contain the true size.
pub(crate) fn has_true_estimate(cluster: &Cluster<'_>, pid: Pid) -> bool {
    let (endpoint, nodes) = (&cluster.processes[pid].endpoint, cluster.scenario.nodes);
    let (least, greatest) = (value(0), value(nodes - 1));
    let is_true = |Aggregate { mean, min, max, .. }| {
        (min, max) == (least, greatest) && (mean - least.midpoint(greatest)).abs() < 0.01
    };
    endpoint.size().is_some_and(|size| (size.low..=size.high).contains(&(nodes as u64)))
        && endpoint.aggregate().is_some_and(is_true)
}
