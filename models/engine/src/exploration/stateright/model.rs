//! Makes a *world* (a model of a cluster) and its properties a stateright `Model`.

use std::borrow::Cow;
use std::sync::Arc;

use stateright::{Model, Path, Property};

use super::properties::{self, Decides};
use super::{Encoded, ErasedModel, Step};
use crate::explore::PropertyKind;
use crate::property::PropertyInfo;
use crate::world::WorldError::{NamesMatter, OrderMatters};
use crate::world::{Successors, WorldError};

/// Stateright decides the `Always` and `Sometimes` properties. The [others](ErasedModel::undecided) fail
/// the check, unless they are [skipped](ErasedModel::skip_undecided). A
/// [`WorldError`] violates the added invariant "every state was visited".
impl Model for ErasedModel {
    type State = Encoded;
    type Action = Step;

    fn init_states(&self) -> Vec<Encoded> {
        let first = self.errors().remembering(None, || {
            // If this model has met the error itself, stateright must be able to take the steps to it again.
            if self.errors().is_empty() {
                self.engine().check_reduction().map_err(message)?;
            }
            let first = self.engine().first_states().map_err(message)?;
            first.states().map(|state| self.representative(self.encoded(state))).collect()
        });
        first.unwrap_or_else(|why| vec![Encoded::of_error(self.engine(), why)])
    }

    fn actions(&self, state: &Encoded, actions: &mut Vec<Step>) {
        let Some(bytes) = state.bytes() else { return };
        match self.errors().remembering(Some(bytes), || self.steps(state, bytes)) {
            Ok(steps) => actions.extend(steps),
            Err(why) => {
                let error = Encoded::of_error(self.engine(), why);
                let before = state.clone();
                actions.push(Step { kind: None, before, after: error.clone(), next: error });
            }
        }
    }

    fn next_state(&self, _: &Encoded, action: Step) -> Option<Encoded> {
        Some(action.next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        properties::asked(self)
    }

    fn format_step(&self, _: &Encoded, action: Step) -> Option<String> {
        let state = action.next;
        // Stateright does not check liveness properties, so show the values of their predicates.
        let liveness = self.claims().iter().enumerate().filter(|it| !it.1.notion.is_safety());
        let values =
            liveness.map(|(index, it)| format!("{}: {}\n", it.name, self.holds(index, &state)));
        Some(values.chain([format!("{state:?}\n")]).collect())
    }

    fn as_svg(&self, path: Path<Encoded, Step>) -> Option<String> {
        let states = path.into_states();
        self.space().draw(&Vec::from_iter(states.iter().filter_map(Encoded::bytes)))
    }
}

impl Decides for ErasedModel {
    fn claims(&self) -> &[PropertyInfo] {
        self.claims()
    }

    fn decides(kind: PropertyKind) -> bool {
        kind.is_safety()
    }

    fn discovers(&self, property: usize, state: &Encoded) -> bool {
        match self.claims()[property].notion {
            PropertyKind::Always => !state.is_error() && !self.holds(property, state),
            PropertyKind::Sometimes => self.holds(property, state),
            _ => false,
        }
    }

    fn skips_undecided(&self) -> bool {
        self.skips_undecided
    }

    fn is_error(state: &Encoded) -> bool {
        state.is_error()
    }
}

impl ErasedModel {
    /// The properties that stateright's `checker()` does not decide for this model:
    ///
    /// - Liveness properties. A [`SurelyModel`](super::SurelyModel) decides those of the kind `Surely`.
    /// - Safety properties that share a name, since stateright identifies properties by name.
    /// - All properties after the first [`MAX_PROPERTIES`](crate::explore::MAX_PROPERTIES).
    #[must_use]
    pub fn undecided(&self) -> Vec<PropertyInfo> {
        properties::undecided(self)
    }

    /// Lets stateright's check pass without the [undecided](Self::undecided) properties. By default, they
    /// violate an added invariant. This also holds for a [`SurelyModel`](super::SurelyModel) of this model.
    #[must_use]
    pub fn skip_undecided(mut self) -> Self {
        self.skips_undecided = true;
        self
    }

    /// Whether the property with this index holds in the state; false if there is no such property.
    #[must_use]
    pub fn holds(&self, property: usize, state: &Encoded) -> bool {
        state.bytes().is_some_and(|bytes| self.holds_in(property, bytes))
    }

    fn encoded(&self, state: &[u8]) -> Encoded {
        Encoded::new(self.engine(), state)
    }

    /// The steps from the state `before`, which is encoded as `bytes`.
    fn steps(&self, before: &Encoded, bytes: &[u8]) -> Result<Vec<Step>, Arc<str>> {
        let mut successors = Successors::default();
        self.engine().expand(bytes, &mut successors).map_err(message)?;
        let mut steps = Vec::new();
        for choice in successors.choices() {
            for (_, after) in successors.outcomes(choice) {
                let after = self.encoded(after);
                let next = self.representative(after.clone())?;
                steps.push(Step {
                    kind: Some(choice.action.kind),
                    before: before.clone(),
                    after,
                    next,
                });
            }
        }
        Ok(steps)
    }

    /// The representative of this state's class.
    fn representative(&self, state: Encoded) -> Result<Encoded, Arc<str>> {
        let Some(bytes) = state.bytes() else { return Ok(state) };
        let class = || self.engine().class_of(bytes).map(|class| class.representative);
        match class().map_err(message) {
            Ok(Cow::Borrowed(_)) => Ok(state),
            Ok(Cow::Owned(other)) => Ok(self.encoded(&other)),
            Err(why) => {
                // Each call reports one step that breaks the symmetry. Any that are left would
                // interrupt stateright when it takes the steps of the counterexample again.
                while matches!(class(), Err(NamesMatter { .. } | OrderMatters { .. })) {}
                Err(why)
            }
        }
    }
}

fn message(error: WorldError) -> Arc<str> {
    error.to_string().into()
}
