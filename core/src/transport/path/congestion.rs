//! Congestion control and pacing for a *path*, the reliable channel to one peer (RFC 9002, 7).
//!
//! A loss multiplies the window by 0.7. Without losses, the window grows by 0.53 datagrams per
//! round trip. With these values, a flow gets the same share of a link as TCP Reno (RFC 9438, 4.3).
//! It also makes better use of links with small buffers.
//!
//! While a queue is building up, the window grows only half as fast, since a cluster sends many
//! flows through the same link.
//!
//! Reno cannot fill a long link that loses packets at random. So the controller has a second mode,
//! as YeAH-TCP has (Baiocchi and others, 2007). It is in this *fast mode* while no queue shows and
//! the [losses](super::losses) look random. A loss then leaves the window unchanged, and the window
//! grows by a quarter per round trip, which is BBR's probing gain. Unlike YeAH-TCP, the controller
//! does not use the fast mode on a link without random loss, where it would displace other flows.
//!
//! A router with a large buffer drops no packets, but can delay the failure detector's probes by
//! seconds. The controller therefore also reacts to queueing delay: moderate delay pauses slow
//! start, and high delay halves the window. Delay that persists at a small window has another
//! cause, such as a new route, and becomes the new baseline.
//!
//! Over TCP, the datagram size limit may be so high that a single datagram occupies a slow link for
//! seconds. Such datagrams therefore start short, and grow with the window. A loss does not shorten
//! them. Otherwise the shorter datagrams would get through, and the sender would not detect that
//! the link drops long ones (an MTU black hole).

use core::time::Duration;

use super::lateness::Lateness;
use super::losses::Losses;
use super::{GRANULARITY, Rtt};

/// The window of a new path, and the longest burst, in datagrams.
const INITIAL: usize = 10;

/// The smallest window, in datagrams.
const MINIMUM: usize = 2;

/// The queueing delay at which the window halves. Slow start pauses at a quarter of this value.
/// With this much delay, a membership probe is still answered within half of the default probe
/// interval.
const MAX_QUEUE: Duration = Duration::from_millis(200);

/// Queueing delay never shrinks the window below this many datagrams.
const DRAINED: usize = 4;

/// The largest datagram size used in window calculations, in bytes. A larger datagram counts as
/// several.
const DATAGRAM: usize = 1500;

/// If the configured packet size is at most this many bytes, the size of a jumbo frame, packets are
/// never shortened.
const JUMBO_FRAME: usize = 9216;

/// If the configured packet size exceeds `JUMBO_FRAME`, packets are shortened so that this many fit
/// into the window.
const PER_WINDOW: usize = 8;

pub(super) struct Congestion {
    datagram: usize,
    /// The largest size that the window had just before a loss. `packet_limit` uses it, so that
    /// losses do not shorten packets. High queueing delay or persistent congestion resets it to 0.
    window_before_loss: usize,
    /// The congestion window, in bytes.
    window: usize,
    slow_start_threshold: usize,
    /// The bytes that were acknowledged since the window last grew.
    acknowledged: usize,
    /// The serial number of the first packet sent after the window was last reduced for a loss.
    /// Losses of earlier packets cause no further reduction.
    recovery: u64,
    /// The serial of the first packet sent after the window was last reduced for delay.
    draining: u64,
    /// The baseline: the part of the delay that is not caused by this path's own traffic.
    accepted_delay: Duration,
    /// The queueing delay: the latest delay minus `accepted_delay`.
    queue_delay: Duration,
    /// The time at which everything sent so far would have left at the pacing rate.
    idle_at: Duration,
    pub(super) lateness: Lateness,
    pub(super) losses: Losses,
    /// How often the window was reduced.
    pub(super) events: u64,
}

impl Congestion {
    pub(super) fn new(max_datagram: usize) -> Self {
        let datagram = max_datagram.min(DATAGRAM);
        Self {
            datagram,
            window_before_loss: 0,
            window: INITIAL * datagram,
            slow_start_threshold: usize::MAX,
            acknowledged: 0,
            recovery: 0,
            draining: 0,
            accepted_delay: Duration::ZERO,
            queue_delay: Duration::ZERO,
            idle_at: Duration::ZERO,
            lateness: Lateness::default(),
            losses: Losses::default(),
            events: 0,
        }
    }

    pub(super) fn window(&self) -> usize {
        self.window
    }

    /// The earliest time at which pacing allows the next datagram, or `None` if the window is full.
    pub(super) fn release(&self, in_flight: usize, rtt: Duration) -> Option<Duration> {
        let driver_period = self.lateness.usual().max(2 * GRANULARITY);
        let burst = self.time_for(INITIAL * self.datagram, rtt).max(driver_period);
        (in_flight < self.window).then(|| self.idle_at.saturating_sub(burst))
    }

    /// The length in bytes that the next packet may have, if the configured maximum is `limit`.
    pub(super) fn packet_limit(&self, limit: usize) -> usize {
        if limit <= JUMBO_FRAME {
            return limit;
        }
        (self.window.max(self.window_before_loss) / PER_WINDOW).clamp(DATAGRAM, limit)
    }

    pub(super) fn on_sent(&mut self, now: Duration, bytes: usize, rtt: Duration) {
        self.idle_at = self.idle_at.max(now) + self.time_for(bytes, rtt);
    }

    /// Grows the window, but only while at least half of it is in use. `in_flight` is the amount
    /// before the acknowledgement.
    pub(super) fn on_acknowledged(
        &mut self,
        serial: u64,
        bytes: usize,
        in_flight: usize,
        rtt: &Rtt,
    ) {
        self.losses.on_acknowledged();
        if serial < self.recovery || 2 * in_flight < self.window {
            return;
        }
        if self.window < self.slow_start_threshold && self.queue_delay <= MAX_QUEUE / 4 {
            self.window += bytes;
            return;
        }
        // A delay that has become the minimum is probably a longer route. It may also be a standing
        // queue, so slow start resumes only at the pace of HyStart++'s conservative phase.
        let resumes_slow_start = self.window < self.slow_start_threshold && !rtt.shows_queue();
        if resumes_slow_start || self.is_in_fast_mode(rtt) {
            self.window += bytes / 4;
            return;
        }
        self.acknowledged += bytes;
        if self.acknowledged >= self.window {
            self.acknowledged -= self.window;
            self.window += self.datagram * 53 / if rtt.shows_queue() { 200 } else { 100 };
        }
    }

    /// Handles the loss of transmission `serial`. `next` is the next unused serial.
    pub(super) fn on_lost(&mut self, serial: u64, next: u64, was_in_spike: bool, rtt: &Rtt) {
        self.losses.on_lost();
        // A visible queue ends the fast mode anyway. If its losses voted, each overshoot and each
        // change of route would leave a majority against random loss.
        if !rtt.shows_queue() {
            self.losses.vote(serial, was_in_spike);
        } else if serial >= self.recovery {
            self.losses.forget_vote();
        }
        if serial >= self.recovery && !self.is_in_fast_mode(rtt) {
            self.window_before_loss = self.window_before_loss.max(self.window);
            self.window = (self.window * 7 / 10).max(MINIMUM * self.datagram);
            self.slow_start_threshold = self.window;
            self.acknowledged = 0;
            self.recovery = next;
            self.events += 1;
        }
    }

    /// Handles the round-trip sample of transmission `serial`. `next` is the next unused serial.
    pub(super) fn on_delay(&mut self, serial: u64, next: u64, rtt: &Rtt) {
        self.losses.on_delay(rtt.delay());
        if serial < self.recovery.max(self.draining) {
            return;
        }
        let delay = rtt.total_delay();
        self.accepted_delay = self.accepted_delay.min(delay);
        self.queue_delay = delay - self.accepted_delay;
        if self.queue_delay > MAX_QUEUE {
            let drained = self.window.min(DRAINED * self.datagram);
            self.window = (self.window / 2).max(drained);
            self.draining = next;
            self.window_before_loss = 0;
            self.events += 1;
            // So small a window cannot fill a queue, so the delay has another cause.
            if self.window == drained {
                self.accepted_delay = delay;
            }
        }
    }

    /// Collapses the window, since nothing was acknowledged for several probe timeouts.
    pub(super) fn on_persistent_congestion(&mut self) {
        self.slow_start_threshold = self.slow_start_threshold.min(self.window).max(self.window / 2);
        self.window = MINIMUM * self.datagram;
        self.events += 1;
        self.window_before_loss = 0;
    }

    fn is_in_fast_mode(&self, rtt: &Rtt) -> bool {
        self.losses.are_random() && rtt.is_long() && !rtt.shows_queue()
    }

    /// The time that sending `bytes` takes at the pacing rate. That rate is 2 windows per round
    /// trip in slow start and 1.25 afterwards, which leaves the window room to grow.
    fn time_for(&self, bytes: usize, rtt: Duration) -> Duration {
        let quarters = if self.window < self.slow_start_threshold { 8 } else { 5 };
        let nanos = (rtt.as_nanos() as u64).saturating_mul(4 * bytes as u64);
        Duration::from_nanos(nanos / (quarters * self.window as u64))
    }
}
