//! A model of TCP CUBIC (RFC 9438) with ideal loss recovery, as a competitor for paths.

use alloc::collections::VecDeque;
use core::time::Duration;

use super::bottleneck::{Bottleneck, Flow};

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
    flight: VecDeque<Segment>,
}

struct Segment {
    sent_at: Duration,
    /// When the sender learns the segment's fate.
    known_at: Duration,
    is_lost: bool,
}

impl Cubic {
    pub(super) fn new() -> Self {
        Self { window: 10.0, ..Self::default() }
    }

    fn grow(&mut self, link: &Bottleneck) {
        let Some(plateau) = self.plateau else {
            self.window += 1.0;
            return;
        };
        let elapsed = (link.now + link.rtt - self.reduced_at).as_secs_f64();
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
}

impl Flow for Cubic {
    fn step(&mut self, link: &mut Bottleneck) -> usize {
        let mut delivered = 0;
        while let Some(segment) = self.flight.pop_front_if(|it| it.known_at <= link.now) {
            delivered += if segment.is_lost { 0 } else { SEGMENT };
            match segment.is_lost {
                _ if segment.sent_at < self.reduced_at => {}
                true => self.reduce(link.now),
                false => self.grow(link),
            }
        }
        while self.flight.len() < self.window as usize {
            let arrival = link.pass(SEGMENT);
            let known_at = arrival.map_or(link.idle_at + link.rtt, |at| at + link.rtt / 2);
            self.flight.push_back(Segment {
                sent_at: link.now,
                known_at,
                is_lost: arrival.is_none(),
            });
        }
        delivered
    }
}
