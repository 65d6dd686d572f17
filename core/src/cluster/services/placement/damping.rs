//! Keeps shards away from a node that fails and returns repeatedly, like route flap damping in BGP
//! (RFC 2439). A *damped* node announces the weight 0, as a draining node does.
//!
//! The member list does not tell a node reliably that it has been declared failed, because a
//! refutation can overtake that news. The node therefore counts a failure when another member
//! offers it a shard that it already holds. Such a second holder shows only that one of the two was
//! declared failed. So the node blames itself only if it has just had an outage of its own.

use core::mem;
use core::time::Duration;

// All times are in probe intervals, and are guesses.

/// How long after an outage a second holder counts as the result of that outage.
const BLAME: u32 = 30;
/// Second holders within this time stem from one failure. No member is declared failed faster.
const SPACING: u32 = 5;
/// How long a node must run without an outage after its second failure. Each further failure
/// doubles that time.
const HOLD: u32 = 60;
const MAX_DOUBLINGS: u32 = 4;
/// A node forgets its failures once it has run undamped and without an outage for this long.
const MEMORY: u32 = 600;

pub(super) struct Damping {
    /// The probe interval.
    interval: Duration,
    failures: u32,
    failed_at: Duration,
    is_in_outage: bool,
    /// When the latest outage ended, or was last seen to go on.
    outage_at: Duration,
    /// Whether no failure has been counted since the latest outage began.
    is_outage_uncounted: bool,
    /// The time without an outage that ends the damping. `None` if the node is not damped.
    hold: Option<Duration>,
    /// Whether too few other members have taken shards, at any time since the latest outage or
    /// failure. If this ended when enough of them do again, damped members would all serve and all
    /// withdraw in turn.
    is_needed: bool,
}

impl Damping {
    pub(super) fn new(interval: Duration) -> Self {
        Self {
            interval,
            failures: 0,
            failed_at: Duration::ZERO,
            is_in_outage: false,
            outage_at: Duration::ZERO,
            is_outage_uncounted: false,
            hold: None,
            is_needed: false,
        }
    }

    /// The time without an outage that ends the damping, if the node should announce the weight 0.
    pub(super) fn hold(&self) -> Option<Duration> {
        self.hold.filter(|_| !self.is_needed)
    }

    /// Records whether the node is in an outage, and lets the damping expire.
    pub(super) fn observe(&mut self, now: Duration, is_in_outage: bool) {
        let was_in_outage = mem::replace(&mut self.is_in_outage, is_in_outage);
        match (was_in_outage, is_in_outage) {
            (false, false) => return self.expire(now),
            (false, true) => self.is_outage_uncounted = true,
            (true, false) => self.is_needed = false,
            (true, true) => {}
        }
        self.outage_at = now;
    }

    fn expire(&mut self, now: Duration) {
        let calm = now - self.outage_at;
        self.hold.take_if(|hold| calm >= *hold);
        if calm >= self.earned_hold() + self.interval * MEMORY {
            self.failures = 0;
        }
    }

    /// Records that another member has offered a shard that this node holds. Returns whether that
    /// counts as a failure of this node.
    pub(super) fn on_second_holder(&mut self, now: Duration) -> bool {
        let is_to_blame = self.is_outage_uncounted && now < self.outage_at + self.interval * BLAME;
        if !is_to_blame || now < self.failed_at + self.interval * SPACING {
            return false;
        }
        self.is_outage_uncounted = false;
        self.failures = self.failures.saturating_add(1);
        self.failed_at = now;
        self.hold = (self.failures > 1).then(|| self.earned_hold());
        self.is_needed = false;
        true
    }

    /// Records how many other participants announce a weight above 0, and how many are damped.
    pub(super) fn on_others(&mut self, takers: usize, damped: usize) {
        self.is_needed |= takers <= damped;
    }

    fn earned_hold(&self) -> Duration {
        let doublings = self.failures.saturating_sub(2).min(MAX_DOUBLINGS);
        self.interval * (HOLD << doublings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn secs(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    fn undamped() -> Damping {
        Damping::new(secs(1))
    }

    fn pause(damping: &mut Damping, at: u64) {
        damping.observe(secs(at), true);
        damping.observe(secs(at), false);
    }

    fn fail(damping: &mut Damping, at: u64) -> Option<u64> {
        pause(damping, at);
        damping.on_second_holder(secs(at));
        hold_at(damping, at)
    }

    fn hold_at(damping: &mut Damping, at: u64) -> Option<u64> {
        damping.observe(secs(at), false);
        damping.hold().map(|it| it.as_secs())
    }

    #[test]
    fn the_hold_doubles_from_the_second_failure_on_until_the_failures_are_forgotten() {
        let mut damping = undamped();
        let holds = [10, 20, 30, 40, 50, 60, 70].map(|at| fail(&mut damping, at).unwrap_or(0));
        assert_eq!(holds, [0, 60, 120, 240, 480, 960, 960]);
        assert_eq!(hold_at(&mut damping, 70 + 960 + 600), None);
        assert_eq!(fail(&mut damping, 2000), None);
    }

    #[test]
    fn an_outage_begins_the_hold_anew() {
        let mut damping = undamped();
        fail(&mut damping, 10);
        fail(&mut damping, 20);
        pause(&mut damping, 70);
        assert_eq!([129, 130].map(|at| hold_at(&mut damping, at)), [Some(60), None]);
    }

    #[test]
    fn a_second_holder_counts_only_once_and_only_after_an_outage() {
        let mut damping = undamped();
        damping.on_second_holder(secs(10));
        fail(&mut damping, 20);
        damping.on_second_holder(secs(30));
        pause(&mut damping, 40);
        damping.on_second_holder(secs(70));
        assert_eq!(damping.failures, 1);
    }

    #[test]
    fn a_node_that_was_needed_serves_until_its_next_outage_has_ended() {
        let mut damping = undamped();
        fail(&mut damping, 10);
        fail(&mut damping, 20);
        damping.on_others(2, 1);
        assert_eq!(hold_at(&mut damping, 21), Some(60));
        damping.on_others(1, 1);
        damping.on_others(3, 0);
        assert_eq!(hold_at(&mut damping, 22), None);
        pause(&mut damping, 23);
        assert_eq!(hold_at(&mut damping, 23), Some(60));
    }
}
