//! Judges the member lists against the processes that really run.

use super::coverage::Counter;
use super::process::Pid;
use super::violation::{Verdict, ensure};
use super::world::{AUDIT_INTERVAL, World};

/// The probe intervals in which a node detects any number of crashes; and if no other member is left.
const DETECTION: u32 = 30;
pub(super) const LONE_DETECTION: u32 = 60;

impl World<'_> {
    /// On a calm network, a node lists no crashed member as live for long. This looks once after each churn.
    pub(super) fn judge_detection(&mut self, pid: Pid) -> Verdict {
        let (audiences, since) = (&self.audiences, self.last_churn);
        if self.scenario.config.overlay.is_some()
            || !audiences.is_calm(since)
            || !audiences.is_established(pid)
        {
            return Ok(());
        }
        let is_alone = !self.members().any(|it| it != pid && audiences.is_established(it));
        let limit = self.scenario.config.probe_interval()
            * if is_alone { LONE_DETECTION } else { DETECTION };
        if !(limit..limit + AUDIT_INTERVAL).contains(&(self.now - since)) {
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
