//! Decides how long a leaving node waits for its shards to move to other members (the *handover*).
//!
//! The node keeps waiting past its timeout for leaving as long as there is progress. Progress means
//! that a shard's state is being transferred, or that the application has started, merged or
//! stopped a shard. Calls and repeated work are no progress, since they may never end.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use super::Shard;
use crate::cluster::context::Cx;
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::view::NodeView;

/// A leaving node gives up after this long without progress.
const TIMEOUT: Duration = Duration::from_secs(30);

/// `TIMEOUT` is raised to at least this many probe intervals. If the member that should take a
/// shard has crashed, the shard can move only once the crash has been detected.
const DETECTION_INTERVALS: u32 = 30;

/// How many probe intervals a node without shards keeps waiting. It uses this time to check that no
/// shard is on its way to it, and to redirect calls. The wait is short, because the node has no
/// state to lose.
const LINGER_INTERVALS: u32 = 5;

/// How long before the end of a firm `timeout` the node stops its remaining shards. Nobody serves
/// a stopped shard, so most of the time is left to the handover. Both limits are guesses.
pub(super) fn time_to_store(timeout: Duration) -> Duration {
    (timeout / 5).min(Duration::from_secs(5))
}

/// A job that counts as progress only once for each shard. A shard that cannot move is stopped and
/// restarted at each attempt.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Milestone {
    Started,
    StoppedToMove,
    StartedAtLastHolder,
}

#[derive(Default)]
pub(super) struct Departure {
    progress_at: Duration,
    has_stalled: bool,
    /// The milestones that each shard has reached since the node began to leave.
    reached: BTreeMap<Shard, Vec<Milestone>>,
    /// Whether only the [`time_to_store`] is left before a firm deadline.
    pub(super) is_deadline_near: bool,
}

impl Departure {
    /// Records that the handover has begun or advanced.
    pub(super) fn on_progress(&mut self, now: Duration) {
        self.progress_at = now;
        self.has_stalled = false;
    }

    /// Restarts the timeout, so that the application has time to stop the shards that no other
    /// member takes.
    pub(super) fn extend(&mut self, now: Duration) {
        self.progress_at = now;
    }

    pub(super) fn on_milestone(&mut self, cx: &Cx<'_>, shard: Shard, milestone: Milestone) {
        if !cx.lifecycle.is_leaving() {
            return;
        }
        let reached = self.reached.entry(shard).or_default();
        if reached.contains(&milestone) {
            return;
        }
        reached.push(milestone);
        match milestone {
            Milestone::StoppedToMove => self.on_progress(cx.now),
            Milestone::Started | Milestone::StartedAtLastHolder => self.extend(cx.now),
        }
    }

    /// Records a step towards merging a second state. The shard may have to restart for the merge,
    /// so its milestones count again.
    pub(super) fn on_merging(&mut self, now: Duration, shard: Shard) {
        self.reached.remove(&shard);
        self.extend(now);
    }

    pub(super) fn detect_stall(&mut self, LifecycleView { view, machine, .. }: LifecycleView<'_>) {
        self.has_stalled |= machine.leaving.has_timed_out() && !self.goes_on(view);
    }

    /// Whether the node has given up on the handover.
    pub(super) fn has_stalled(&self) -> bool {
        self.has_stalled
    }

    /// Whether a node without shards keeps waiting.
    pub(super) fn lingers(&self, view: &NodeView) -> bool {
        view.now < self.progress_at + view.config.probe_interval() * LINGER_INTERVALS
    }

    /// Whether a node with shards keeps waiting.
    pub(super) fn goes_on(&self, view: &NodeView) -> bool {
        let timeout = TIMEOUT.max(view.config.probe_interval() * DETECTION_INTERVALS);
        view.now < self.progress_at + timeout
    }
}
