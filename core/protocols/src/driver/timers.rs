//! The deadlines of a state machine. The caller passes the current time, so nothing here reads a clock.
//!
//! A timer that is armed while handling [`Event::Start`](rumormill_contract::Event::Start) fires after a
//! uniformly random fraction of its delay. This desynchronises nodes that start together, whose
//! bursts would otherwise coincide in every period. The driver adds this jitter, because a random
//! delay inside the protocol would multiply the states that the model checker explores.
//!
//! Because it can fire early, a timer armed at the start cannot serve as a reply timeout. A
//! protocol should wait for that timer, then send its first request and arm the timeout.

use alloc::vec::Vec;
use core::time::Duration;

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use rumormill_contract::Ticks;

/// Longer delays are cut to this one, about ten years, which every clock can represent.
const LONGEST_DELAY: Duration = Duration::from_secs(10 * 365 * 24 * 60 * 60);

/// At most one deadline for each timer. A state machine has few timers, so a list is enough.
pub(super) struct Timers<T> {
    tick: Duration,
    phases: Xoshiro256PlusPlus,
    armed: Vec<Fired<T>>,
}

/// A timer and its deadline.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Fired<T> {
    pub(super) timer: T,
    pub(super) deadline: Duration,
}

/// The step of the state machine in which a timer is armed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Step<T> {
    /// At the start of the state machine.
    Start,
    /// The step that handles this timer.
    Timer(Fired<T>),
    /// Any other step.
    Other,
}

impl<T: Copy + PartialEq> Timers<T> {
    /// Creates an empty set of timers. A tick lasts `tick`.
    pub(super) fn new(tick: Duration, seed: u64) -> Self {
        Self { tick, phases: Xoshiro256PlusPlus::seed_from_u64(seed), armed: Vec::new() }
    }

    /// Arms `timer` and returns how many periods were skipped.
    ///
    /// - A timer armed at the start fires after a uniformly random fraction of the delay. Timers
    ///   armed later get no jitter, because they may be reply timeouts.
    /// - A timer that is rearmed by its own handler does not drift: the next deadline is counted
    ///   from the previous deadline, not from the current time. Periods that have already ended are
    ///   skipped.
    pub(super) fn arm(&mut self, timer: T, after: Ticks, now: Duration, step: Step<T>) -> u64 {
        let delay = self.tick.saturating_mul(after.0).min(LONGEST_DELAY);
        let (wait, skipped) = match step {
            Step::Start => (self.phase(delay), 0),
            Step::Timer(fired) if fired.timer == timer => {
                rest_of_period(now.saturating_sub(fired.deadline), delay)
            }
            Step::Timer(_) | Step::Other => (delay, 0),
        };
        self.disarm(timer);
        self.armed.push(Fired { timer, deadline: now.saturating_add(wait) });
        skipped
    }

    pub(super) fn disarm(&mut self, timer: T) {
        self.armed.retain(|armed| armed.timer != timer);
    }

    /// The earliest deadline.
    pub(super) fn next_deadline(&self) -> Option<Duration> {
        self.armed.iter().map(|armed| armed.deadline).min()
    }

    /// Removes the timer with the earliest deadline that has passed, and returns it.
    pub(super) fn fire(&mut self, now: Duration) -> Option<Fired<T>> {
        let due = self.armed.iter().enumerate().filter(|(_, armed)| armed.deadline <= now);
        let (index, _) = due.min_by_key(|(_, armed)| armed.deadline)?;
        Some(self.armed.remove(index))
    }

    /// A uniformly random fraction of the delay, never zero.
    fn phase(&mut self, delay: Duration) -> Duration {
        let most = delay.as_nanos() as u64;
        if most == 0 { delay } else { Duration::from_nanos(self.phases.random_range(1..=most)) }
    }
}

/// For a periodic timer that is overdue by `late`, returns the time until its next deadline and the
/// number of skipped periods. For example, a 10 s timer that is 25 s late gives `(5 s, 2)`.
fn rest_of_period(late: Duration, period: Duration) -> (Duration, u64) {
    let late = late.as_nanos();
    let period = period.as_nanos();
    if period == 0 {
        return (Duration::ZERO, 0);
    }
    // The period is at most `LONGEST_DELAY`, so its nanoseconds fit into a `u64`.
    (Duration::from_nanos((period - late % period) as u64), (late / period) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn fire_all(timers: &mut Timers<u8>, now: Duration) -> Vec<u8> {
        core::iter::from_fn(|| timers.fire(now)).map(|fired| fired.timer).collect()
    }

    #[test]
    fn a_timer_has_one_deadline_and_is_removed_when_it_fires() {
        let (mut timers, now) = (Timers::new(SECOND, 0), SECOND);
        timers.arm(1, Ticks(5), now, Step::Other);
        timers.arm(2, Ticks(3), now, Step::Other);
        timers.arm(1, Ticks(2), now, Step::Other);
        timers.arm(3, Ticks(1), now, Step::Other);
        timers.disarm(3);
        assert_eq!(timers.next_deadline(), Some(now + 2 * SECOND));
        assert_eq!(fire_all(&mut timers, now + SECOND), []);
        assert_eq!(fire_all(&mut timers, now + 9 * SECOND), [1, 2]);
        assert_eq!(timers.next_deadline(), None);
    }

    #[test]
    fn a_timer_armed_at_the_start_fires_within_its_delay_at_a_time_that_depends_on_the_seed() {
        let now = SECOND;
        let phase = |seed| {
            let mut timers = Timers::new(SECOND, seed);
            timers.arm((), Ticks(10), now, Step::Start);
            timers.next_deadline().map(|deadline| deadline - now)
        };
        let phases: Vec<_> = (0..1000).filter_map(phase).collect();
        assert!(phases.iter().all(|&phase| Duration::ZERO < phase && phase <= 10 * SECOND));
        let early = phases.iter().filter(|&&phase| phase <= SECOND).count();
        // `early` follows Binomial(1000, 1/10). The range allows five standard deviations around
        // the mean of 100.
        assert!((53..=147).contains(&early), "{early} of 1000 in the first tenth");
    }

    #[test]
    fn a_period_does_not_drift_however_late_its_step_is() {
        let (mut timers, start) = (Timers::new(SECOND, 0), SECOND);
        timers.arm(1, Ticks(10), start, Step::Other);
        for period in 1..100 {
            let due = start + 10 * period * SECOND;
            let late = due + SECOND.mul_f64(0.09 * f64::from(period));
            let fired = timers.fire(late).expect("it is due");
            assert_eq!(fired, Fired { timer: 1, deadline: due });
            assert_eq!(timers.arm(1, Ticks(10), late, Step::Timer(fired)), 0);
        }
    }

    #[test]
    fn periods_that_have_ended_are_skipped_and_counted() {
        let (mut timers, start) = (Timers::new(SECOND, 0), SECOND);
        timers.arm(1, Ticks(10), start, Step::Other);
        let late = start + 35 * SECOND;
        let fired = timers.fire(late).expect("it is due");
        assert_eq!(timers.arm(1, Ticks(10), late, Step::Timer(fired)), 2);
        assert_eq!(timers.next_deadline(), Some(start + 40 * SECOND));
    }

    #[test]
    fn another_timer_that_is_armed_when_one_fires_has_its_whole_delay() {
        let (mut timers, start) = (Timers::new(SECOND, 0), SECOND);
        timers.arm(1, Ticks(1), start, Step::Other);
        let late = start + 3 * SECOND;
        let fired = timers.fire(late).expect("it is due");
        timers.arm(2, Ticks(1), late, Step::Timer(fired));
        assert_eq!(timers.next_deadline(), Some(late + SECOND));
    }

    #[test]
    fn the_shortest_and_the_longest_delay_can_be_armed() {
        let (mut timers, now) = (Timers::new(Duration::MAX, 0), SECOND);
        timers.arm(1, Ticks(u32::MAX), now, Step::Start);
        timers.arm(2, Ticks(0), now, Step::Start);
        let fired = timers.fire(now).expect("its delay is zero");
        assert_eq!(fired.timer, 2);
        timers.arm(2, Ticks(0), now + SECOND, Step::Timer(fired));
        assert_eq!(timers.next_deadline(), Some(now + SECOND));
    }
}
