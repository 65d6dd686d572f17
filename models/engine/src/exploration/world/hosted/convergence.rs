//! Applies the [unbounded search](super::unbounded) to the liveness properties of a hosted world
//! that can lose messages.
//!
//! Such a world can lose all messages in flight at any time. So each reachable combination of node
//! states is also reachable with an empty network. These states are the *starts*. They serve three
//! purposes:
//!
//! - A start at which the nodes are [stuck] refutes each liveness property that is false there.
//! - A search with a small network can begin at the starts, and so finds cycles that only a large
//!   network leads to.
//! - The starts decide convergence under [random] scheduling.
//!
//! The list of starts may include unreachable states, which is harmless for a property that holds.
//! A counterexample counts only if a run to its start replays.

mod random;
mod stuck;

use std::sync::Arc;

use super::network::lose_all;
use super::safety::{SafetyProperties, Violation};
use super::unbounded::{Query, Reachability, Undecided};
use crate::explore::Limits;
use crate::world::nodes::steps::Steps;
use crate::world::{Engine, State};

/// The starts of a world, and the means to find a run to each of them.
pub struct Convergence {
    engine: Arc<Engine>,
    properties: SafetyProperties,
    limits: Limits,
    starts: Vec<State>,
}

/// A counterexample to a liveness property.
pub struct Divergence {
    /// The index of the property.
    pub property: usize,
    /// The encoded states, beginning with an initial one.
    pub states: Vec<Vec<u8>>,
    /// How the run goes on after its last state.
    pub ending: Ending,
}

/// How a [`Divergence`] goes on after its last state.
pub enum Ending {
    /// Nothing more has to happen.
    Rest,
    /// The run returns to the state with this index, and repeats from there.
    Cycle(usize),
    /// No continuation converges. The encoded starts have all combinations of node states that can follow.
    Trap(Vec<Vec<u8>>),
}

/// A counterexample that turns up while the starts are collected.
pub enum Refutation {
    /// An invariant fails.
    Safety(Violation),
    /// A liveness property fails.
    Liveness(Divergence),
}

impl Convergence {
    /// Collects the starts, and stops early if the nodes get stuck. `liveness` has the indices of
    /// the liveness properties.
    pub fn survey(
        engine: &Arc<Engine>,
        properties: SafetyProperties,
        liveness: &[usize],
        limits: Limits,
    ) -> Result<Result<Self, Refutation>, Undecided> {
        let mut properties = properties.watching(liveness);
        let tests = properties.tests();
        let failing = |steps: &Steps, state: &State| {
            liveness.iter().copied().find(|it| !tests.0[*it](&steps.machines, state))
        };
        let refutes = |steps: &mut Steps, state: &State| {
            Ok(failing(steps, state).is_some() && stuck::is_stuck(engine, steps, state)?)
        };
        Ok(match engine.reach(Query::new(&refutes), &mut properties, limits)? {
            Err(violation) => Err(Refutation::Safety(violation)),
            Ok(Reachability::Unreachable(starts)) => {
                Ok(Self { engine: engine.clone(), properties, limits, starts })
            }
            Ok(Reachability::Reached(mut run)) => {
                let steps = &mut *engine.steps();
                let property = failing(steps, &run[run.len() - 1]).ok_or(Undecided::Impure)?;
                lose_all(&mut run);
                let ending = stuck::append_fair_cycle(engine, steps, &mut run)?;
                Err(Refutation::Liveness(Divergence::new(property, &run, ending)))
            }
        })
    }

    /// The encoded starts.
    pub fn starts(&self) -> impl Iterator<Item = Vec<u8>> {
        self.starts.iter().map(State::encoded)
    }

    /// Completes a counterexample that begins at a start, by a run from an initial state to that
    /// start. `back_to` is the index in `suffix` at which its cycle begins.
    ///
    /// Returns `None` if no such run exists. The starts are then narrowed, so that they no longer
    /// admit this counterexample.
    pub fn complete(
        &mut self,
        property: usize,
        suffix: &[&[u8]],
        back_to: Option<usize>,
    ) -> Result<Option<Divergence>, Undecided> {
        let suffix = Vec::from_iter(suffix.iter().map(|it| self.engine.decoded(it)));
        let start = &suffix[0];
        let spent = |state: &State| start.left.duplications - state.left.duplications;
        let is_start = |_: &mut Steps, state: &State| Ok(nodes_of(state) == nodes_of(start));
        let spare_duplicates = spent(&suffix[suffix.len() - 1]);
        let mut run = match self.reach(Query { spare_duplicates, ..Query::new(&is_start) })? {
            Reachability::Reached(run) => run,
            Reachability::Unreachable(starts) => {
                self.starts = starts;
                return Ok(None);
            }
        };
        lose_all(&mut run);
        let joint = run.len() - 1;
        for mut state in suffix[1..].iter().cloned() {
            state.left.duplications = run[joint].left.duplications - spent(&state);
            run.push(state);
        }
        let ending = back_to.map_or(Ending::Rest, |it| Ending::Cycle(joint + it));
        Ok(Some(Divergence::new(property, &run, ending)))
    }

    fn reach(&mut self, query: Query<'_>) -> Result<Reachability, Undecided> {
        // The survey has checked the invariants in every state that a query can reach.
        self.engine.reach(query, &mut self.properties, self.limits)?.or(Err(Undecided::Impure))
    }
}

impl Divergence {
    fn new(property: usize, run: &[State], ending: Ending) -> Self {
        Self { property, states: run.iter().map(State::encoded).collect(), ending }
    }
}

/// The part of a state that predicates see: the nodes, and the requests that were made.
fn nodes_of(state: &State) -> (Vec<u32>, u32) {
    (state.locals.clone(), state.issued)
}
