//! Lists the messages, timers and requests that are pending in a state, even if they cannot be
//! handled right now. The liveness check of a [fair](crate::world::WorldBuilder::fair) world uses these
//! lists to rule out starvation.
//!
//! A *fairness constraint* is an event that the scheduler must not postpone for ever. A *hosted*
//! world also models the failure detector, which gives each node its *view* of the running peers.

use super::expand::distinct;
use crate::world::{Engine, FairnessConstraint, MessageHandle, Scheduler};

impl Engine {
    /// Whether the world is [fair](crate::world::WorldBuilder::fair).
    pub(crate) fn is_fair(&self) -> bool {
        self.rules.is_fair
    }

    /// If the network is over its capacity, returns a fairness constraint for each message at risk
    /// of being dropped. Otherwise the list is empty.
    pub(crate) fn crowded(&self, state: &[u8]) -> Vec<FairnessConstraint> {
        let state = self.decoded(state);
        // In a hosted world, a message may be addressed to an incarnation that never starts.
        // Fairness cannot demand its delivery.
        let can_arrive = |to| {
            let steps = self.steps();
            state.locals.iter().map(|&it| steps.summary(it)).any(|it| it.alive && it.me == to)
        };
        let flights = distinct(&state.flights).filter(|_| self.rules.is_overfull(&state));
        let flights = flights.filter(|flight| !self.is_hosted() || can_arrive(flight.to));
        flights.map(MessageHandle).map(FairnessConstraint::Message).collect()
    }

    /// The fairness constraint that each armed timer waits for: a tick in a timed world, and
    /// otherwise the timer's expiry.
    pub(crate) fn awaited(&self, state: &[u8]) -> Vec<FairnessConstraint> {
        let (steps, mut awaited) = (self.steps(), Vec::new());
        for (node, local) in (0..).zip(self.decoded(state).locals) {
            awaited.extend(steps.summary(local).timers.iter().map(
                |armed| match self.scheduler() {
                    Scheduler::Timed { .. } => FairnessConstraint::Tick,
                    _ => FairnessConstraint::Timer { node, timer: armed.timer },
                },
            ));
        }
        awaited
    }

    /// Whether a fair run must eventually leave this state. That is the case while a request to a
    /// running node has yet to be made.
    ///
    /// In a hosted world, it is also the case while a node has never started, or a view is wrong.
    /// A hosted run that `stop` has cut short is not over either.
    pub(crate) fn is_unsettled(&self, state: &[u8]) -> bool {
        let (state, steps) = (self.decoded(state), self.steps());
        if let Some(hosting) = &self.rules.hosting {
            let is_cut_short = self.stop.as_ref().is_some_and(|it| it(&steps.machines, &state));
            return is_cut_short || !hosting.is_settled(&self.rules, &steps, &state);
        }
        self.rules.requests.iter().enumerate().any(|(index, node)| {
            state.issued >> index & 1 == 0 && steps.summary(state.locals[node.index()]).alive
        })
    }

    /// For each action of a state of a hosted world, the timers that the action *postpones*: it
    /// sets them anew or cancels them, before they have fired.
    pub(crate) fn postponed(&self, state: &[u8]) -> Vec<Vec<FairnessConstraint>> {
        let Some(hosting) = &self.rules.hosting else { return Vec::new() };
        let postponed = hosting.postponed(&self.rules, &mut self.steps(), &self.decoded(state));
        postponed.expect("the state was expanded before, so its steps are cached")
    }

    /// For each action of a state of a hosted world, a state that the action reaches by sending a chosen
    /// message. `is_chosen` has an entry for each interned message.
    pub fn sending(&self, state: &[u8], is_chosen: &[bool]) -> Vec<Option<Vec<u8>>> {
        let Some(hosting) = &self.rules.hosting else { return Vec::new() };
        let sending =
            hosting.sending(&self.rules, &mut self.steps(), &self.decoded(state), is_chosen);
        sending.expect("the state was expanded before, so its steps are cached")
    }

    /// The interned keys of the timers that any step so far has postponed.
    pub fn ever_postponed(&self) -> Vec<u32> {
        self.steps().ever_postponed.iter().copied().collect()
    }

    /// An interned timer key, as `Debug` prints it.
    pub fn show_timer(&self, timer: u32) -> String {
        self.steps().machines.show_timer(timer)
    }

    /// Whether a transition spends from a budget of faults.
    pub(crate) fn spends_fault(&self, before: &[u8], after: &[u8]) -> bool {
        self.decoded(before).left != self.decoded(after).left
    }
}
