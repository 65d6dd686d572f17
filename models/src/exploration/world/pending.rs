//! What is pending in a state, whether or not it is enabled. A [fair](super::WorldBuilder::fair)
//! world starves none of it.

use super::expand::distinct;
use super::{Engine, FairnessConstraint, MessageHandle, Scheduler};

impl Engine {
    /// Whether the world is [fair](super::WorldBuilder::fair).
    pub(crate) fn is_fair(&self) -> bool {
        self.rules.is_fair
    }

    /// The deliveries of which the full network is about to drop one.
    pub(crate) fn crowded(&self, state: &[u8]) -> Vec<FairnessConstraint> {
        let state = self.decoded(state);
        let flights = distinct(&state.flights).filter(|_| self.rules.is_overfull(&state));
        flights.map(MessageHandle).map(FairnessConstraint::Message).collect()
    }

    /// What the armed timers wait for: their expiry or, if they have deadlines, a tick.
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

    /// Whether a request to a running node is still to be made.
    pub(crate) fn has_open_request(&self, state: &[u8]) -> bool {
        let (state, steps) = (self.decoded(state), self.steps());
        self.rules.requests.iter().enumerate().any(|(place, node)| {
            state.issued >> place & 1 == 0 && steps.summary(state.locals[node.index()]).alive
        })
    }

    /// Whether a transition spends from a budget of faults.
    pub(crate) fn spends_fault(&self, before: &[u8], after: &[u8]) -> bool {
        self.decoded(before).left != self.decoded(after).left
    }
}
