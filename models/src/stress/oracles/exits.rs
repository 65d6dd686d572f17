//! Checks the plain write after which a process exits. If the write succeeds, it must outlive that process.
//! If it fails, no healthy member may have been within reach.

use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::{Member, MemberState};

use super::history::Version;
use super::map::MapOracle;
use crate::stress::coverage::Counter;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Pids, State};
use crate::stress::violation::{Verdict, ensure};

pub(crate) struct LastWrite {
    writer: Pid,
    version: Version,
    /// The members with a fresh replica that the writer had to know of, if the network was calm.
    healthy: Pids,
    /// The processes that were leaving already. They need not hand the write on, so their copies do not count.
    /// Empty in an overlay, where no leaving node hands writes on.
    leaving: Pids,
}

impl LastWrite {
    pub(crate) fn new(cluster: &Cluster<'_>, writer: Pid, version: Version) -> Self {
        let mut healthy = cluster.audiences.of(writer);
        healthy.retain(|pid| *pid != writer && is_healthy(cluster, *pid));
        let has_list = cluster.scenario.config.overlay.is_none();
        let leaving = (0..cluster.processes.len())
            .filter(|pid| has_list && is_leaving(cluster, *pid))
            .collect();
        Self { writer, version, healthy, leaving }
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

    /// Whether the write has reached another process that was not leaving, or the writer's disk.
    fn has_copy(&self, cluster: &Cluster<'_>, map: &MapOracle) -> bool {
        let disk = cluster.nodes[cluster.processes[self.writer].node].disk.contents();
        let (_, dot) = map.write(self.version).rank;
        let has_it =
            |pid: Pid| cluster.processes[pid].endpoint.map_machine().replica().seen().contains(dot);
        let counts = |pid: &Pid| *pid != self.writer && !self.leaving.contains(pid);
        disk.is_some_and(|it| it.values.values().any(|version| *version == self.version))
            || (0..cluster.processes.len()).filter(counts).any(has_it)
    }

    /// Whether the writer has no disk, and knows of no member that stays.
    fn is_whole_cluster(&self, cluster: &Cluster<'_>) -> bool {
        let endpoint = &cluster.processes[self.writer].endpoint;
        let expects_none = endpoint.config().expected_size == Some(1);
        let members = endpoint.members();
        let mut others = members.iter().filter(|it| it.id() != endpoint.id());
        let is_leaving = |pid: &Pid| self.leaving.contains(pid) || is_leaving(cluster, *pid);
        let leaving = (0..cluster.processes.len()).filter(is_leaving);
        let leaving = Vec::from_iter(leaving.map(|pid| cluster.processes[pid].id()));
        let is_going = |it: &Member| it.state() == MemberState::Left || leaving.contains(&it.id());
        cluster.scenario.disk.is_none()
            && others.all(|it| is_going(it) || expects_none && !it.is_live())
    }
}

fn is_leaving(cluster: &Cluster<'_>, pid: Pid) -> bool {
    cluster.processes[pid].state == State::Leaving
}

fn is_healthy(cluster: &Cluster<'_>, pid: Pid) -> bool {
    let process = &cluster.processes[pid];
    cluster.audiences.is_calm(cluster.now)
        && !cluster.audiences.is_split
        && process.is_running_member()
        && process.endpoint.map_freshness().is_ok()
}
