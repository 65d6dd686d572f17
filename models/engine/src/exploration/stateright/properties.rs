//! Hands the properties of a *world* (a model of a cluster) to stateright, and names those that it
//! does not decide.

use stateright::{Expectation, Model, Property};

use crate::explore::{MAX_PROPERTIES, PropertyKind};
use crate::property::PropertyInfo;

/// The name of the invariant that only an error of the world violates. It also makes stateright
/// visit every state. Without it, stateright would stop as soon as all real properties were decided.
pub(super) const COMPLETE: &str = "every state was visited";

/// The name of the invariant that every state violates if the model would silently leave a property out.
const DECIDED: &str = "stateright can decide every property; see `undecided` and `skip_undecided`";

/// A stateright model that decides some of a world's properties.
pub(super) trait Decides: Model {
    /// All properties of the world.
    fn claims(&self) -> &[PropertyInfo];

    /// Whether the model decides properties of this kind.
    fn decides(kind: PropertyKind) -> bool;

    /// Whether the state is a counterexample to the property with this index, or a witness if that
    /// is a `Sometimes` property.
    fn discovers(&self, property: usize, state: &Self::State) -> bool;

    /// Whether the caller accepts that some properties are not decided.
    fn skips_undecided(&self) -> bool;

    fn is_error(state: &Self::State) -> bool;
}

/// The properties for stateright, followed by [`DECIDED`] if that is violated.
pub(super) fn asked<M: Decides>(model: &M) -> Vec<Property<M>> {
    let mut properties = decidable(model);
    if !model.skips_undecided() && !undecided(model).is_empty() {
        properties.push(Property::always(DECIDED, |_, _| false));
    }
    properties
}

/// The properties of the kinds that the model decides, followed by [`COMPLETE`].
fn decidable<M: Decides>(model: &M) -> Vec<Property<M>> {
    let claims = model.claims().iter().zip(conditions());
    let asked = claims.filter(|(claim, _)| M::decides(claim.notion)).map(|(claim, condition)| {
        let expectation = match claim.notion {
            PropertyKind::Sometimes => Expectation::Sometimes,
            _ => Expectation::Always,
        };
        Property { expectation, name: claim.name, condition }
    });
    let complete = Property::always(COMPLETE, |_, state| !M::is_error(state));
    asked.chain([complete]).collect()
}

/// The properties that stateright is not asked, or cannot tell apart because they share a name.
pub(super) fn undecided<M: Decides>(model: &M) -> Vec<PropertyInfo> {
    let asked = decidable(model);
    let is_decided = |index: usize, claim: &PropertyInfo| {
        let is_unique = asked.iter().filter(|it| it.name == claim.name).count() == 1;
        index < MAX_PROPERTIES && M::decides(claim.notion) && is_unique
    };
    let claims = model.claims().iter().enumerate();
    claims.filter(|(index, claim)| !is_decided(*index, claim)).map(|(_, claim)| *claim).collect()
}

type Condition<M> = fn(&M, &<M as Model>::State) -> bool;

/// Stateright's conditions are function pointers, so each property index needs its own.
fn conditions<M: Decides>() -> [Condition<M>; MAX_PROPERTIES] {
    macro_rules! at {
        ($($index:literal)*) => { [$(|model, state| holds(model, $index, state)),*] };
    }
    at!(
         0  1  2  3  4  5  6  7  8  9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31
        32 33 34 35 36 37 38 39 40 41 42 43 44 45 46 47 48 49 50 51 52 53 54 55 56 57 58 59 60 61 62 63
    )
}

#[inline(never)]
fn holds<M: Decides>(model: &M, property: usize, state: &M::State) -> bool {
    let is_discovery = model.discovers(property, state);
    match model.claims()[property].notion {
        PropertyKind::Sometimes => is_discovery,
        _ => !is_discovery,
    }
}
