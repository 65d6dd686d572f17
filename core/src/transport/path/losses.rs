//! Tells a link that loses packets at random from a congested link.
//!
//! A queue drops packets when it is at its longest. So a loss points to congestion if the packets
//! around it were delayed about as much as any recent packet. This is the *Spike* scheme of loss
//! differentiation (Cen, Cosman and Voelker, 2003). Its threshold is relative, so it also
//! recognises a very short queue. A policer has no queue at all, but drops packets in bursts.
//!
//! Jitter makes the judgement of a single loss unreliable, so the recent losses vote. As in BBR
//! version 2, loss above a fixed rate always counts as congestion.

use alloc::collections::VecDeque;
use core::time::Duration;

/// A delay of this length always indicates a queue. CoDel begins to drop packets at 5 ms.
const QUEUE: Duration = Duration::from_millis(4);

/// The peak delay decays over about this many samples.
const PEAK_SAMPLES: u32 = 256;

/// Two losses belong to one burst if their serials differ by at most this much. At 1 % of random
/// loss, that holds for 4 % of the losses.
const BURST: u64 = 4;

/// The largest majority for congestion that is remembered.
const MIN_VOTES: i8 = -8;

/// The largest majority for random loss that is remembered.
const MAX_VOTES: i8 = 32;

/// The loss rate is a moving average over about this many packets.
const RATE_PACKETS: u32 = 256;

/// A loss rate of 100 %, in fixed point.
const ALL: u32 = 1 << 20;

/// The highest loss rate that can count as random. BBR's 2 % is raised by twice the standard
/// deviation of the moving average.
const MAX_RATE: u32 = ALL * 3 / 100;

/// This many losses are remembered, so that they can turn out to be false.
const REMEMBERED: usize = 32;

/// What is known about the cause of a loss.
#[derive(Clone, Copy)]
pub(super) enum Evidence {
    /// No queue shows, so the delays around the packet decide its vote.
    Delay { was_in_spike: bool },
    /// A visible queue has overflowed. It ends the fast mode anyway. If such losses voted, each overshoot and
    /// each change of route would leave a majority against random loss. So the loss only cancels one vote for
    /// random loss, which ends that majority on a link that has recovered.
    NewOverflow,
    /// The window has already been reduced for this overflow.
    SameOverflow,
}

/// A packet that was declared lost, and by how much that has changed the votes.
#[derive(Clone, Copy)]
struct Loss {
    serial: u64,
    vote: i8,
}

#[derive(Default)]
pub(super) struct Losses {
    /// The queueing delays of the last two round-trip samples.
    delays: [Duration; 2],
    /// The decaying maximum of the queueing delay.
    peak: Duration,
    /// The serial of the latest lost packet.
    latest: Option<u64>,
    /// The votes for random loss, minus the votes for congestion.
    votes: i8,
    rate: u32,
    recent: VecDeque<Loss>,
}

impl Losses {
    pub(super) fn on_delay(&mut self, delay: Duration) {
        self.delays = [self.delays[1], delay];
        self.peak = delay.max(self.peak - self.peak / PEAK_SAMPLES);
    }

    /// Whether a packet between the last two samples has met a queue at its longest.
    ///
    /// The share of the peak comes from simulations. A lower share mistakes jitter for a queue, and
    /// a higher share misses queues of a few packets.
    pub(super) fn is_in_spike(&self) -> bool {
        self.delays[0].max(self.delays[1]) > QUEUE.min(self.peak * 3 / 4)
    }

    pub(super) fn on_acknowledged(&mut self) {
        self.rate -= self.rate.div_ceil(RATE_PACKETS);
    }

    pub(super) fn on_lost(&mut self, serial: u64, evidence: Evidence) {
        self.rate += (ALL - self.rate) / RATE_PACKETS;
        let before = self.votes;
        match evidence {
            Evidence::Delay { was_in_spike } => self.vote(serial, was_in_spike),
            Evidence::NewOverflow => self.votes -= i8::from(self.votes > 0),
            Evidence::SameOverflow => {}
        }
        if self.recent.len() == REMEMBERED {
            self.recent.pop_front();
        }
        self.recent.push_back(Loss { serial, vote: self.votes - before });
    }

    /// Takes the loss of a packet back, since the packet has arrived. Returns false unless the packet was
    /// recently declared lost.
    pub(super) fn retract(&mut self, serial: u64) -> bool {
        let index = self.recent.iter().position(|it| it.serial == serial);
        let Some(loss) = index.and_then(|it| self.recent.remove(it)) else { return false };
        self.votes = (self.votes - loss.vote).clamp(MIN_VOTES, MAX_VOTES);
        self.rate = self.rate.saturating_sub(ALL / RATE_PACKETS);
        true
    }

    fn vote(&mut self, serial: u64, was_in_spike: bool) {
        let is_in_burst =
            self.latest.replace(serial).is_some_and(|it| it.abs_diff(serial) <= BURST);
        // A spike is weak evidence, since jitter puts up to half of all packets into one.
        let vote = if is_in_burst {
            -2
        } else if was_in_spike {
            -1
        } else {
            2
        };
        self.votes = (self.votes + vote).clamp(MIN_VOTES, MAX_VOTES);
    }

    /// Whether the recent losses are moderate, and mostly unrelated to a queue.
    pub(super) fn are_random(&self) -> bool {
        self.votes > 0 && self.rate <= MAX_RATE
    }
}
