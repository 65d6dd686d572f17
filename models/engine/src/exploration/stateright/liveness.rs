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

use std::fmt;

use stateright::{Checker, HasDiscoveries, Model, Path, Property};

use super::properties::{self, Decides};
use super::{CrossCheck, Encoded, ErasedModel, Step, joined};
use crate::explore::{MAX_PROPERTIES, PropertyKind};
use crate::property::PropertyInfo;

/// A stateright `Model` that decides the [`Surely`](PropertyKind::Surely) properties of a world,
/// besides its `Always` and `Sometimes` properties.
///
/// Stateright's own `eventually` misses violations on cycles. Here each `Surely` property becomes an
/// invariant of the same name: no run ends, or returns to an earlier state, before the predicate has
/// held. No fairness is assumed, so a timer that fires for ever can starve a message.
///
/// Stateright searches the world once for the safety properties, and once for each `Surely` property.
/// The latter searches pair states, so in the worst case they square their number.
#[derive(Clone)]
pub struct SurelyModel {
    world: ErasedModel,
    /// The indices of the properties whose predicates every run must reach.
    goals: Vec<usize>,
    checks_safety: bool,
}

impl SurelyModel {
    /// Reduces the model's `Surely` properties to invariants.
    #[must_use]
    pub fn new(model: ErasedModel) -> Self {
        let kinds = model.claims().iter().map(|it| it.notion).take(MAX_PROPERTIES);
        let goals = kinds.enumerate().filter(|(_, kind)| *kind == PropertyKind::Surely);
        let goals = goals.map(|(index, _)| index).collect();
        Self { world: model, goals, checks_safety: true }
    }

    /// Like [`ErasedModel::undecided`], but `Surely` properties count as safety properties.
    #[must_use]
    pub fn undecided(&self) -> Vec<PropertyInfo> {
        properties::undecided(self)
    }

    fn steps(&self, state: &Encoded) -> Vec<Step> {
        let mut steps = Vec::new();
        self.world.actions(state, &mut steps);
        steps
    }

    /// Adds the steps of a run that has not reached its goal, except those that reach it.
    fn avoid(
        &self,
        goal: usize,
        current: &Encoded,
        saved: Option<&Encoded>,
        actions: &mut Vec<SurelyStep>,
    ) {
        let steps = self.steps(current);
        if steps.is_empty() && !current.is_error() {
            actions.push(SurelyStep { label: Label::End, after: Run::Failed { goal } });
        }
        let start = saved.unwrap_or(current);
        for step in steps.into_iter().filter(|step| !self.world.holds(goal, &step.next)) {
            let next = step.next.clone();
            if saved.is_none() {
                let after = Run::Pending { goal, current: next.clone(), saved: None };
                actions.push(SurelyStep { label: Label::Step(step.clone()), after });
            }
            if next == *start {
                actions.push(SurelyStep { label: Label::Cycle(step), after: Run::Failed { goal } });
            } else if next.bytes() < start.bytes() {
                let after = Run::Pending { goal, current: next, saved: Some(start.clone()) };
                actions.push(SurelyStep { label: Label::Cycle(step), after });
            }
        }
    }
}

impl Model for SurelyModel {
    type State = SurelyState;
    type Action = SurelyStep;

    fn init_states(&self) -> Vec<SurelyState> {
        let mut runs = Vec::new();
        for first in self.world.init_states() {
            for &goal in self.goals.iter().filter(|goal| !self.world.holds(**goal, &first)) {
                runs.push(Run::Pending { goal, current: first.clone(), saved: None });
            }
            if self.checks_safety {
                runs.push(Run::Safety(first));
            }
        }
        runs.into_iter().map(SurelyState).collect()
    }

    fn actions(&self, SurelyState(run): &SurelyState, actions: &mut Vec<SurelyStep>) {
        match run {
            Run::Safety(current) => {
                for step in self.steps(current) {
                    let after = Run::Safety(step.next.clone());
                    actions.push(SurelyStep { label: Label::Step(step), after });
                }
            }
            Run::Pending { goal, current, saved } => {
                self.avoid(*goal, current, saved.as_ref(), actions);
            }
            Run::Failed { .. } => {}
        }
    }

    fn next_state(&self, _: &SurelyState, action: SurelyStep) -> Option<SurelyState> {
        Some(SurelyState(action.after))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        properties::asked(self)
    }

    fn as_svg(&self, path: Path<SurelyState, SurelyStep>) -> Option<String> {
        let states = path.into_states();
        let classes = states.iter().filter_map(|it| it.current()?.bytes());
        self.world.space().draw(&Vec::from_iter(classes))
    }
}

impl Decides for SurelyModel {
    fn claims(&self) -> &[PropertyInfo] {
        self.world.claims()
    }

    fn decides(kind: PropertyKind) -> bool {
        kind.is_safety() || kind == PropertyKind::Surely
    }

    fn discovers(&self, property: usize, SurelyState(run): &SurelyState) -> bool {
        match run {
            Run::Safety(current) => self.world.discovers(property, current),
            Run::Pending { .. } => false,
            Run::Failed { goal } => *goal == property,
        }
    }

    fn skips_undecided(&self) -> bool {
        self.world.skips_undecided
    }

    fn is_error(state: &SurelyState) -> bool {
        state.current().is_some_and(Encoded::is_error)
    }
}

/// A state of a [`SurelyModel`].
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct SurelyState(Run);

#[derive(Clone, PartialEq, Eq, Hash)]
enum Run {
    /// A run in which the safety properties are checked.
    Safety(Encoded),
    /// The run has not reached the goal so far. `saved` is the guessed start of a cycle.
    Pending { goal: usize, current: Encoded, saved: Option<Encoded> },
    /// The run has ended or closed a cycle, so it never reaches the goal.
    Failed { goal: usize },
}

impl SurelyState {
    /// The state of the world, unless the run has failed.
    fn current(&self) -> Option<&Encoded> {
        match &self.0 {
            Run::Safety(current) | Run::Pending { current, .. } => Some(current),
            Run::Failed { .. } => None,
        }
    }
}

impl fmt::Debug for SurelyState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.current() {
            Some(current) => current.fmt(f),
            None => f.write_str("the run never reaches its goal"),
        }
    }
}

/// An action of a [`SurelyModel`]. The steps that a counterexample repeats for ever are marked.
#[derive(Clone, PartialEq)]
pub struct SurelyStep {
    label: Label,
    after: Run,
}

#[derive(Clone, PartialEq)]
enum Label {
    Step(Step),
    /// A step of the guessed cycle.
    Cycle(Step),
    /// The world has no further step.
    End,
}

impl fmt::Debug for SurelyStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.label {
            Label::Step(step) => step.fmt(f),
            Label::Cycle(step) => write!(f, "in a cycle: {step:?}"),
            Label::End => f.write_str("nothing more happens"),
        }
    }
}

/// Uses stateright to decide whether every run eventually satisfies the predicate of the `Surely`
/// property number `goal`. The state count in the result is that of this module's model, not that of
/// the world.
///
/// # Panics
/// If there is no such property.
#[must_use]
pub fn check_surely(world: &ErasedModel, goal: usize) -> CrossCheck {
    let PropertyInfo { name, notion } = world.claims()[goal];
    assert_eq!(notion, PropertyKind::Surely, "the kind of `{name}`");
    let model = SurelyModel {
        world: world.clone().skip_undecided(),
        goals: vec![goal],
        checks_safety: false,
    };
    let builder = model.checker().finish_when(HasDiscoveries::AnyFailures);
    let checker = joined(builder.spawn_bfs(), &mut |_| {});
    let verdicts = vec![(name, checker.discoveries().is_empty())];
    CrossCheck { states: checker.unique_state_count(), verdicts }
}
