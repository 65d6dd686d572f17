//! A world with its properties, without the type of its machines: the code that checks it is compiled once.

use std::sync::Arc;

use rumormill_core::Protocol;
use rumormill_core::trace::{ReplayError, Replayed, Title};

use crate::ModelPeer;
use crate::diagram::drawn;
use crate::explore::{Exploration, ExploreError, Limits, Progress, Question, Verdict, search};
use crate::property::{Claimed, Property};
use crate::space::Space;
use crate::world::{
    Application, Engine, Predicate, Setting, Tests, Told, Untold, World, WorldError,
};

/// A world and the properties that are claimed of it.
#[derive(Clone)]
pub struct Posed {
    engine: Arc<Engine>,
    claims: Arc<[Claimed]>,
    /// The predicates of the claims, in their order.
    tests: Tests,
}

impl Posed {
    /// Builds the world and claims the properties of it.
    ///
    /// # Errors
    /// When the setting contradicts itself or exceeds a limit.
    pub fn new<X: Protocol<ModelPeer>, A: Application<X>>(
        setting: Setting<X, A>,
        properties: Vec<Property<X, A>>,
    ) -> Result<Self, WorldError> {
        Ok(Self::of(&World::new(setting)?, properties))
    }

    /// Claims the properties of a world that is built already.
    #[must_use]
    pub fn of<X: Protocol<ModelPeer>, A: Application<X>>(
        world: &World<X, A>,
        properties: Vec<Property<X, A>>,
    ) -> Self {
        let claims = Claimed::by(&properties).into();
        let tests = World::tests(properties.into_iter().map(|property| property.holds));
        Self { engine: world.engine().clone(), claims, tests }
    }

    /// The same for a world and properties that are shared.
    pub(crate) fn shared<X: Protocol<ModelPeer>, A: Application<X>>(
        world: &World<X, A>,
        properties: &Arc<Vec<Property<X, A>>>,
    ) -> Self {
        let holds = |place: usize| -> Predicate<X, A> {
            let properties = properties.clone();
            Box::new(move |at| (properties[place].holds)(at))
        };
        let tests = World::tests((0..properties.len()).map(holds));
        Self { engine: world.engine().clone(), claims: Claimed::by(properties).into(), tests }
    }

    /// The world.
    #[must_use]
    pub fn space(&self) -> &dyn Space {
        &*self.engine
    }

    pub(crate) fn engine(&self) -> &Engine {
        &self.engine
    }

    /// The properties, without their predicates.
    #[must_use]
    pub fn claims(&self) -> &[Claimed] {
        &self.claims
    }

    /// Whether the property at that place in the list holds in the encoded state; false where there is none.
    #[must_use]
    pub fn holds_in(&self, place: usize, state: &[u8]) -> bool {
        self.engine.passes(state, &self.tests, place)
    }

    /// Explores all of the world and judges the properties; `watch` is called with the progress now and then.
    ///
    /// # Errors
    /// As [`explore`](crate::explore::explore).
    pub fn explore(
        &self,
        limits: Limits,
        watch: &mut dyn FnMut(Progress),
    ) -> Result<Exploration, ExploreError> {
        let marks = |state: &[u8]| self.engine.marks(state, &self.tests);
        let (engine, claims) = (&self.engine, &self.claims[..]);
        let question = Question { engine, claims, marks: &marks, may_end_early: false };
        search(&question, limits, watch)
    }

    /// The run that shows a verdict, in words; `None` where no single run can.
    ///
    /// # Errors
    /// When the world is not the one that was explored.
    pub fn story(
        &self,
        exploration: &Exploration,
        verdict: &Verdict,
        title: &Title,
    ) -> Result<Option<Told>, Untold> {
        exploration.told(&self.engine, verdict, title)
    }

    /// The run as a sequence diagram, in SVG.
    #[must_use]
    pub fn diagram(&self, told: &Told) -> String {
        drawn(self.engine.size().into(), told.scenes())
    }

    /// How many states and transitions those of the exploration stand for; see
    /// [`Exploration::stands_for`].
    ///
    /// # Errors
    /// When the world is not the one that was explored.
    pub fn stands_for(&self, exploration: &Exploration) -> Result<(u128, u128), WorldError> {
        exploration.stands_for_in(&self.engine)
    }

    /// Replays the entries of a trace of the world's machines.
    ///
    /// # Errors
    /// As [`replay`](rumormill_core::trace::replay).
    pub fn replay(&self, entries: &[u8]) -> Result<Replayed, ReplayError> {
        self.engine.replay(entries)
    }
}
