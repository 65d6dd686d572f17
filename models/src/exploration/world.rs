//! A group of machines, the network between them, the faults and the application.
//!
//! One step of the world is one event of one machine (in lockstep: one round of all of them). The
//! messages in flight are a multiset, so they overtake each other freely. A choice of the scheduler or
//! of an adversary is an [`Action`]. The results of draws and of random faults are its outcomes, with
//! exact probabilities.
//!
//! An adversary knows all draws that were made. So the messages that a full network drops, and those
//! that still leave a machine that crashed within its step, are chosen after the draws of the step, one
//! by one, in states of their own. (If the choice came first, probabilities would be those of a weaker
//! adversary; if messages to the first destinations had precedence, machines with low numbers would be
//! preferred.) That a machine crashes within a step is chosen before the draws.
//!
//! The rules of a world work on numbers that stand for machines, messages and timers (`machines`), so
//! they are compiled once and not once for each protocol. Only `cast` knows the values: it runs the
//! handlers, and shows states and runs.

mod actions;
mod application;
mod builder;
mod cast;
mod course;
mod difference;
mod engine;
mod error;
mod expand;
mod explain;
mod local;
mod lockstep;
mod machines;
mod partition;
mod plain;
mod play;
mod price;
mod rules;
mod run;
mod scene;
mod setting;
mod state;
mod steps;
mod story;
mod successors;
mod symmetry;
mod views;
mod walk;

use std::any::{Any, TypeId};
use std::marker::PhantomData;
use std::sync::Arc;

use rumormill_core::{Node, Protocol, Randomness};

pub use actions::{Action, Claim, Kind, Parcel};
pub use application::{Application, Seen, Witness};
pub use builder::WorldBuilder;
pub use course::{Told, Untold};
pub use engine::Engine;
pub(crate) use engine::Tests;
pub use error::WorldError;
pub use local::Local;
pub(crate) use partition::Partition;
pub(crate) use plain::{Acted, Cause, Deed, Plain};
pub use play::Paid;
pub use price::Price;
pub use run::Handled;
pub use scene::{Letter, Scene};
pub use setting::{
    Fault, Faults, MAX_FORGERIES, MAX_MACHINES, Predicate, Scheduler, Setting, group, later_life,
};
pub use state::MAX_BUDGET;
pub use steps::Tally;
pub use story::{Story, tell};
pub use successors::{Choice, Successors};
pub use symmetry::{Class, MAX_SYMMETRIC};
pub(crate) use walk::{Source, Walk};

use cast::Cast;
use engine::Test;
use explain::Happened;
use machines::Machines;
use rules::Rules;
use state::State;
use steps::Stimulus;

use crate::ModelPeer;
use crate::property::{Notion, Property};

/// A group of machines and all that can happen to it.
pub struct World<X: Protocol<ModelPeer>, A: Application<X>> {
    engine: Arc<Engine>,
    /// The machines before their start: those of the group, then their later lives.
    lives: Arc<[Node<ModelPeer, X>]>,
    application: PhantomData<fn() -> A>,
}

impl<X: Protocol<ModelPeer>, A: Application<X>> World<X, A> {
    /// Builds a world.
    ///
    /// # Errors
    /// When the setting contradicts itself or exceeds a limit.
    pub fn new(setting: Setting<X, A>) -> Result<Self, WorldError> {
        Self::builder(setting).build()
    }

    /// Begins to build a world that also has partitions or durable state.
    pub fn builder(setting: Setting<X, A>) -> WorldBuilder<X, A> {
        WorldBuilder::new(setting)
    }

    /// A property of this world. The world determines the type of the closure's argument, so the closure may
    /// call its methods without naming the type; see [`Property::new`].
    pub fn property(
        &self,
        name: &'static str,
        notion: Notion,
        holds: impl Fn(&Snapshot<'_, X, A>) -> bool + Send + Sync + 'static,
    ) -> Property<X, A> {
        Property::new(name, notion, holds)
    }

    /// How many machines there are.
    #[must_use]
    pub fn size(&self) -> u8 {
        self.engine.size()
    }

    /// The machine of this peer before its start, in any of its lives. With durable restarts, a later life
    /// has only this view: its protocol is recovered.
    #[must_use]
    pub fn machine(&self, me: ModelPeer) -> Option<&Node<ModelPeer, X>> {
        self.lives.iter().find(|node| node.me() == me)
    }

    /// The scheduler.
    #[must_use]
    pub fn scheduler(&self) -> Scheduler {
        self.engine.scheduler()
    }

    /// The machines before their start, in their first lives.
    #[must_use]
    pub fn nodes(&self) -> &[Node<ModelPeer, X>] {
        &self.lives[..self.engine.rules.group.len()]
    }

    /// Whether each kind of fault that the setting allows has occurred at least once so far; late starts,
    /// restarts, partitions and forgeries count as kinds of faults.
    #[must_use]
    pub fn every_fault_struck(&self) -> bool {
        self.engine.every_fault_struck()
    }

    /// The counts of faults and limits so far.
    #[must_use]
    pub fn tally(&self) -> Tally {
        self.engine.tally()
    }

    /// How many different states of single machines there were so far; where the world has classes of states,
    /// including those under other names or in other orders.
    #[must_use]
    pub fn locals(&self) -> usize {
        self.engine.locals()
    }

    /// Whether states that differ only in names are one state.
    #[must_use]
    pub fn is_symmetric(&self) -> bool {
        self.engine.is_symmetric()
    }

    /// Whether the explored states are classes of states.
    #[must_use]
    pub fn has_classes(&self) -> bool {
        self.engine.has_classes()
    }

    /// The first states, with their probabilities: all machines but the latecomers have started, and the
    /// first requests have been made.
    ///
    /// # Errors
    /// When a handler is found to be impure.
    pub fn first_states(&self) -> Result<Successors, WorldError> {
        self.engine.first_states()
    }

    /// Writes all that can happen in the encoded state into `out`; nothing where the world stops.
    ///
    /// # Errors
    /// When a handler is impure, or uses a sender that the world forgets.
    pub fn expand(&self, state: &[u8], out: &mut Successors) -> Result<(), WorldError> {
        self.engine.expand(state, out)
    }

    /// The class of an encoded state: the states that differ from it only in the names of
    /// interchangeable machines and the order of sets. In a world without classes, the state alone.
    ///
    /// # Errors
    /// When a machine acted differently under another name or in another order.
    pub fn class_of<'a>(&self, state: &'a [u8]) -> Result<Class<'a>, WorldError> {
        self.engine.class_of(state)
    }

    /// Lets the machines start and makes the first requests: one of the first states, encoded.
    ///
    /// # Errors
    /// When a machine was found to be impure.
    pub fn begin(&self, random: &mut dyn Randomness) -> Result<Vec<u8>, WorldError> {
        self.engine.begin(random)
    }

    /// Takes an action that is possible in the encoded state; returns one of the states that it leads to,
    /// encoded, and its price.
    ///
    /// # Errors
    /// When a machine was found to be impure.
    pub fn take(
        &self,
        state: &[u8],
        action: Action,
        random: &mut dyn Randomness,
    ) -> Result<(Vec<u8>, Paid), WorldError> {
        self.engine.take(state, action, random)
    }

    /// The events that lead to this first state; `None` when it is not a first state.
    ///
    /// # Errors
    /// When a handler is found to be impure.
    pub fn explain_first(&self, first: &[u8]) -> Result<Option<Vec<Scene<X>>>, WorldError> {
        self.scenes(self.engine.explain_first(first)?)
    }

    /// The events between two states, one step of the world apart; `None` when no step leads from one to
    /// the other. Where several do, the first in the order of [`Successors::choices`].
    ///
    /// # Errors
    /// When a handler is found to be impure.
    pub fn explain(&self, from: &[u8], to: &[u8]) -> Result<Option<Vec<Scene<X>>>, WorldError> {
        self.scenes(self.engine.explain(from, to)?)
    }

    fn scenes(&self, happened: Option<Vec<Happened>>) -> Result<Option<Vec<Scene<X>>>, WorldError> {
        let Some(happened) = happened else { return Ok(None) };
        self.with_cast(|cast| happened.iter().map(|one| cast.scene(one)).collect::<Result<_, _>>())
            .map(Some)
    }

    pub(crate) fn engine(&self) -> &Arc<Engine> {
        &self.engine
    }

    /// Predicates on states of such a world, for its engine.
    pub(crate) fn tests(predicates: impl Iterator<Item = Predicate<X, A>>) -> Tests {
        Tests(predicates.map(Self::test).collect())
    }

    fn test(holds: Predicate<X, A>) -> Box<Test> {
        Box::new(move |machines, state| holds(&Snapshot::of(machines, state)))
    }

    fn with_cast<T>(&self, act: impl FnOnce(&mut Cast<X, A>) -> T) -> T {
        let machines: &mut dyn Any = &mut self.engine.steps().machines;
        act(machines.downcast_mut().expect(OWN_MACHINES))
    }

    /// Which of the predicates hold in the encoded state: a bit for each.
    pub fn judge<'a>(
        &self,
        bytes: &[u8],
        predicates: impl Iterator<Item = &'a Predicate<X, A>>,
    ) -> u64
    where
        A: 'a,
    {
        self.look(bytes, |snapshot| {
            let numbered = predicates.enumerate();
            numbered.fold(0, |marks, (place, holds)| marks | u64::from(holds(snapshot)) << place)
        })
    }

    /// Whether the world stops in the encoded state.
    #[must_use]
    pub fn stops_at(&self, state: &[u8]) -> bool {
        self.engine.stops_at(state)
    }

    /// Shows an encoded state to `look`.
    pub fn look<T>(&self, state: &[u8], look: impl FnOnce(&Snapshot<'_, X, A>) -> T) -> T {
        let state = self.engine.decoded(state);
        look(&Snapshot::of(&self.engine.steps().machines, &state))
    }
}

/// Why the type of the machines is that of the world.
const OWN_MACHINES: &str = "a world is built with machines of its own type";

/// A state of the world, as properties see it.
pub struct Snapshot<'a, X: Protocol<ModelPeer>, A: Application<X>> {
    cast: &'a Cast<X, A>,
    state: &'a State,
}

impl<'a, X: Protocol<ModelPeer>, A: Application<X>> Snapshot<'a, X, A> {
    fn of(machines: &'a dyn Machines, state: &'a State) -> Self {
        let machines: &dyn Any = machines;
        Self { cast: machines.downcast_ref().expect(OWN_MACHINES), state }
    }
}

impl<X: Protocol<ModelPeer>, A: Application<X>> Snapshot<'_, X, A> {
    /// The machines with their applications, including those that have crashed.
    pub fn locals(&self) -> impl Iterator<Item = &Local<X, A::State>> {
        self.state.locals.iter().map(|&local| self.cast.locals.value(local))
    }

    /// The result of `view` for each machine, including those that have crashed. It is called once for
    /// each state of a machine, however many states of the world contain it; so it must not capture
    /// anything.
    pub fn of_each<T, F>(&self, view: F) -> impl Iterator<Item = Arc<T>>
    where
        T: Send + Sync + 'static,
        F: Fn(&Local<X, A::State>) -> T + Copy + 'static,
    {
        const { assert!(size_of::<F>() == 0, "the view captures something") };
        self.state.locals.iter().map(move |&local| {
            let make =
                || -> Arc<dyn Any + Send + Sync> { Arc::new(view(self.cast.locals.value(local))) };
            let made = self.cast.views.get((TypeId::of::<F>(), local), &make);
            made.downcast().unwrap_or_else(|_| Arc::new(view(self.cast.locals.value(local))))
        })
    }

    /// The machines that have started and have not crashed.
    pub fn alive(&self) -> impl Iterator<Item = &Local<X, A::State>> {
        self.locals().filter(|local| local.alive)
    }

    /// Whether this life of the machine has started and has not crashed.
    #[must_use]
    pub fn is_alive(&self, peer: ModelPeer) -> bool {
        self.alive().any(|local| local.node.me() == peer)
    }

    /// The messages in flight: the receiver, the sender (unless the world forgets it), and the message.
    /// After a crash within a step, the messages of the step count as in flight until it is decided that
    /// they never leave.
    pub fn in_flight(&self) -> impl Iterator<Item = (ModelPeer, Option<ModelPeer>, &X::Message)> {
        let message = |number| self.cast.messages.value(number);
        let flights = self.state.flights.iter().chain(&self.state.torn);
        flights.map(move |flight| (flight.to, flight.sender(), message(flight.message)))
    }

    /// Whether all requests that can be made at any time have been made: `requests` is their number.
    #[must_use]
    pub fn all_asked(&self, requests: u32) -> bool {
        self.state.issued.count_ones() == requests
    }
}
