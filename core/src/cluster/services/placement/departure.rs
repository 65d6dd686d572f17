//! Decides how long a leaving node waits for its shards. The wait goes on past the timeout of the
//! departure as long as states move or shards stop.

use core::time::Duration;

use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::view::NodeView;

/// A leaving node gives up after this long without progress.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The minimum of that timeout, in probe intervals. If the owner of a shard has crashed, the shard
/// can move only once the crash has been detected.
const DETECTION_INTERVALS: u32 = 30;

/// A node without shards has nothing to lose. It gets only this many probe intervals to finish its
/// check and to redirect calls.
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

    /// Allows more time for stopping the shards that nobody takes.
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
