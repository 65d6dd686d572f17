//! The estimate of a round-trip time (RFC 9002, 5).
//!
//! The minimum round trip covers only recent samples, as in BBR. Otherwise a route that has become
//! longer would look like a permanent queue.
//!
//! A standing queue raises such a minimum, too. The limit on queueing delay is therefore measured
//! from the minimum of all samples, so that a queue cannot raise its own limit.

use core::time::Duration;

use super::{ACK_DELAY, GRANULARITY};

/// The minimum covers the current and the previous interval of this length. Together they make up
/// BBR's 10 s.
const INTERVAL: Duration = Duration::from_secs(5);

/// A path with at least this round trip is *long*. On a shorter path, the queues of switches are
/// smaller than the noise of the samples.
const LONG: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, Debug)]
pub(crate) struct Rtt {
    smoothed: Duration,
    variation: Duration,
    latest: Duration,
    /// The minimum of the current and the previous interval.
    least: Duration,
    least_in_interval: Duration,
    interval_ends_at: Duration,
    least_ever: Duration,
    is_measured: bool,
}

/// The initial estimate is 100 ms, about a third of the value in RFC 9002. An estimate that is too
/// low costs only one needless retransmission.
impl Default for Rtt {
    fn default() -> Self {
        let smoothed = Duration::from_millis(100);
        Self {
            smoothed,
            variation: smoothed / 2,
            latest: smoothed,
            least: smoothed,
            least_in_interval: smoothed,
            interval_ends_at: Duration::ZERO,
            least_ever: smoothed,
            is_measured: false,
        }
    }
}

impl Rtt {
    /// Turns this estimate into the initial guess for the connection to another peer. The first
    /// sample from that peer replaces the guess.
    pub(crate) fn as_guess(self) -> Self {
        Self { is_measured: false, ..self }
    }

    /// Computes a round-trip sample by subtracting the peer's reported acknowledgement delay from
    /// `elapsed`. The subtraction never takes the sample below the minimum round-trip time.
    ///
    /// This differs from RFC 9002 (5.3), which subtracts nothing if the result would be below the
    /// minimum, and nothing from the first sample. The RFC's rule would inflate the estimate on a
    /// quiet LAN, where every acknowledgement is delayed by about a hundred round trips.
    pub(super) fn adjust(&self, elapsed: Duration, delay: Duration) -> Duration {
        let adjusted = elapsed.checked_sub(delay.min(2 * ACK_DELAY)).unwrap_or(elapsed);
        if self.is_measured { adjusted.max(self.least_ever.min(elapsed)) } else { adjusted }
    }

    pub(crate) fn update(&mut self, now: Duration, sample: Duration) {
        self.latest = sample;
        if core::mem::replace(&mut self.is_measured, true) {
            self.variation = (3 * self.variation + self.smoothed.abs_diff(sample)) / 4;
            self.smoothed = (7 * self.smoothed + sample) / 8;
        } else {
            self.smoothed = sample;
            self.variation = sample / 2;
            self.least_ever = sample;
            self.least_in_interval = sample;
            self.interval_ends_at = now;
        }
        if self.interval_ends_at <= now {
            self.least = core::mem::replace(&mut self.least_in_interval, sample);
            self.interval_ends_at = now + INTERVAL;
        }
        self.least = self.least.min(sample);
        self.least_in_interval = self.least_in_interval.min(sample);
        self.least_ever = self.least_ever.min(sample);
    }

    pub(crate) fn measured(&self) -> Option<Duration> {
        self.is_measured.then_some(self.smoothed)
    }

    pub(super) fn smoothed(&self) -> Duration {
        self.smoothed
    }

    pub(super) fn least(&self) -> Option<Duration> {
        self.is_measured.then_some(self.least)
    }

    /// By how much the latest sample exceeds the minimum of all samples.
    pub(super) fn total_delay(&self) -> Duration {
        self.latest - self.least_ever
    }

    /// By how much the latest sample exceeds the recent minimum.
    pub(super) fn delay(&self) -> Duration {
        self.latest - self.least
    }

    pub(super) fn is_long(&self) -> bool {
        self.is_measured && self.least >= LONG
    }

    /// Whether the round-trip time indicates queueing in the network. The threshold is taken from
    /// HyStart++ (RFC 9406, 4.3).
    pub(super) fn shows_queue(&self) -> bool {
        self.smoothed > self.least + (self.least / 8).clamp(4 * GRANULARITY, 16 * GRANULARITY)
    }

    /// The time after which an unacknowledged packet counts as lost, if a later packet has arrived.
    /// It allows for reordering by a quarter of a round trip (RFC 8985), or by the measured jitter
    /// if that is greater. A long path allows an eighth (RFC 9002), since each gap holds up its
    /// whole send window. `observed` is the [reordering](super::reordering) that the link has shown.
    pub(super) fn loss_delay(&self, observed: Duration) -> Duration {
        let parts = if self.is_long() { 8 } else { 4 };
        let reordering = (self.smoothed / parts).max(2 * self.variation).max(GRANULARITY);
        self.smoothed.max(self.latest) + reordering.max(observed)
    }

    pub(super) fn probe_timeout(&self) -> Duration {
        self.smoothed + (4 * self.variation).max(GRANULARITY) + ACK_DELAY + 2 * GRANULARITY
    }
}
