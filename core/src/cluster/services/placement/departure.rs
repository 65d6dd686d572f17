//! Decides how long a leaving node waits for its shards to move to other members (the *handover*).
//!
//! The node keeps waiting past its timeout for leaving as long as there is progress. Progress means
//! that a shard's state is being transferred, or that the application has stopped a shard.

use core::time::Duration;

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

#[derive(Default)]
pub(super) struct Departure {
    progress_at: Duration,
    has_stalled: bool,
}

impl Departure {
    /// Records that the handover has begun or advanced.
    pub(super) fn on_progress(&mut self, now: Duration) {
        (self.progress_at, self.has_stalled) = (now, false);
    }

    /// Restarts the timeout, so that the application has time to stop the shards that no other
    /// member takes.
    pub(super) fn extend(&mut self, now: Duration) {
        self.progress_at = now;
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
