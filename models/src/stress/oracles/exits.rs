//! Checks the plain write after which a process exits. If the write succeeds, it must outlive that process.
//! If it fails, no healthy member may have been within reach.

use rumormill_core::cluster::MemberState;
use rumormill_core::cluster::endpoint::adapter::Adapter;

use super::history::Version;
use super::map::MapOracle;
use crate::stress::coverage::Counter;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Pids};
use crate::stress::violation::{Verdict, ensure};

pub(crate) struct LastWrite {
    writer: Pid,
    version: Version,
    /// The members with a fresh replica that the writer had to know of, if the network was calm.
    healthy: Pids,
}

impl LastWrite {
    pub(crate) fn new(cluster: &Cluster<'_>, writer: Pid, version: Version) -> Self {
        let mut healthy = cluster.audiences.of(writer);
        healthy.retain(|pid| *pid != writer && is_healthy(cluster, *pid));
        Self { writer, version, healthy }
    }

    pub(crate) fn check(&self, cluster: &Cluster<'_>, map: &MapOracle, is_ok: bool) -> Verdict {
        let Self { writer, version, .. } = *self;
        let name = &cluster.processes[writer].name;
        if is_ok {
            ensure!(
                self.has_copy(cluster, map) || self.is_whole_cluster(cluster),
                Durability,
                "write {version} has returned, but is lost when {name} exits"
            );
            cluster.coverage.count(Counter::WriteSecured);
        } else {
            ensure!(
                !self.healthy.iter().any(|pid| is_healthy(cluster, *pid)),
                Durability,
                "write {version} of {name} has failed beside a healthy member"
            );
            cluster.coverage.count(Counter::WriteUnacknowledged);
        }
        Ok(())
    }

    /// Whether the write has reached another process, or the writer's disk.
    fn has_copy(&self, cluster: &Cluster<'_>, map: &MapOracle) -> bool {
        let disk = cluster.nodes[cluster.processes[self.writer].node].disk.contents();
        let (_, dot) = map.write(self.version).rank;
        let has_it =
            |pid: Pid| cluster.processes[pid].endpoint.map_machine().replica().seen().contains(dot);
        disk.is_some_and(|it| it.values.values().any(|version| *version == self.version))
            || (0..cluster.processes.len()).any(|pid| pid != self.writer && has_it(pid))
    }

    /// Whether the writer has no disk, and knows of no member that has not left.
    fn is_whole_cluster(&self, cluster: &Cluster<'_>) -> bool {
        let endpoint = &cluster.processes[self.writer].endpoint;
        let expects_none = endpoint.config().expected_size == Some(1);
        let members = endpoint.members();
        let mut others = members.iter().filter(|it| it.id() != endpoint.id());
        cluster.scenario.disk.is_none()
            && others.all(|it| it.state() == MemberState::Left || expects_none && !it.is_live())
    }
}

fn is_healthy(cluster: &Cluster<'_>, pid: Pid) -> bool {
    let process = &cluster.processes[pid];
    cluster.audiences.is_calm(cluster.now)
        && !cluster.audiences.is_split
        && process.is_running_member()
        && process.endpoint.map_freshness().is_ok()
}
