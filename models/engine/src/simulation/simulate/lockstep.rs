//! Runs a simulation in synchronous rounds, called *cycles*. Within a cycle, messages are delivered
//! in *waves*: the replies to one wave form the next.
//!
//! Theoretical models let all nodes act on the state at the start of the round. A real node handles
//! one message at a time, so the simulator must choose an order. It sorts by message and then by
//! sender. A round thus depends only on the nodes' random choices, as in a Markov chain. (The model
//! checker's scheduler [`Rounds`](crate::world::Scheduler::Rounds) tries all orders, and a
//! `ClusterCheck` draws the order.)
//!
//! When periodic gossip spreads one rumor, this matches the theory exactly. Messages that only ask
//! for the rumor sort before messages that carry it. So a node answers all requests before it can
//! learn the rumor from the same wave.
//!
//! With several rumors, the order can matter: it may decide which rumor is dropped from a full
//! buffer, and which rumors fit into an answer.

use std::mem;

use rumormill_contract::{Protocol, Ticks};

use super::driver::Flight;
use super::{Observer, Simulation, Ties};
use crate::durations::{Durations, rounds_of};

/// The longest wait of a timer, in cycles. It is half of the range in which their numbers wrap around.
pub(super) const MAX_WAIT: u32 = u32::MAX / 2;

/// How a simulation treats the durations of timers, and simultaneous events.
#[derive(Debug)]
pub struct Pace<T> {
    /// The length of a cycle.
    pub round: Ticks,
    /// The durations so far, if they are recorded.
    pub durations: Option<Durations<T>>,
    /// How simultaneous events are ordered.
    pub ties: Ties,
    /// Whether the timers of a cycle wait until earlier messages and their replies have arrived.
    pub timers_wait: bool,
}

impl<T: Ord> Pace<T> {
    /// Returns the number of cycles for which a new timer waits.
    pub(super) fn on_set(&mut self, timer: T, duration: Ticks) -> u32 {
        if let Some(durations) = &mut self.durations {
            durations.on_set(timer, duration);
        }
        rounds_of(duration, self.round).min(MAX_WAIT)
    }
}

/// Called for each message that arrives; returns whether it is lost.
pub(crate) type Losses<'a> = &'a mut dyn FnMut() -> bool;

impl<X: Protocol<u32>> Simulation<X> {
    /// Runs one cycle of all nodes. If the application has made requests since the last cycle,
    /// their messages are delivered first.
    pub fn cycle(&mut self, losses: Losses<'_>, observer: &mut dyn Observer<X>) {
        self.cycle_with(|_, _| {}, losses, observer);
    }

    /// Like [`cycle`](Self::cycle), but calls `opening` just before the timers fire, and returns its result. The
    /// effects of the opening are treated like those of a timer.
    #[doc(hidden)]
    pub fn cycle_with<T>(
        &mut self,
        opening: impl FnOnce(&mut Self, &mut dyn Observer<X>) -> T,
        losses: Losses<'_>,
        observer: &mut dyn Observer<X>,
    ) -> T {
        self.handle_until(self.driver.now, observer);
        self.driver.now += self.period;
        self.driver.begin_cycle();
        if self.driver.pace.timers_wait {
            self.all_waves(losses, observer);
        }
        let earlier = mem::take(&mut self.driver.wave);
        let result = opening(self, observer);
        for node in 0..self.group.born() {
            while let Some(timer) = self.due(node) {
                self.has_early_timers |= !earlier.is_empty();
                self.fire(node, timer, observer);
            }
        }
        let fired = mem::replace(&mut self.driver.wave, earlier);
        self.wave(losses, observer);
        // The wave stays in the order of sending, which ordered links need.
        self.driver.wave.splice(..0, fired);
        self.all_waves(losses, observer);
        result
    }

    fn all_waves(&mut self, losses: Losses<'_>, observer: &mut dyn Observer<X>) {
        while !self.is_quiet() {
            self.wave(losses, observer);
        }
    }

    /// Fires the timers of one node, one at a time. After each timer, its messages and all replies
    /// to them are delivered.
    pub(crate) fn turn(&mut self, node: u32, observer: &mut dyn Observer<X>) {
        self.driver.begin_cycle();
        while let Some(timer) = self.due(node) {
            self.fire(node, timer, observer);
            self.finish(observer);
        }
    }

    /// Delivers messages in the order in which they were sent, until none is in flight.
    pub(crate) fn finish(&mut self, observer: &mut dyn Observer<X>) {
        let mut arrived = 0;
        while let Some(&Flight { to, key }) = self.driver.wave.get(arrived) {
            arrived += 1;
            let (message, from) = self.driver.in_flight.arrive(key);
            self.deliver(to, from, message, observer);
        }
        self.driver.wave.clear();
    }

    /// Whether no message is in flight.
    pub(crate) fn is_quiet(&self) -> bool {
        self.driver.wave.is_empty()
    }

    /// Delivers the messages that are currently in flight. Any replies stay in flight, and form the
    /// next wave.
    pub(crate) fn wave(&mut self, losses: Losses<'_>, observer: &mut dyn Observer<X>) {
        for (to, (message, from)) in self.driver.next_wave() {
            if losses() {
                self.driver.tally.lost += 1;
            } else {
                self.deliver(to, from, message, observer);
            }
        }
    }

    /// Whether a timer has fired while messages of an earlier step were still to be delivered.
    pub fn has_early_timers(&self) -> bool {
        self.has_early_timers
    }

    /// The durations of the timers so far, if they are recorded.
    pub fn durations(&self) -> Option<&Durations<X::Timer>> {
        self.driver.pace.durations.as_ref()
    }

    /// Disarms and returns a timer that is due in this cycle.
    fn due(&mut self, node: u32) -> Option<X::Timer> {
        let timer = self.group.member(node)?.timers.take_due(self.driver.cycle)?;
        if let Some(durations) = &mut self.driver.pace.durations {
            durations.on_fired(timer);
        }
        Some(timer)
    }
}
