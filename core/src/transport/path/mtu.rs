//! Decides when a *path*, the reliable channel to one peer, probes its MTU. Also decides when the
//! path uses the larger packet size that [`MtuDiscovery`] has found.
//!
//! There is no timer: a probe only ever follows data, so an idle path sends none.

use core::time::Duration;

use crate::protocols::path::{LARGEST, MtuDiscovery, MtuMessage};

/// The smallest congestion window at which large packets are sent, in bytes. A smaller window
/// indicates a slow or lossy link, where a large packet would delay the failure detector's probes,
/// and leave too few packets in flight to detect a loss quickly.
const MIN_WINDOW: usize = 4 * LARGEST;

/// The longest interval between probes. Discovery cycles through three candidate sizes, so each
/// size is then tried every ten minutes (RFC 8899, 5.1.1).
const LONGEST_INTERVAL: Duration = Duration::from_secs(200);

#[derive(Default)]
pub(crate) struct Mtu {
    pub(crate) discovery: MtuDiscovery,
    probed_at: Duration,
}

impl Mtu {
    /// The discovered packet size, if the congestion window is large enough to use it. `None` means
    /// that the configured size applies.
    pub(super) fn size(&self, window: usize) -> Option<usize> {
        self.discovery.size().filter(|_| window >= MIN_WINDOW)
    }

    /// Whether a path carries enough data to gain from large packets.
    pub(super) fn is_worth_probing(window: usize, in_flight: usize) -> bool {
        window >= MIN_WINDOW && in_flight >= LARGEST
    }

    /// Takes the MTU probe that is due, if any. `base` is the configured packet size. `timeout` is
    /// the path's retransmission timeout (the PTO of RFC 9002); the interval between probes is a
    /// multiple of it.
    pub(super) fn take_probe(
        &mut self,
        now: Duration,
        base: usize,
        timeout: Duration,
    ) -> Option<MtuMessage> {
        let interval = timeout.saturating_mul(self.discovery.backoff()).min(LONGEST_INTERVAL);
        if now < self.probed_at + interval {
            return None;
        }
        self.discovery.probe(base).inspect(|_| self.probed_at = now)
    }
}
