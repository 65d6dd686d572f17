//! Checks that a map has caught up when it turns from stale to fresh after an *outage*: a partition
//! or a pause. The map must then have the writes that all members on the other side had when the
//! outage ended.
//!
//! The promise holds for a side with at most half of the members. It assumes that no other fault
//! interferes, and that no member starts or stops meanwhile.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::cluster::Stale;

use super::history::Version;
use super::map::MapOracle;
use crate::stress::coverage::Counter;
use crate::stress::scenario::{Action, Fault};
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Pids, Process};
use crate::stress::violation::{Verdict, ensure};

#[derive(Default)]
pub(crate) struct CatchUpOracle {
    /// The outage in progress, if it meets the promise's assumptions.
    outage: Option<Outage>,
    /// When the latest outage began.
    began: Duration,
    debts: BTreeMap<Pid, Debt>,
}

struct Outage {
    sides: (Pids, Pids),
    end: Duration,
}

/// The writes that a process must have when its map turns fresh.
struct Debt {
    writes: Vec<Version>,
    was_stale: bool,
}

impl CatchUpOracle {
    /// Call this before the action takes effect.
    pub(crate) fn on_step(&mut self, cluster: &Cluster<'_>, node: usize, action: &Action) {
        let (others, length) = match action {
            Action::Network(Fault::Partition { others, is_one_way: false }, length) => {
                (&others[..], *length)
            }
            Action::Pause(length) => (&[][..], *length),
            Action::Network(..) | Action::Forget { .. } | Action::SetClock(_) => {
                *self = Self::default();
                return;
            }
            _ => return,
        };
        let is_cut_off = |it: usize| it == node || others.contains(&it);
        let sides = cluster.members().partition(|pid| is_cut_off(cluster.processes[*pid].node));
        let applies =
            cluster.was_reachable(cluster.now) && cluster.scenario.config.overlay.is_none();
        self.outage = applies.then_some(Outage { sides, end: cluster.now + length });
        self.began = cluster.now;
        self.debts.clear();
    }

    /// Records what each side owes, once the outage has ended. Call this before each event.
    pub(crate) fn on_time(&mut self, cluster: &Cluster<'_>, map: &MapOracle) {
        let Some(Outage { sides, .. }) = self.outage.take_if(|it| it.end <= cluster.now) else {
            return;
        };
        for (own, other) in [(&sides.0, &sides.1), (&sides.1, &sides.0)] {
            for &pid in own.iter().filter(|_| own.len() <= other.len()) {
                let was_stale =
                    cluster.processes[pid].endpoint.map_freshness().is_err_and(is_outage);
                self.debts.insert(pid, Debt { writes: map.writes_of_all(other), was_stale });
            }
        }
    }

    pub(crate) fn check(&mut self, cluster: &Cluster<'_>, map: &MapOracle, pid: Pid) -> Verdict {
        if cluster.last_churn >= self.began {
            self.debts.clear();
        }
        let Some(debt) = self.debts.get_mut(&pid) else { return Ok(()) };
        let Process { name, endpoint, .. } = &cluster.processes[pid];
        if let Err(cause) = endpoint.map_freshness() {
            debt.was_stale |= is_outage(cause);
        } else if debt.was_stale {
            for &write in &debt.writes {
                ensure!(
                    map.has(pid, write),
                    Freshness,
                    "{name} is fresh again without write {write}"
                );
            }
            cluster.coverage.add(Counter::FreshAgain, (!debt.writes.is_empty()).into());
            self.debts.remove(&pid);
        }
        Ok(())
    }
}

/// Whether the node has noticed an outage. The other causes concern only its replica.
fn is_outage(cause: Stale) -> bool {
    use Stale::{MapOutdated, MembersUnsynchronized, NotReady, Recovering, Unanswered, Uncertain};
    matches!(
        cause,
        NotReady(_) | Uncertain(_) | MembersUnsynchronized | Unanswered | Recovering | MapOutdated
    )
}
