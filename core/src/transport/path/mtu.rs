//! Decides when a *path*, the reliable channel to one peer, probes its MTU. Also decides when the
//! path uses the larger packet size that [`MtuDiscovery`] has found.
//!
//! There is no timer: a probe only ever follows data, so an idle path sends none.
//!
//! A path is probed once 8.8 kB are in flight, for MTUs of 9,000, 8,500 and 3,900 bytes. It sends
//! no large packet while its congestion window is below 35 kB. If no probe fits, the interval
//! between probes grows to 200 s.
//!
//! A probe can succeed on a path that passes only some large packets, such as a bond of links with
//! different MTUs. So a newly confirmed size is on *trial*. A loss during the trial is blamed on the
//! size, and each failed trial in a row makes the next probe wait four times as long.

use core::time::Duration;

use rumormill_protocols::protocols::path::{LARGEST, MtuDiscovery, MtuMessage};

/// The smallest congestion window at which large packets are sent, in bytes. A smaller window
/// indicates a slow or lossy link, where a large packet would delay the failure detector's probes,
/// and leave too few packets in flight to detect a loss quickly.
const MIN_WINDOW: usize = 4 * LARGEST;

/// The longest interval between probes. Discovery cycles through three candidate sizes, so each
/// size is then tried every ten minutes (RFC 8899, 5.1.1).
const LONGEST_INTERVAL: Duration = Duration::from_secs(200);

/// The number of large packets in a trial. They fill the path's send window, so an early loss is
/// detected before the trial ends.
const TRIAL: u32 = 128;

#[derive(Default)]
pub(crate) struct Mtu {
    pub(crate) discovery: MtuDiscovery,
    probed_at: Duration,
    /// The large packets that were sent since the size was confirmed.
    sent: u32,
    /// The number of trials in a row that have failed.
    failures: u32,
}

impl Mtu {
    /// The discovered packet size, if the congestion window is large enough to use it. `None` means
    /// that the configured size applies.
    pub(super) fn size(&self, window: usize) -> Option<usize> {
        self.discovery.size().filter(|_| window >= MIN_WINDOW)
    }

    pub(super) fn is_on_trial(&self) -> bool {
        self.sent < TRIAL
    }

    pub(super) fn on_large_packet(&mut self) {
        self.sent = self.sent.saturating_add(1);
    }

    /// Returns to the configured size after a loss. `was_on_trial` says whether the lost packet was
    /// part of a trial.
    pub(super) fn on_loss(&mut self, was_on_trial: bool) {
        if self.discovery.size().is_none() {
            return;
        }
        if was_on_trial {
            self.failures = self.failures.saturating_add(1);
        } else if !self.is_on_trial() {
            self.failures = 0;
        }
        self.sent = 0;
        self.discovery.on_loss();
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
        let backoff = self.discovery.backoff().max(4_u32.saturating_pow(self.failures));
        let interval = timeout.saturating_mul(backoff).min(LONGEST_INTERVAL);
        if now < self.probed_at + interval {
            return None;
        }
        self.discovery.probe(base).inspect(|_| self.probed_at = now)
    }
}
