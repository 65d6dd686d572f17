//! Lets stateright decide that every run reaches a goal, by reducing liveness to safety (Biere, Artho
//! and Schuppan, "Liveness checking as safety checking", 2002).
//!
//! In a finite state space, a run can avoid the goal in two ways. It can terminate before the goal,
//! or loop for ever through states outside the goal.
//!
//! The model here follows a run only until it reaches the goal. At any state, the model may guess
//! that a cycle begins, and save that state. The run *fails* if it terminates, or if it returns to
//! the saved state. Stateright checks the invariant that no run fails. This check is independent of
//! this crate's own graph algorithms.
//!
//! Pairing each state with a saved one can square the number of states. To limit this, states are
//! ordered by their bytes, and a run that has saved a state may not visit a greater state. Every
//! cycle is still found, by saving its greatest state.

use stateright::{Checker, Model, Property};

use super::{CrossCheck, Encoded, ErasedModel, joined};

/// Uses stateright to decide whether every run eventually satisfies the predicate of property
/// number `goal`. The state count in the result is that of this module's model, not that of the
/// world.
///
/// # Panics
/// If there is no such property.
#[must_use]
pub fn check_surely(world: &ErasedModel, goal: usize) -> CrossCheck {
    let name = world.claims()[goal].name;
    let model = Avoidance { world: world.clone(), goal };
    let checker = joined(model.checker().spawn_bfs(), &mut |_| {});
    let verdicts = vec![(name, checker.discoveries().is_empty())];
    CrossCheck { states: checker.unique_state_count(), verdicts }
}

/// A model of the world's runs, each cut off just before it reaches the goal.
struct Avoidance {
    world: ErasedModel,
    goal: usize,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Run {
    /// The run has not reached the goal so far. `saved` is the guessed start of a cycle.
    Pending { current: Encoded, saved: Option<Encoded> },
    /// The run has ended or closed a cycle, so it never reaches the goal.
    Failed,
}

impl Model for Avoidance {
    type State = Run;
    /// An action is represented by the state that it leads to.
    type Action = Run;

    fn init_states(&self) -> Vec<Run> {
        let pending =
            self.world.init_states().into_iter().filter(|it| !self.world.holds(self.goal, it));
        pending.map(|current| Run::Pending { current, saved: None }).collect()
    }

    fn actions(&self, run: &Run, actions: &mut Vec<Run>) {
        let Run::Pending { current, saved } = run else { return };
        let successors = self.world.next_states(current);
        if successors.is_empty() {
            actions.push(Run::Failed);
        }
        let start = saved.as_ref().unwrap_or(current);
        for next in successors.into_iter().filter(|it| !self.world.holds(self.goal, it)) {
            if saved.is_none() {
                actions.push(Run::Pending { current: next.clone(), saved: None });
            }
            if next == *start {
                actions.push(Run::Failed);
            } else if next.0 < start.0 {
                actions.push(Run::Pending { current: next, saved: Some(start.clone()) });
            }
        }
    }

    fn next_state(&self, _: &Run, action: Run) -> Option<Run> {
        Some(action)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always("no run avoids the goal", |_, run| *run != Run::Failed)]
    }
}
