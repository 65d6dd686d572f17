//! A model of TCP CUBIC (RFC 9438) with ideal loss recovery, as a competitor for paths. The testbed
//! includes this file, too.

use alloc::collections::VecDeque;
use core::time::Duration;

const SEGMENT: usize = 1500;
const C: f64 = 0.4;
const BETA: f64 = 0.7;
const ALPHA: f64 = 3.0 * (1.0 - BETA) / (1.0 + BETA);

/// All windows are in segments.
#[derive(Default)]
pub(super) struct Cubic {
    window: f64,
    /// The window before the latest reduction. `None` in slow start.
    plateau: Option<f64>,
    /// The window that Reno would have.
    reno: f64,
    reduced_at: Duration,
    /// When each segment was sent, and what becomes of it.
    flight: VecDeque<(Duration, Fate)>,
}

pub(super) struct Fate {
    /// When the sender learns whether the segment has arrived.
    pub(super) known_at: Duration,
    pub(super) is_lost: bool,
}

impl Cubic {
    pub(super) fn new() -> Self {
        Self { window: 10.0, ..Self::default() }
    }

    fn grow(&mut self, now: Duration, rtt: Duration) {
        let Some(plateau) = self.plateau else {
            self.window += 1.0;
            return;
        };
        let elapsed = (now + rtt - self.reduced_at).as_secs_f64();
        let time = elapsed - libm::cbrt(plateau * (1.0 - BETA) / C);
        let target = (plateau + C * time * time * time).clamp(self.window, 1.5 * self.window);
        self.reno += ALPHA / self.window;
        self.window = self.reno.max(self.window + (target - self.window) / self.window);
    }

    fn reduce(&mut self, now: Duration) {
        self.plateau = Some(self.window);
        self.window = (BETA * self.window).max(2.0);
        self.reno = self.window;
        self.reduced_at = now;
    }

    /// Fills the window through `pass`, which gets the length of a segment. Returns the bytes that have been
    /// acknowledged since the last call.
    pub(super) fn send(
        &mut self,
        now: Duration,
        rtt: Duration,
        mut pass: impl FnMut(usize) -> Fate,
    ) -> usize {
        let mut delivered = 0;
        while let Some((sent_at, fate)) = self.flight.pop_front_if(|it| it.1.known_at <= now) {
            delivered += if fate.is_lost { 0 } else { SEGMENT };
            match fate.is_lost {
                _ if sent_at < self.reduced_at => {}
                true => self.reduce(now),
                false => self.grow(now, rtt),
            }
        }
        while self.flight.len() < self.window as usize {
            self.flight.push_back((now, pass(SEGMENT)));
        }
        delivered
    }
}
