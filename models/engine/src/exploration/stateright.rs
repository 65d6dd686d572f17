//! Checks protocols with stateright, an independent model checker. The guide is
//! `docs/check/stateright.md`.
//!
//! | to check | use |
//! |---|---|
//! | a protocol in stateright's `ActorModel`, with its networks and your own actors | [`NodeActor`] |
//! | the safety properties of a *world* (our model of a cluster) | [`ErasedModel`], which is a stateright `Model` |
//! | also that every run of a world reaches a goal | [`SurelyModel`] |
//! | the safety properties of a `ClusterCheck` | `ClusterCheck::stateright_model` |
//! | that our checker counts the same states as stateright, with the same safety verdicts | [`second_opinion`] |
//!
//! Stateright decides no property that needs fairness or probabilities.
//! Such a property fails the check, unless you call [`ErasedModel::skip_undecided`].

mod actor;
mod errors;
mod liveness;
mod model;
mod properties;
mod state;

use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use properties::COMPLETE;
use rumormill_contract::Protocol;
use stateright::{Checker, Model};

use crate::ModelPeer;
use crate::explore::{MAX_PROPERTIES, Property, PropertyKind, Verdict};
use crate::progress::ProgressPrinter;
use crate::property::PropertyInfo;
use crate::world::{Application, World};

pub use crate::erased::ErasedModel;
/// The version of stateright whose traits this module implements.
pub use ::stateright;
pub use actor::{ActorState, ActorStorage, ActorTimer, NodeActor};
pub(crate) use errors::Errors;
pub use liveness::{SurelyModel, SurelyState, SurelyStep};
pub use state::{Encoded, Step};

pub use liveness::check_surely;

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
    /// Whether stateright found this number of states and the same safety verdicts.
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
    ///
    /// A [`WorldError`](crate::world::WorldError) fails the check. No invariant holds then, and the
    /// verdicts end with the violated invariant "every state was visited". The counterexample
    /// that `checker()` finds for that invariant has the error's message.
    #[must_use]
    pub fn answered(&self, search: Search) -> CrossCheck {
        self.answered_watched(search, &mut |_| {})
    }

    /// Like [`answered`](Self::answered), calling `watch` periodically with the number of states
    /// found.
    #[must_use]
    pub fn answered_watched(&self, search: Search, watch: &mut dyn FnMut(usize)) -> CrossCheck {
        let checker = self.clone().skip_undecided().checker();
        match search {
            Search::Breadth => results(self.claims(), &joined(checker.spawn_bfs(), watch)),
            Search::Depth => results(self.claims(), &joined(checker.spawn_dfs(), watch)),
        }
    }

    /// Serves stateright's Explorer at the address, for as long as the process runs.
    pub fn served(self, at: SocketAddr) {
        self.skip_undecided().checker().serve(at);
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
    let is_complete = !discoveries.contains_key(COMPLETE);
    let verdict = |property: &PropertyInfo| {
        let discovered = discoveries.contains_key(property.name);
        match property.notion {
            PropertyKind::Always => Some((property.name, is_complete && !discovered)),
            PropertyKind::Sometimes => Some((property.name, discovered)),
            _ => None,
        }
    };
    let mut verdicts = Vec::from_iter(properties.iter().take(MAX_PROPERTIES).filter_map(verdict));
    if !is_complete {
        verdicts.push((COMPLETE, false));
    }
    CrossCheck { states: checker.unique_state_count(), verdicts }
}
