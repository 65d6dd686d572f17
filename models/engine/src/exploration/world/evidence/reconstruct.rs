//! Reconstructs the steps of a run, such as a counterexample, from its states. The model checker's
//! search records only the states.
//!
//! Under symmetry reduction, the search records only *classes* of equivalent states, each given by
//! one *representative*. The representatives may not form a run. So this module first picks one
//! state from each class, such that each picked state is a successor of the previous one.

use rumormill_contract::trace::Title;

use super::explain::InternedStep;
use super::render::{RenderedStep, lines};
use crate::diagram::Highlight;
use crate::world::engine::Engine;
use crate::world::{State, Successors, WorldError};

/// Why an execution cannot be reconstructed from a list of states.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ExecutionError {
    /// The world is invalid.
    #[error(transparent)]
    World(#[from] WorldError),
    /// No transition leads from the state with this index to the next.
    #[error(
        "no transition leads from state {0} of the run to the next; use the world that was explored"
    )]
    NoStep(usize),
    /// The list of states is empty.
    #[error("the run is empty; it needs at least an initial state")]
    Empty,
}

/// An execution that refers to node states and messages by their interned numbers.
pub struct InternedExecution {
    /// For each incarnation, its local state before its start and after its last step. The original
    /// nodes are listed before the restarted ones.
    pub(crate) lives: Vec<(u32, u32)>,
    pub(crate) happened: Vec<InternedStep>,
    /// If the run ends in a cycle (a *lasso*), the index of the step at which the cycle begins.
    pub(crate) back_to: Option<usize>,
    /// The index of the first step of the last transition. `None` for a random walk.
    pub(crate) last_transition: Option<usize>,
    /// The state in which the run ends.
    pub(crate) end: State,
}

/// Which timers to show for a self-loop, if several timers can fire without changing the state.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum IdleTimers {
    /// Shows only the first action that explains the self-loop.
    First,
    /// Shows all such timers in turn, so that none seems to be starved.
    All,
}

/// A counterexample or witness as text, with its trace.
pub struct RenderedExecution {
    steps: Vec<RenderedStep>,
    back_to: Option<usize>,
    last_transition: Option<usize>,
    violates_invariant: bool,
    /// The replayable trace.
    pub trace: Vec<u8>,
}

impl RenderedExecution {
    /// A numbered line for each step.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        lines(&self.steps, self.back_to)
    }

    /// The steps, in their order.
    pub fn steps(&self) -> &[RenderedStep] {
        &self.steps
    }

    /// Declares that the last transition violates an invariant.
    pub fn violating_invariant(self) -> Self {
        Self { violates_invariant: true, ..self }
    }

    /// The steps that a diagram singles out.
    pub fn highlight(&self) -> Option<Highlight> {
        if self.violates_invariant {
            self.last_transition.map(Highlight::Violation)
        } else {
            self.back_to.map(Highlight::Cycle)
        }
    }
}

impl Engine {
    /// Renders a run through these classes, each given by its representative.
    pub fn render(
        &self,
        classes: &[&[u8]],
        back_to: Option<usize>,
        title: &Title,
    ) -> Result<RenderedExecution, ExecutionError> {
        let execution = &self.execution_through(classes, back_to, IdleTimers::First)?;
        let (steps, trace) =
            (self.render_steps(&execution.happened)?, self.trace(execution, title)?);
        let InternedExecution { back_to, last_transition, .. } = *execution;
        Ok(RenderedExecution { steps, back_to, last_transition, violates_invariant: false, trace })
    }

    /// The rendered steps of a run through these classes.
    pub(crate) fn steps_through(
        &self,
        classes: &[&[u8]],
    ) -> Result<Vec<RenderedStep>, ExecutionError> {
        Ok(self.render_steps(&self.execution_through(classes, None, IdleTimers::First)?.happened)?)
    }

    /// Describes the transition between two states in one line.
    pub(crate) fn tell_step(&self, before: &[u8], after: &[u8]) -> Option<String> {
        let steps =
            self.render_steps(&self.explain(before, after, IdleTimers::First).ok()??).ok()?;
        Some(steps.iter().map(RenderedStep::describe).collect::<Vec<_>>().join("; "))
    }

    /// Reconstructs an execution through these equivalence classes.
    pub(crate) fn execution_through(
        &self,
        classes: &[&[u8]],
        back_to: Option<usize>,
        idle: IdleTimers,
    ) -> Result<InternedExecution, ExecutionError> {
        let (states, back_to) = self.follow(classes, back_to)?;
        let states: Vec<_> = states.iter().map(|state| &state[..]).collect();
        self.execution(&states, back_to, idle)
    }

    /// Reconstructs the execution through these states. The first must be an initial state. If
    /// `back_to` is given, a final transition leads from the last state back to `states[back_to]`.
    pub(crate) fn execution(
        &self,
        states: &[&[u8]],
        back_to: Option<usize>,
        idle: IdleTimers,
    ) -> Result<InternedExecution, ExecutionError> {
        let returns_to = back_to.and_then(|index| states.get(index));
        let states = [states, returns_to.map_or(&[], std::slice::from_ref)].concat();
        let first = states.first().ok_or(ExecutionError::Empty)?;
        let mut happened = self.explain_first(first)?.ok_or(ExecutionError::NoStep(0))?;
        let mut goes_on_at = (back_to == Some(0)).then_some(happened.len());
        let mut last_transition = Some(0);
        for (index, pair) in states.windows(2).enumerate() {
            let steps = self.explain(pair[0], pair[1], idle)?;
            last_transition = Some(happened.len());
            happened.extend(steps.ok_or(ExecutionError::NoStep(index))?);
            if back_to == Some(index + 1) {
                goes_on_at = Some(happened.len());
            }
        }
        let end = self.decoded(states[states.len() - 1]);
        let lives = self.lives(&happened);
        Ok(InternedExecution { lives, happened, back_to: goes_on_at, last_transition, end })
    }

    /// The state of each node in these steps, before its start and after its last complete step.
    pub(crate) fn lives(&self, happened: &[InternedStep]) -> Vec<(u32, u32)> {
        let steps = &mut *self.steps();
        let group = (0..self.rules.group.len()).map(|life| steps.machines.unstarted(life));
        let mut lives: Vec<_> = group.map(|born| (born, born)).collect();
        for happened in happened {
            let InternedStep::Acted(acted) = happened else { continue };
            let last = if acted.torn { acted.local } else { acted.outcome.local };
            match lives.iter_mut().find(|(born, _)| steps.summary(*born).me == acted.node) {
                Some(life) => life.1 = last,
                None => lives.push((acted.local, last)),
            }
        }
        lives
    }

    /// Finds concrete states for a run through these equivalence classes. Returns the states and,
    /// for a lasso, the index to which the run loops back.
    ///
    /// One pass through a cycle of classes may end in a different state of the first class, with
    /// nodes renamed or sets reordered. So the cycle is unrolled until a state repeats. That must
    /// happen, since a class is finite.
    fn follow(
        &self,
        classes: &[&[u8]],
        back_to: Option<usize>,
    ) -> Result<(Vec<Vec<u8>>, Option<usize>), ExecutionError> {
        if !self.has_classes() {
            return Ok((classes.iter().map(|state| state.to_vec()).collect(), back_to));
        }
        let (mut states, mut came_back): (Vec<Vec<u8>>, Vec<usize>) = (Vec::new(), Vec::new());
        let mut successors = self.first_states()?;
        let mut next = Some(0);
        while let Some(index) = next {
            let members =
                self.members(&successors, classes.get(index).ok_or(ExecutionError::Empty)?)?;
            if back_to == Some(index) {
                let known = |&&before: &&usize| members.contains(&&states[before][..]);
                if let Some(&before) = came_back.iter().find(known) {
                    return Ok((states, Some(before)));
                }
                came_back.push(states.len());
            }
            let no_step = ExecutionError::NoStep(states.len().saturating_sub(1));
            let state = members.first().ok_or(no_step)?.to_vec();
            next = if index + 1 < classes.len() { Some(index + 1) } else { back_to };
            // Do not expand the last state. If the search stopped there at a violation, the state
            // was never expanded, and expanding it may fail.
            if next.is_some() {
                self.expand(&state, &mut successors)?;
            }
            states.push(state);
        }
        Ok((states, None))
    }

    /// The successor states that belong to the class with this representative.
    fn members<'a>(
        &self,
        successors: &'a Successors,
        class: &[u8],
    ) -> Result<Vec<&'a [u8]>, WorldError> {
        let mut members = Vec::new();
        for (_, state) in successors.choices().flat_map(|choice| successors.outcomes(choice)) {
            if *self.class_of(state)?.representative == *class {
                members.push(state);
            }
        }
        Ok(members)
    }
}
