//! The stress test's checks of membership. A node's member list must match the processes that
//! really run. The node's membership events must match its member list.

use std::collections::BTreeMap;

use rumormill_contract::SocketPeer;
use rumormill_core::cluster::{Event, Member};

use crate::stress::coverage::Counter;
use crate::stress::sim::AUDIT_INTERVAL;
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Process};
use crate::stress::violation::{Verdict, ensure};

/// A node must detect any number of crashes within this many probe intervals.
const DETECTION: u32 = 30;

/// The longer detection limit for a sole survivor, in probe intervals.
pub(crate) const LONE_DETECTION: u32 = 60;

#[derive(Default)]
pub(crate) struct MembershipOracle {
    /// For each process, the member list as reconstructed from its events. The flag says whether
    /// the member is live.
    reported: Vec<BTreeMap<SocketPeer, bool>>,
}

impl MembershipOracle {
    pub(super) fn on_spawn(&mut self) {
        self.reported.push(BTreeMap::new());
    }

    /// Whether any event of a process has named this member.
    pub(crate) fn has_reported(&self, pid: Pid, member: SocketPeer) -> bool {
        self.reported[pid].contains_key(&member)
    }

    /// Tracks the members through a process's events, as an application would. The first event
    /// about a member must be `Joined`, with the member's name.
    pub(crate) fn check_event(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        event: &Event,
    ) -> Verdict {
        let (member, is_live) = match event {
            _ if cluster.scenario.config.overlay.is_some() => return Ok(()),
            Event::Joined(it)
            | Event::Updated(it)
            | Event::Suspected(it)
            | Event::Recovered(it) => (it, true),
            Event::Failed(it) | Event::Left(it) => (it, false),
            _ => return Ok(()),
        };
        let process = &cluster.processes[pid];
        let is_known = self.reported[pid].insert(member.id(), is_live).is_some();
        let name = &process.name;
        match event {
            Event::Joined(_) => {
                ensure!(
                    !member.name().is_empty(),
                    Events,
                    "{name} reports {member} without its name"
                );
            }
            _ => {
                ensure!(is_known, Events, "the first event of {name} about {member} is not Joined");
            }
        }
        Ok(())
    }

    /// Checks that replaying the events of a process gives exactly the live members in its list.
    pub(crate) fn check_list(&self, cluster: &Cluster<'_>, pid: Pid) -> Verdict {
        if cluster.scenario.config.overlay.is_some() {
            return Ok(());
        }
        let process = &cluster.processes[pid];
        let mut listed = process.endpoint.members();
        listed.retain(|it| it.is_live() && !it.name().is_empty() && it.id() != process.id());
        let listed = Vec::from_iter(listed.iter().map(Member::id));
        let replayed = Vec::from_iter(self.reported[pid].iter().filter(|it| *it.1).map(|it| *it.0));
        ensure!(
            listed == replayed,
            Events,
            "{} lists {listed:?}, but its events give {replayed:?}",
            process.name
        );
        Ok(())
    }
}

/// Checks that a node has detected all crashes in time. The time limit is counted from the latest
/// start or stop of a member.
///
/// This function is called periodically, but checks only in the first call after the limit. It
/// skips the check after a recent network fault.
pub(crate) fn check_detection(cluster: &Cluster<'_>, pid: Pid) -> Verdict {
    let (audiences, since) = (&cluster.audiences, cluster.last_churn);
    if cluster.scenario.config.overlay.is_some()
        || !audiences.is_calm(since)
        || !audiences.is_established(pid)
    {
        return Ok(());
    }
    let has_survived = |it: Pid| cluster.processes[it].joined.is_some_and(|at| at <= since);
    let is_alone =
        !cluster.members().any(|it| it != pid && audiences.is_established(it) && has_survived(it));
    let limit = cluster.scenario.config.probe_interval()
        * if is_alone { LONE_DETECTION } else { DETECTION };
    // If the node finished joining later, count the limit from its join. A node whose seed nodes
    // have crashed gets a member list only when a surviving member contacts it.
    let start = cluster.processes[pid].joined.map_or(since, |at| at.max(since));
    if !(limit..limit + AUDIT_INTERVAL).contains(&(cluster.now - start)) {
        return Ok(());
    }
    for member in cluster.listed_by(pid)? {
        let [name, other] = [pid, member].map(|it| &cluster.processes[it].name);
        let has_stopped = cluster.processes[member].stopped_at.is_some_and(|at| at <= since);
        ensure!(!has_stopped, Detection, "after {limit:?}, {name} still lists {other} as live");
    }
    let are_most_gone = 2 * cluster.members().count() < cluster.scenario.nodes;
    cluster.coverage.add(Counter::MassCrash, are_most_gone.into());
    Ok(())
}

/// Says why a process has not recovered: it is not ready, or its list differs from the running members.
pub(super) fn obstacle(cluster: &Cluster<'_>, pid: Pid) -> Option<String> {
    let Process { name, endpoint, .. } = &cluster.processes[pid];
    if let Err(why) = endpoint.readiness() {
        return Some(format!("{name} is not ready: {why}"));
    }
    let mut ids: Vec<_> = cluster.members().map(|pid| cluster.processes[pid].id()).collect();
    ids.sort_unstable();
    let live: Vec<_> =
        endpoint.members().iter().filter(|it| it.is_live()).map(|it| it.id()).collect();
    let wrong = ids
        .iter()
        .find(|id| !live.contains(id) && cluster.scenario.config.overlay.is_none())
        .or(live.iter().find(|id| !ids.contains(id)))?;
    Some(format!(
        "the list of {name} is wrong about {}",
        cluster.processes[cluster.pids[wrong]].name
    ))
}
