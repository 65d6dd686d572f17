//! Evaluates safety properties state by state, for the searches that build no state graph.
//!
//! An invariant must hold in every state. A `sometimes` property must hold in at least one state,
//! and is *unwitnessed* until the search finds such a state.

use std::panic::{AssertUnwindSafe, catch_unwind};

use rumormill_contract::Protocol;

use crate::property::{Property, PropertyKind};
use crate::world::nodes::steps::Steps;
use crate::world::{Application, State, Tests, World};
use crate::{ModelPeer, panic_message};

/// The invariants and `sometimes` properties of a search. Each `u64` is a set of properties, in
/// which bit `i` stands for property `i`.
pub struct SafetyProperties {
    tests: Tests,
    invariants: u64,
    /// The predicates that may be false, and are evaluated only to find their panics.
    watched: u64,
    /// The `sometimes` properties that have not held in any run so far.
    pub unwitnessed: u64,
}

/// An invariant that is false in a state, or a predicate that panics there.
#[derive(PartialEq, Eq)]
pub struct Failure {
    /// The index of the property.
    pub property: usize,
    /// The message of the panic, if the predicate has panicked.
    pub panic: Option<String>,
}

/// A counterexample: a run that ends in a failure.
pub struct Violation {
    /// What fails in the last state.
    pub failure: Failure,
    /// The encoded states, beginning with an initial one.
    pub states: Vec<Vec<u8>>,
}

impl SafetyProperties {
    /// Selects the safety properties from the list. Liveness properties keep their indices, but are
    /// never evaluated.
    pub fn new<X: Protocol<ModelPeer>, A: Application<X>>(properties: Vec<Property<X, A>>) -> Self {
        let mask = |kind| {
            let numbered = properties.iter().enumerate();
            numbered.map(|(index, it)| u64::from(it.notion == kind) << index).sum()
        };
        Self {
            invariants: mask(PropertyKind::Always),
            watched: 0,
            unwitnessed: mask(PropertyKind::Sometimes),
            tests: World::tests(properties.into_iter().map(|it| it.holds)),
        }
    }

    /// Keeps the invariants, looks for no witnesses, and reports panics of the `watched` predicates.
    pub fn watching(self, watched: &[usize]) -> Self {
        Self { watched: watched.iter().map(|it| 1 << it).sum(), unwitnessed: 0, ..self }
    }

    /// The predicates of all properties.
    pub fn tests(&self) -> Tests {
        self.tests.clone()
    }

    /// Checks the invariants in a state. Returns the unwitnessed properties that hold there.
    pub fn check(&self, steps: &Steps, state: &State) -> Result<u64, Failure> {
        let mut witnessed = 0;
        for (property, test) in self.tests.0.iter().enumerate() {
            let bit = 1 << property;
            if (self.invariants | self.watched | self.unwitnessed) & bit == 0 {
                continue;
            }
            match catch_unwind(AssertUnwindSafe(|| test(&steps.machines, state))) {
                Ok(true) => witnessed |= self.unwitnessed & bit,
                Ok(false) if self.invariants & bit == 0 => {}
                Ok(false) => return Err(Failure { property, panic: None }),
                Err(cause) => {
                    let panic = Some(panic_message(&*cause).unwrap_or_default().into());
                    return Err(Failure { property, panic });
                }
            }
        }
        Ok(witnessed)
    }
}

impl Violation {
    /// A violation with these states.
    pub fn new(failure: Failure, run: &[State]) -> Self {
        Self { failure, states: run.iter().map(State::encoded).collect() }
    }
}
