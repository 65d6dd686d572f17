//! Congestion control and pacing for a *path*, the reliable channel to one peer (RFC 9002, 7).
//!
//! A loss multiplies the window by 0.7, and is undone if the packet was only [late](super::reordering).
//! Without losses, the window grows along CUBIC's [curve](super::curve), or as in TCP Reno if that is
//! faster.
//!
//! A cluster sends many flows through the same link, so it grows more gently than TCP in two ways. The
//! [busy paths](super::flows) of a node share the curve's time. And while a queue is building up,
//! Reno's growth is halved.
//!
//! CUBIC cannot fill a long link that loses packets at random. So the controller has a second mode,
//! as YeAH-TCP has (Baiocchi and others, 2007). It is in this *fast mode* while no queue shows and
//! the [losses](super::losses) look random. A loss then leaves the window unchanged, and the window
//! grows by a quarter per round trip, which is BBR's probing gain. Unlike YeAH-TCP, the controller
//! does not use the fast mode on a link without random loss, where it would displace other flows.
//!
//! A router with a large buffer drops no packets, but can delay the failure detector's probes by
//! seconds. The controller therefore also reacts to queueing delay: moderate delay pauses slow
//! start, and high delay halves the window, unless it is only [jitter](super::jitter). Delay that
//! persists at a small window has another cause, such as a new route, and becomes the new baseline.
//!
//! Over TCP, the datagram size limit may be so high that a single datagram occupies a slow link for
//! seconds. Such datagrams therefore start short, and grow with the window. A loss does not shorten
//! them. Otherwise the shorter datagrams would get through, and the sender would not detect that
//! the link drops long ones (an MTU black hole).

use core::time::Duration;

use super::curve::Curve;
use super::flows::Flows;
use super::jitter::Jitter;
use super::lateness::Lateness;
use super::losses::{Evidence, Losses};
use super::reordering::Reordering;
use super::{GRANULARITY, Rtt};

/// The window of a new path, and the longest burst, in datagrams.
const INITIAL: usize = 10;

/// The smallest window, in datagrams.
const MINIMUM: usize = 2;

/// The growth per round trip that gives a flow the same share as TCP Reno, in datagrams (RFC 9438, 4.3).
///
/// The RFC raises it to 1 once Reno's window has regained its size before the reduction. Paced paths would then
/// leave CUBIC less than a third of a link with a short queue, and ten of them would let a deep queue grow.
const RENO: f64 = 0.53;

/// The queueing delay at which the window halves. Slow start pauses at a quarter of this value.
/// With this much delay, a membership probe is still answered within half of the default probe
/// interval.
const MAX_QUEUE: Duration = Duration::from_millis(200);

/// Queueing delay never shrinks the window below this many datagrams.
const DRAINED: usize = 4;

/// After this time without a use for its window, a path starts like a new one.
const IDLE: Duration = Duration::from_secs(60);

/// The largest datagram size used in window calculations, in bytes. A larger datagram counts as
/// several.
const DATAGRAM: usize = 1500;

/// If the configured packet size is at most this many bytes, the size of a jumbo frame, packets are
/// never shortened.
const JUMBO_FRAME: usize = 9216;

/// If the configured packet size exceeds `JUMBO_FRAME`, packets are shortened so that this many fit
/// into the window.
const PER_WINDOW: usize = 8;

/// The state before the latest reduction, which returns if all its losses were false (RFC 9438, 4.9).
#[derive(Clone, Copy)]
struct Undo {
    window: usize,
    slow_start_threshold: usize,
    curve: Curve,
    /// The end of the recovery before. Losses of earlier packets belong to earlier reductions.
    recovery: u64,
    /// The number of losses since the reduction that have not turned out false.
    losses: u32,
}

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
    curve: Curve,
    undo: Option<Undo>,
    /// When the window was last in use, and how many paths of the node were busy then.
    used_at: Option<Duration>,
    flows: u32,
    /// The serial number of the first packet sent after the window was last reduced for a loss.
    /// Losses of earlier packets cause no further reduction.
    recovery: u64,
    /// The serial of the first packet sent after the latest outage, or `u64::MAX` during an outage.
    outage_end: u64,
    /// The serial of the first packet sent after the window was last reduced for delay.
    draining: u64,
    jitter: Jitter,
    /// The baseline: the part of the delay that is not caused by this path's own traffic.
    accepted_delay: Duration,
    /// The queueing delay: the latest delay minus `accepted_delay`.
    queue_delay: Duration,
    /// Whether the queueing delay has been too high ever since a round trip with a drained window.
    was_drained_in_vain: bool,
    /// The time at which everything sent so far would have left at the pacing rate.
    idle_at: Duration,
    pub(super) lateness: Lateness,
    pub(super) losses: Losses,
    pub(super) reordering: Reordering,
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
            curve: Curve::default(),
            undo: None,
            used_at: None,
            flows: 1,
            recovery: 0,
            outage_end: 0,
            draining: 0,
            jitter: Jitter::default(),
            accepted_delay: Duration::ZERO,
            queue_delay: Duration::ZERO,
            was_drained_in_vain: false,
            idle_at: Duration::ZERO,
            lateness: Lateness::default(),
            losses: Losses::default(),
            reordering: Reordering::default(),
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

    /// Notes whether the window is in use, and forgets what the path knew about its link before a long idle
    /// time. A trickle of messages does not keep that knowledge fresh.
    pub(super) fn on_poll(&mut self, now: Duration, in_flight: usize, flows: &mut Flows) {
        self.lateness.on_poll(now);
        if self.used_at.take_if(|it| *it + IDLE <= now).is_some() {
            self.window = INITIAL * self.datagram;
            self.losses = Losses::default();
            self.slow_start_to(usize::MAX);
        }
        if 2 * in_flight >= self.window.min(INITIAL * self.datagram) {
            self.flows = flows.count(now, self.used_at.replace(now));
        }
    }

    /// Forgets the earlier reductions.
    fn slow_start_to(&mut self, threshold: usize) {
        self.slow_start_threshold = threshold;
        self.window_before_loss = 0;
        self.curve = Curve::default();
        self.undo = None;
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
            self.window += self.growth_in_round_trip(rtt);
        }
    }

    /// The curve's time passes only in round trips that use the window (RFC 9438, 5.8).
    fn growth_in_round_trip(&mut self, rtt: &Rtt) -> usize {
        let reno = if rtt.shows_queue() { RENO / 2.0 } else { RENO };
        // A loss-based flow that keeps a deep queue full makes all flows lose packets whenever it overflows.
        // Their windows then converge only slowly, so a lone path catches up at twice the speed.
        let is_crowded_out = self.accepted_delay > MAX_QUEUE && self.queue_delay > MAX_QUEUE / 4;
        let time = match self.flows {
            1 if is_crowded_out => 2 * rtt.smoothed(),
            flows => rtt.smoothed() / flows,
        };
        let datagrams = self.curve.advance(time, reno);
        ((datagrams * self.datagram as f64) as usize).min(self.window / 2)
    }

    fn reduce_to(&mut self, window: usize) {
        let in_datagrams = |bytes| bytes as f64 / self.datagram as f64;
        self.curve = self.curve.after_reduction(in_datagrams(self.window), in_datagrams(window));
        self.window = window;
        self.events += 1;
    }

    /// Handles the loss of transmission `serial`. `next` is the next unused serial.
    pub(super) fn on_lost(&mut self, serial: u64, next: u64, was_in_spike: bool, rtt: &Rtt) {
        // The window has already collapsed for these losses, and they say nothing about the restored link.
        if serial < self.outage_end {
            return;
        }
        let is_new = serial >= self.recovery;
        let evidence = match (rtt.shows_queue(), is_new) {
            (false, _) => Evidence::Delay { was_in_spike },
            (true, true) => Evidence::NewOverflow,
            (true, false) => Evidence::SameOverflow,
        };
        self.losses.on_lost(serial, evidence);
        if is_new && !self.is_in_fast_mode(rtt) {
            let Self { window, slow_start_threshold, curve, recovery, .. } = *self;
            self.undo = Some(Undo { window, slow_start_threshold, curve, recovery, losses: 0 });
            self.window_before_loss = self.window_before_loss.max(window);
            self.reduce_to((window * 7 / 10).max(MINIMUM * self.datagram));
            self.slow_start_threshold = self.window;
            self.acknowledged = 0;
            self.recovery = next;
            self.reordering.on_reduction();
        }
        if let Some(undo) = self.undo.as_mut().filter(|it| serial >= it.recovery) {
            undo.losses = undo.losses.saturating_add(1);
        }
    }

    /// Handles the arrival of transmission `serial`. That ends an outage, and proves a loss false if the
    /// transmission was declared lost. `next` is the next unused serial.
    pub(super) fn on_echo(&mut self, serial: u64, next: u64) {
        self.outage_end = self.outage_end.min(next);
        if !self.losses.retract(serial) {
            return;
        }
        self.reordering.on_false_loss(serial, next);
        if let Some(undo) = self.undo.as_mut().filter(|it| serial >= it.recovery) {
            undo.losses = undo.losses.saturating_sub(1);
        }
        if let Some(undo) = self.undo.take_if(|it| it.losses == 0) {
            self.window = self.window.max(undo.window);
            self.slow_start_threshold = undo.slow_start_threshold;
            self.curve = undo.curve;
            self.recovery = undo.recovery;
        }
    }

    /// Handles the round-trip sample of transmission `serial`. `next` is the next unused serial.
    pub(super) fn on_delay(&mut self, serial: u64, next: u64, rtt: &Rtt) {
        let delay = rtt.total_delay();
        let is_overtaken = self.jitter.on_sample(serial, next, delay);
        // An overtaken packet has taken a detour, which says nothing about the queue.
        if is_overtaken {
            return;
        }
        self.losses.on_delay(rtt.delay());
        if serial < self.recovery.max(self.draining) {
            return;
        }
        self.accepted_delay = self.accepted_delay.min(delay);
        self.queue_delay = delay - self.accepted_delay;
        if self.queue_delay <= MAX_QUEUE {
            self.was_drained_in_vain = false;
            self.jitter.on_low_delay();
            return;
        }
        let may_be_jitter = self.jitter.on_high_delay(serial, next);
        if may_be_jitter {
            return;
        }
        // Only so small a window shows that the delay has another cause. Other paths get one more round trip to
        // drain their part of the queue. If each path accepted the delay at once, the limit would rise for all.
        let is_drained = self.window / self.datagram <= DRAINED;
        if is_drained && self.was_drained_in_vain {
            self.accepted_delay = delay;
        }
        self.was_drained_in_vain |= is_drained;
        self.reduce_to((self.window / 2).max(DRAINED * self.datagram).min(self.window));
        self.draining = next;
        self.window_before_loss = 0;
        self.undo = None;
    }

    /// Collapses the window, since nothing was acknowledged for several probe timeouts. The *outage* lasts until
    /// the next acknowledgement.
    ///
    /// The slow start threshold does not fall, unlike in RFC 9438 (4.8). A path outlives many outages, and one that
    /// meets a small window would end slow start for good. If the link has become slower, a loss will show that.
    pub(super) fn on_persistent_congestion(&mut self) {
        self.slow_start_to(self.slow_start_threshold.max(self.window / 2));
        self.window = MINIMUM * self.datagram;
        self.outage_end = u64::MAX;
        self.events += 1;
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
