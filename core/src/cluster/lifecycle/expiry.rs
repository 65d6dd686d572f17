//! Keeps the smaller side of a partition from dropping the larger side when the retention ends.
//!
//! Failed and absent members expire only while the live members are a majority of the *peak*: the most
//! members that were live at once. The peak never exceeds the members that still count, so departures lower
//! it. Jobs that have crashed one after the other thus expire, even if they outnumber the live members.

use core::mem;

use rumormill_protocols::protocols::membership::State;

use super::LifecycleView;
use super::counts::Counts;
use crate::cluster::Scheduler;
use crate::cluster::config::layers::MachineSettings;

/// Once the majority is back, the other failed members have this many probe intervals to return.
const GRACE_INTERVALS: u16 = 60;

#[derive(Default)]
pub(super) struct Expiry {
    peak: u32,
    is_suspended: bool,
    /// Whether the retention of the members from before a restart has ended, and they have not expired yet.
    pub(super) is_overdue: bool,
}

impl Expiry {
    /// Called once per probe interval.
    pub(super) fn review(&mut self, lifecycle: LifecycleView<'_>) {
        let LifecycleView { view, machine, .. } = lifecycle;
        if view.summary.failed == 0 && machine.remembered.is_empty() {
            self.peak = view.summary.live.len() as u32;
            self.is_suspended = false;
            return;
        }
        let Counts { live, known, absent, .. } = lifecycle.count(&view.members());
        self.peak = self.peak.clamp(live + absent, known + absent);
        let needs_majority =
            view.list().is_some() && view.config.scheduler != Some(Scheduler::PartialSeeds);
        self.is_suspended = needs_majority && 2 * live <= self.peak;
    }

    /// Whether the members from before a restart expire now.
    pub(super) fn take_overdue(&mut self) -> bool {
        !self.is_suspended && mem::take(&mut self.is_overdue)
    }

    /// For how many further periods the member list must keep its failed members. `None` if it does so anyway.
    pub(super) fn extension(&self, lifecycle: LifecycleView<'_>) -> Option<u16> {
        let list = lifecycle.view.list().filter(|_| self.is_suspended)?;
        let oldest = lifecycle.view.config.membership().remember - GRACE_INTERVALS;
        let is_due = list.members().iter().any(|it| it.state == State::Failed && it.age > oldest);
        is_due.then_some(GRACE_INTERVALS)
    }
}
