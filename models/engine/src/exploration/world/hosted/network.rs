//! Bounds the messages in flight of a *hosted world*, the model of a cluster that runs a user's
//! protocol.
//!
//! A bounded engine is a fork of the unbounded one, and encodes states in the same way. So a run can
//! begin in one engine, and continue in the other.

use std::sync::Arc;

use super::Hosting;
use super::detector::Membership;
use crate::world::transitions::state::Flight;
use crate::world::{Engine, Scheduler, State};

impl Engine {
    /// The largest number of messages that one step has sent so far.
    pub fn largest_burst(&self) -> usize {
        self.steps().largest_burst
    }

    /// A fork whose network drops arbitrary messages while it holds more than `in_flight`.
    pub fn dropping_above(&self, in_flight: usize) -> Self {
        let mut fork = self.fork();
        fork.rules.scheduler = Scheduler::Asynchronous { in_flight };
        fork.rules.hosting = Some(Hosting { in_flight: Some(in_flight), ..*self.hosting() });
        fork
    }

    /// A fork that abandons a run as soon as more than `in_flight` messages are in flight. The fork
    /// misses runs, but each of its counterexamples is also a counterexample without a bound.
    pub fn stopping_above(&self, in_flight: usize) -> Self {
        let mut fork = self.fork();
        let stop = self.stop.clone();
        fork.stop = Some(Arc::new(move |machines, state| {
            state.flights.len() > in_flight || stop.as_ref().is_some_and(|it| it(machines, state))
        }));
        fork
    }

    /// Whether the full network can drop a chosen message in this encoded state. `is_chosen` has an entry for
    /// each interned message.
    pub fn can_drop(&self, state: &[u8], is_chosen: &[bool]) -> bool {
        let state = self.decoded(state);
        let has_chosen = state.flights.iter().any(|flight| is_chosen[flight.message as usize]);
        has_chosen && self.rules.is_overfull(&state)
    }

    /// Turns a finite run of this bounded engine into a run without a bound. Each message that the
    /// full network has dropped stays in flight instead, which only a model without assumptions always allows.
    pub fn without_drops(&self, run: &[&[u8]]) -> Vec<Vec<u8>> {
        let mut delayed = Vec::new();
        let mut states = vec![run[0].to_vec()];
        for pair in run.windows(2) {
            let mut before = self.decoded(pair[0]);
            let mut after = self.decoded(pair[1]);
            if self.rules.is_overfull(&before) {
                after.flights.iter().for_each(|it| before.remove(*it));
                delayed.extend(before.flights);
                continue;
            }
            let membership = Membership::of(&self.steps(), &after);
            delayed.retain(|it: &Flight| membership.current.contains(&it.to));
            delayed.iter().for_each(|it| after.send(*it));
            states.push(after.encoded());
        }
        states
    }
}

/// Extends a run by the loss of each message that is in flight at its end.
pub(super) fn lose_all(run: &mut Vec<State>) {
    let Some(mut state) = run.last().cloned() else { return };
    while state.flights.pop().is_some() {
        run.push(state.clone());
    }
}
