//! Cross-checks a *world* (a model of a cluster) with stateright, an independent model checker.
//! Also serves stateright's web Explorer for the world.
//!
//! Stateright and this crate's checker must count the same states, and agree on every safety
//! verdict.
//!
//! [`second_opinion`] does not check liveness, because stateright's `eventually` misses violations
//! on cycles and merging paths. The built-in suites do cross-check `Surely` properties, which say
//! that every run reaches a goal. The suites first translate each such property into a safety
//! property (module `liveness`).

mod liveness;

use std::borrow::Cow;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rumormill_core::Protocol;
use stateright::{Checker, Expectation, Model, Path};

use crate::ModelPeer;
use crate::explore::{MAX_PROPERTIES, Property, PropertyKind, Verdict};
use crate::progress::ProgressPrinter;
use crate::property::PropertyInfo;
use crate::world::{Application, Kind, Successors, World};

pub use crate::erased::ErasedModel;

// The former names of renamed types, kept for compatibility.
#[doc(hidden)]
pub use self::{CrossCheck as Opinion, ErasedModel as Asked, SharedModel as Judged};

/// Items that only the suites need. They may change in any release.
#[doc(hidden)]
pub mod unstable {
    pub use super::liveness::check_surely;
}

/// A world and its properties, shared for cross-checking.
pub struct SharedModel<X: Protocol<ModelPeer>, A: Application<X>> {
    /// The world.
    pub world: Arc<World<X, A>>,
    /// The properties to check in the world.
    pub properties: Arc<Vec<Property<X, A>>>,
}

impl<X: Protocol<ModelPeer>, A: Application<X>> Clone for SharedModel<X, A> {
    fn clone(&self) -> Self {
        Self { world: self.world.clone(), properties: self.properties.clone() }
    }
}

impl<X: Protocol<ModelPeer>, A: Application<X>> SharedModel<X, A> {
    /// The model that stateright checks.
    #[must_use]
    pub fn asked(&self) -> ErasedModel {
        ErasedModel::shared(&self.world, &self.properties)
    }
}

/// An encoded state of the world. Under symmetry reduction, this is the representative of the
/// state's equivalence class.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Encoded(Arc<[u8]>);

impl fmt::Debug for Encoded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// An action and one of its outcomes, with the state that it leads to.
#[derive(Clone, Debug)]
pub struct Step {
    kind: Kind,
    before: Encoded,
    after: Encoded,
}

impl PartialEq for Step {
    fn eq(&self, other: &Self) -> bool {
        self.kind == other.kind && self.before == other.before && self.after == other.after
    }
}

/// The name of an invariant that always holds, and so makes stateright visit every state. Without
/// it, stateright would stop as soon as all real properties were decided.
const COMPLETE: &str = "every state was visited";

impl Model for ErasedModel {
    type State = Encoded;
    type Action = Step;

    fn init_states(&self) -> Vec<Encoded> {
        let Ok(first) = self.engine().first_states() else { return Vec::new() };
        let states = first.choices().flat_map(|choice| first.outcomes(choice));
        states.filter_map(|(_, state)| self.representative(&Encoded(state.into()))).collect()
    }

    fn actions(&self, state: &Encoded, actions: &mut Vec<Step>) {
        let mut successors = Successors::default();
        if self.engine().expand(&state.0, &mut successors).is_err() {
            return;
        }
        for choice in successors.choices() {
            for (_, after) in successors.outcomes(choice) {
                let (before, after) = (state.clone(), Encoded(after.into()));
                actions.push(Step { kind: choice.action.kind, before, after });
            }
        }
    }

    fn next_state(&self, _: &Encoded, action: Step) -> Option<Encoded> {
        self.representative(&action.after)
    }

    fn properties(&self) -> Vec<stateright::Property<Self>> {
        let complete = stateright::Property::always(COMPLETE, |_: &Self, _: &Encoded| true);
        let safety = self.claims().iter().zip(conditions()).filter_map(|(property, condition)| {
            let expectation = match property.notion {
                PropertyKind::Always => Expectation::Always,
                PropertyKind::Sometimes => Expectation::Sometimes,
                _ => return None,
            };
            Some(stateright::Property { expectation, name: property.name, condition })
        });
        safety.chain([complete]).collect()
    }

    fn format_action(&self, action: &Step) -> String {
        let text = self.space().tell_step(&action.before.0, &action.after.0);
        text.unwrap_or_else(|| format!("{:?}", action.kind))
    }

    fn format_step(&self, _: &Encoded, action: Step) -> Option<String> {
        let state = self.representative(&action.after)?;
        // Stateright does not check liveness properties, so show the values of their predicates.
        let liveness = self.claims().iter().enumerate().filter(|it| !it.1.notion.is_safety());
        let values =
            liveness.map(|(index, it)| format!("{}: {}\n", it.name, self.holds(index, &state)));
        Some(values.chain([self.space().show(&state.0)]).collect())
    }

    fn as_svg(&self, path: Path<Encoded, Step>) -> Option<String> {
        let states = path.into_states();
        let states: Vec<_> = states.iter().map(|state| &state.0[..]).collect();
        self.space().draw(&states)
    }
}

type Condition = fn(&ErasedModel, &Encoded) -> bool;

/// Stateright's conditions are function pointers, so each property index needs its own.
fn conditions() -> Vec<Condition> {
    macro_rules! at {
        ($($index:literal)*) => { vec![$(holds::<$index> as Condition),*] };
    }
    at!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15)
}

/// The maximum number of properties that stateright checks.
pub const MAX_ASKED: usize = 16;
const _: () = assert!(MAX_ASKED <= MAX_PROPERTIES);

fn holds<const INDEX: usize>(model: &ErasedModel, state: &Encoded) -> bool {
    model.holds(INDEX, state)
}

impl ErasedModel {
    /// The representative of this state's class; `None` if a node's behaviour breaks the symmetry.
    fn representative(&self, state: &Encoded) -> Option<Encoded> {
        match self.engine().class_of(&state.0).ok()?.representative {
            Cow::Borrowed(_) => Some(state.clone()),
            Cow::Owned(other) => Some(Encoded(other.into())),
        }
    }

    /// Whether the property with this index holds in the state; false if there is no such property.
    #[must_use]
    pub fn holds(&self, property: usize, state: &Encoded) -> bool {
        self.holds_in(property, &state.0)
    }
}

/// Stateright's search strategy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Search {
    /// Breadth first.
    Breadth,
    /// Depth first.
    Depth,
}

/// The result of a check with stateright.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CrossCheck {
    /// The number of distinct states.
    pub states: usize,
    /// Whether each safety property holds, by its name.
    pub verdicts: Vec<(&'static str, bool)>,
}

impl CrossCheck {
    /// Whether stateright found this number of states and the same safety verdicts. Stateright
    /// checks only the first [`MAX_ASKED`] properties. If a later one is a safety property, this
    /// returns false.
    #[must_use]
    pub fn agrees(&self, states: usize, verdicts: &[Verdict]) -> bool {
        let same = |(name, holds): &(&'static str, bool)| {
            verdicts.iter().any(|verdict| verdict.property == *name && verdict.holds == *holds)
        };
        let safety = |verdict: &&Verdict| verdict.notion.is_safety();
        let all_were_asked = self.verdicts.len() == verdicts.iter().filter(safety).count();
        self.states == states && all_were_asked && self.verdicts.iter().all(same)
    }
}

/// Cross-checks the world with stateright. If standard error is a terminal, progress is printed
/// there.
#[doc(alias = "cross_check")]
pub fn second_opinion<X: Protocol<ModelPeer>, A: Application<X>>(
    model: &SharedModel<X, A>,
    search: Search,
) -> CrossCheck {
    let mut lines = ProgressPrinter::on_terminal();
    model.asked().answered_watched(search, &mut |states| {
        lines.print(&format_args!("stateright found {states} states"));
    })
}

/// Serves stateright's Explorer at the address, for as long as the process runs.
pub fn serve<X: Protocol<ModelPeer>, A: Application<X>>(model: &SharedModel<X, A>, at: SocketAddr) {
    model.asked().served(at);
}

impl ErasedModel {
    /// Checks the world with stateright.
    #[must_use]
    pub fn answered(&self, search: Search) -> CrossCheck {
        self.answered_watched(search, &mut |_| {})
    }

    /// Like [`answered`](Self::answered), calling `watch` periodically with the number of states
    /// found.
    #[must_use]
    pub fn answered_watched(&self, search: Search, watch: &mut dyn FnMut(usize)) -> CrossCheck {
        let checker = self.clone().checker();
        match search {
            Search::Breadth => results(self.claims(), &joined(checker.spawn_bfs(), watch)),
            Search::Depth => results(self.claims(), &joined(checker.spawn_dfs(), watch)),
        }
    }

    /// Serves stateright's Explorer at the address, for as long as the process runs.
    pub fn served(self, at: SocketAddr) {
        self.checker().serve(at);
    }
}

/// Waits until the search has ended, and reports its progress to `watch`. The polling interval
/// grows with the elapsed time, up to 100 ms.
fn joined<M: Model, C: Checker<M>>(mut checker: C, watch: &mut dyn FnMut(usize)) -> C {
    let (start, threads) = (Instant::now(), checker.handles());
    while !threads.iter().all(JoinHandle::is_finished) {
        watch(checker.unique_state_count());
        let pause = start.elapsed() / 16;
        thread::sleep(pause.clamp(Duration::from_micros(100), Duration::from_millis(100)));
    }
    threads.into_iter().for_each(|thread| thread.join().expect("stateright ends its search"));
    checker
}

fn results(properties: &[PropertyInfo], checker: &impl Checker<ErasedModel>) -> CrossCheck {
    let discoveries = checker.discoveries();
    let verdict = |property: &PropertyInfo| {
        let discovered = discoveries.contains_key(property.name);
        match property.notion {
            PropertyKind::Always => Some((property.name, !discovered)),
            PropertyKind::Sometimes => Some((property.name, discovered)),
            _ => None,
        }
    };
    let verdicts = properties.iter().take(MAX_ASKED).filter_map(verdict).collect();
    CrossCheck { states: checker.unique_state_count(), verdicts }
}
