//! Judges the member lists against the processes that really run, and the events against the lists.

use rumormill_core::cluster::{Event, Member};

use super::coverage::Counter;
use super::process::Pid;
use super::violation::{Verdict, ensure};
use super::world::{AUDIT_INTERVAL, World};

/// The probe intervals in which a node detects any number of crashes; and if no other member is left.
const DETECTION: u32 = 30;
pub(super) const LONE_DETECTION: u32 = 60;

impl World<'_> {
    /// Follows the members by their identities, as an application would. All have names.
    pub(super) fn replay(&mut self, pid: Pid, event: &Event) -> Verdict {
        let (member, is_live) = match event {
            _ if self.scenario.config.overlay.is_some() => return Ok(()),
            Event::Joined(it)
            | Event::Updated(it)
            | Event::Suspected(it)
            | Event::Recovered(it) => (it, true),
            Event::Failed(it) | Event::Left(it) => (it, false),
            _ => return Ok(()),
        };
        let process = &mut self.processes[pid];
        let is_known = process.replayed.insert(member.id(), is_live).is_some();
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

    pub(super) fn judge_events(&self, pid: Pid) -> Verdict {
        if self.scenario.config.overlay.is_some() {
            return Ok(());
        }
        let process = &self.processes[pid];
        let mut listed = process.endpoint.members();
        listed.retain(|it| it.is_live() && !it.name().is_empty() && it.id() != process.id());
        let listed = Vec::from_iter(listed.iter().map(Member::id));
        let replayed = Vec::from_iter(process.replayed.iter().filter(|it| *it.1).map(|it| *it.0));
        ensure!(
            listed == replayed,
            Events,
            "{} lists {listed:?}, but its events give {replayed:?}",
            process.name
        );
        Ok(())
    }

    /// On a calm network, a node lists no crashed member as live for long. This looks once after each churn.
    pub(super) fn judge_detection(&mut self, pid: Pid) -> Verdict {
        let (audiences, since) = (&self.audiences, self.last_churn);
        if self.scenario.config.overlay.is_some()
            || !audiences.is_calm(since)
            || !audiences.is_established(pid)
        {
            return Ok(());
        }
        let has_survived = |it: Pid| self.processes[it].joined.is_some_and(|at| at <= since);
        let is_alone =
            !self.members().any(|it| it != pid && audiences.is_established(it) && has_survived(it));
        let limit = self.scenario.config.probe_interval()
            * if is_alone { LONE_DETECTION } else { DETECTION };
        // A node whose seeds have crashed gets its list only when a survivor finds it.
        let start = self.processes[pid].joined.map_or(since, |at| at.max(since));
        if !(limit..limit + AUDIT_INTERVAL).contains(&(self.now - start)) {
            return Ok(());
        }
        for member in self.listed_by(pid)? {
            let [name, other] = [pid, member].map(|it| &self.processes[it].name);
            let has_stopped = self.ledgers[member].ended.is_some_and(|at| at <= since);
            ensure!(!has_stopped, Detection, "after {limit:?}, {name} still lists {other} as live");
        }
        let are_most_gone = 2 * self.members().count() < self.scenario.nodes;
        self.coverage.add(Counter::MassCrash, are_most_gone.into());
        Ok(())
    }
}
