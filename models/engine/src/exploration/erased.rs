//! Type-erased models, so that the code that checks them is compiled once for all protocols.
//!
//! A model consists of a *world* (the nodes, their network and the possible faults) and the
//! properties to check in it.

use std::sync::Arc;

use rumormill_contract::Protocol;
use rumormill_contract::trace::{ReplayError, Replayed, Title};

use crate::ModelPeer;
use crate::diagram::draw_svg;
use crate::explore::{Exploration, ExploreError, Limits, Progress, Query, Verdict, search};
use crate::property::{Property, PropertyInfo};
use crate::space::Space;
use crate::stateright::Errors;
use crate::world::{
    Application, Engine, ExecutionError, Predicate, RenderedExecution, Setting, Tests, World,
    WorldError,
};

/// A world and its properties, with the protocol type erased.
#[derive(Clone)]
pub struct ErasedModel {
    engine: Arc<Engine>,
    properties: Arc<[PropertyInfo]>,
    /// The predicates of the properties, in the same order.
    tests: Tests,
    /// The errors that stateright has met.
    errors: Errors,
    /// Whether stateright may leave out the properties that it cannot decide.
    pub(crate) skips_undecided: bool,
    /// The settings of a check that this model ignores.
    pub ignored_settings: Vec<&'static str>,
}

impl ErasedModel {
    /// Builds the world and pairs it with the properties.
    ///
    /// # Errors
    /// When the setting is inconsistent or exceeds a limit.
    pub fn new<X: Protocol<ModelPeer>, A: Application<X>>(
        setting: Setting<X, A>,
        properties: Vec<Property<X, A>>,
    ) -> Result<Self, WorldError> {
        Ok(Self::of(&World::new(setting)?, properties))
    }

    /// Pairs an existing world with the properties.
    #[must_use]
    pub fn of<X: Protocol<ModelPeer>, A: Application<X>>(
        world: &World<X, A>,
        properties: Vec<Property<X, A>>,
    ) -> Self {
        let infos = PropertyInfo::by(&properties).into();
        let tests = World::tests(properties.into_iter().map(|property| property.holds));
        Self {
            engine: world.engine().clone(),
            properties: infos,
            tests,
            errors: Errors::default(),
            skips_undecided: false,
            ignored_settings: Vec::new(),
        }
    }

    /// Like [`of`](Self::of), for shared properties.
    pub(crate) fn shared<X: Protocol<ModelPeer>, A: Application<X>>(
        world: &World<X, A>,
        properties: &Arc<Vec<Property<X, A>>>,
    ) -> Self {
        let holds = |index: usize| -> Predicate<X, A> {
            let properties = properties.clone();
            Box::new(move |at| (properties[index].holds)(at))
        };
        let tests = World::tests((0..properties.len()).map(holds));
        Self {
            engine: world.engine().clone(),
            properties: PropertyInfo::by(properties).into(),
            tests,
            errors: Errors::default(),
            skips_undecided: false,
            ignored_settings: Vec::new(),
        }
    }

    /// The settings of the `ClusterCheck` that have no effect on this model of it.
    #[must_use]
    pub fn ignored_settings(&self) -> &[&'static str] {
        &self.ignored_settings
    }

    /// The world.
    #[must_use]
    pub fn space(&self) -> &dyn Space {
        &*self.engine
    }

    pub(crate) fn engine(&self) -> &Arc<Engine> {
        &self.engine
    }

    pub(crate) fn errors(&self) -> &Errors {
        &self.errors
    }

    /// The properties, without their predicates.
    #[must_use]
    pub fn claims(&self) -> &[PropertyInfo] {
        &self.properties
    }

    /// Whether the property with this index holds in the encoded state; false if there is no such
    /// property.
    #[must_use]
    pub fn holds_in(&self, index: usize, state: &[u8]) -> bool {
        self.engine.passes(state, &self.tests, index)
    }

    /// Explores the world and checks the properties, calling `watch` periodically with the
    /// progress.
    ///
    /// # Errors
    /// As [`explore`](crate::explore::explore).
    pub fn explore(
        &self,
        limits: Limits,
        watch: &mut dyn FnMut(Progress),
    ) -> Result<Exploration, ExploreError> {
        let marks = |state: &[u8]| self.engine.marks(state, &self.tests);
        let (engine, properties) = (&self.engine, &self.properties[..]);
        let query = Query { engine, properties, marks: &marks, starts: None, may_end_early: false };
        search(&query, limits, watch)
    }

    /// Renders the run that shows a verdict, which is a counterexample or a witness. Returns `None`
    /// if the verdict has no such run.
    ///
    /// # Errors
    /// When the world is not the one that was explored.
    pub fn story(
        &self,
        exploration: &Exploration,
        verdict: &Verdict,
        title: &Title,
    ) -> Result<Option<RenderedExecution>, ExecutionError> {
        exploration.render(&self.engine, verdict, title)
    }

    /// The execution as a sequence diagram, in SVG.
    #[must_use]
    pub fn diagram(&self, execution: &RenderedExecution) -> String {
        draw_svg(self.engine.size().into(), execution.steps(), execution.highlight())
    }

    /// The numbers of states and transitions that the graph would have without symmetry reduction;
    /// see [`Exploration::stands_for`].
    ///
    /// # Errors
    /// When the world is not the one that was explored.
    pub fn stands_for(&self, exploration: &Exploration) -> Result<(u128, u128), WorldError> {
        exploration.stands_for_in(&self.engine)
    }

    /// Replays the entries of a trace of the world's nodes.
    ///
    /// # Errors
    /// As [`replay`](rumormill_contract::trace::replay).
    pub fn replay(&self, entries: &[u8]) -> Result<Replayed, ReplayError> {
        self.engine.replay(entries)
    }
}

/// The replayable trace of a run. `classes` has the representative of each state of the run.
///
/// # Errors
/// When no run visits these classes in this order.
pub fn trace_through(
    model: &ErasedModel,
    classes: &[&[u8]],
    title: &Title,
) -> Result<Vec<u8>, ExecutionError> {
    Ok(model.engine.render(classes, None, title)?.trace)
}
