//! Decides whether a service of this node is quiet enough to linger.
//!
//! Batches have no flow control, and a long update gains little from company. So a service that exceeds
//! its quota in one gossip interval sends in the ordinary way, until it has been quiet for a while.

use core::time::Duration;

use crate::cluster::view::NodeView;

/// The bytes that may linger in one gossip interval. By default, a hundred senders at this rate cost the
/// collector 60 Mbit/s.
const QUOTA: usize = 4 << 10;

/// The bytes that an update counts in addition to its payload.
const OVERHEAD: usize = 32;

/// The number of gossip intervals within the quota after which a service lingers again. Each change
/// rebuilds the tree of the node's broadcasts, so changes should be rare.
const CALM: u32 = 20;

#[derive(Default)]
pub(crate) struct Quota {
    interval_end: Duration,
    used: usize,
    resumes_at: Duration,
}

impl Quota {
    /// Counts an update with a payload of this length, and returns whether it may linger.
    pub(crate) fn admits(&mut self, view: &NodeView, length: usize) -> bool {
        let interval = view.config.gossip_interval;
        if self.interval_end <= view.now {
            self.interval_end = view.now + interval;
            self.used = 0;
        }
        self.used = self.used.saturating_add(length + OVERHEAD);
        if self.used > QUOTA {
            self.resumes_at = view.now + interval * CALM;
        }
        self.resumes_at <= view.now
    }
}
