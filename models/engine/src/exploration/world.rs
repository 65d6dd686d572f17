//! The model: a cluster of nodes, the network between them, the faults and the application.
//!
//! In one step of the world, one node handles one event. (With the lockstep scheduler, a step is a
//! whole round of all nodes.) The messages in flight are a multiset, so they overtake each other
//! freely.
//!
//! The *scheduler* orders the events, and the *adversary* injects faults. Each of their choices is
//! an [`Action`]. An action can have several *outcomes* with exact probabilities, because handlers
//! make random *draws* and some faults are random.
//!
//! The adversary knows the results of all past random draws. A crash within a step happens in three
//! stages. First the adversary decides on the crash. Then the handler makes its draws. Finally the
//! adversary picks which of the step's messages still get out.
//!
//! Likewise, if a step overfills the network, the adversary picks the messages to drop after the
//! draws. After a crash or an overflow, each pick is a separate action that concerns one message.
//!
//! Simpler designs would distort the results. An adversary that picked the messages before the
//! draws would be weaker. A fixed rule, such as keeping the messages to the first destinations,
//! would favour nodes with low indices.
//!
//! The transition rules work on interned node states, messages and timers (module `machines`), so
//! they are compiled once and not for each protocol. Only the module `typed` knows the values: it
//! runs the handlers, and prints states and executions.

mod builder;
mod engine;
mod error;
mod evidence;
pub mod hosted;
pub mod nodes;
mod rules;
mod setting;
mod symmetry;
pub mod transitions;

use std::any::{Any, TypeId};
use std::marker::PhantomData;
use std::sync::Arc;

use rumormill_contract::{Node, Protocol, Randomness};

pub use builder::WorldBuilder;
pub use engine::Engine;
pub(crate) use engine::Tests;
pub use error::WorldError;
pub use evidence::difference::changed_fields;
pub use evidence::execution::Execution;
pub use evidence::execution_step::{Envelope, ExecutionStep};
pub use evidence::growth::Growth;
pub use evidence::listing::{Evidence, Listing, Views, state_lines};
pub(crate) use evidence::reconstruct::IdleTimers;
pub use evidence::reconstruct::{ExecutionError, RenderedExecution};
pub(crate) use evidence::render::{Acted, Cause, RenderedEffect, RenderedStep};
pub use nodes::application::{Application, Seen, Witness};
pub use nodes::local::Local;
pub use nodes::run::Handled;
pub use nodes::steps::Tally;
pub use setting::{
    Fault, Faults, MAX_FORGERIES, MAX_MACHINES, Predicate, Scheduler, Setting, group, later_life,
};
pub use symmetry::{Class, MAX_SYMMETRIC};
pub use transitions::actions::{Action, FairnessConstraint, Kind, MessageHandle};
pub use transitions::cost::Cost;
pub(crate) use transitions::partition::Partition;
pub use transitions::sample::RunCost;
pub use transitions::state::MAX_BUDGET;
pub use transitions::successors::{Choice, Successors};
pub(crate) use transitions::walk::{Source, Walk};

use engine::Test;
use evidence::explain::InternedStep;
use nodes::machines::Machines;
use nodes::steps::NodeInput;
use nodes::typed::TypedMachines;
use rules::Rules;
use transitions::state::State;

use crate::ModelPeer;
use crate::lists::mapped;
use crate::property::{Property, PropertyKind};

/// The model to check: a cluster of nodes, a scheduler, the faults and an application.
#[doc(alias = "model")]
pub struct World<X: Protocol<ModelPeer>, A: Application<X>> {
    engine: Arc<Engine>,
    /// The initial state of every incarnation of every node. The original nodes are listed before
    /// the restarted ones.
    lives: Arc<[Node<ModelPeer, X>]>,
    application: PhantomData<fn() -> A>,
}

impl<X: Protocol<ModelPeer>, A: Application<X>> World<X, A> {
    /// Builds a world.
    ///
    /// # Errors
    /// When the setting is inconsistent or exceeds a limit.
    pub fn new(setting: Setting<X, A>) -> Result<Self, WorldError> {
        Self::builder(setting).build()
    }

    /// Returns a builder, for worlds with fairness, partitions or durable state.
    pub fn builder(setting: Setting<X, A>) -> WorldBuilder<X, A> {
        WorldBuilder::new(setting)
    }

    /// Creates a property of this world. Unlike [`Property::new`], it infers the type of the
    /// closure's argument.
    pub fn property(
        &self,
        name: &'static str,
        notion: PropertyKind,
        holds: impl Fn(&Snapshot<'_, X, A>) -> bool + Send + Sync + 'static,
    ) -> Property<X, A> {
        Property::new(name, notion, holds)
    }

    /// The number of nodes.
    #[must_use]
    pub fn size(&self) -> u8 {
        self.engine.size()
    }

    /// The configured initial state of the peer `me`, which may be a restarted incarnation. Returns
    /// `None` if the setting has no such peer.
    ///
    /// With durable restarts, a restarted node takes only its neighbours from this state. Its
    /// protocol state is recovered from before the crash.
    #[must_use]
    pub fn machine(&self, me: ModelPeer) -> Option<&Node<ModelPeer, X>> {
        self.lives.iter().find(|node| node.me() == me)
    }

    /// The scheduler.
    #[must_use]
    pub fn scheduler(&self) -> Scheduler {
        self.engine.scheduler()
    }

    /// The initial states of the original nodes, without their restarted incarnations.
    #[must_use]
    pub fn nodes(&self) -> &[Node<ModelPeer, X>] {
        &self.lives[..self.engine.rules.group.len()]
    }

    /// Whether each kind of fault that the setting allows has occurred at least once so far. Late
    /// starts, restarts, partitions and forged messages also count as faults.
    #[must_use]
    pub fn every_fault_struck(&self) -> bool {
        self.engine.every_fault_struck()
    }

    /// How often each kind of fault has occurred, and each limit was exceeded, so far.
    #[must_use]
    pub fn tally(&self) -> Tally {
        self.engine.tally()
    }

    /// The number of distinct states of single nodes seen so far. Symmetry and set reduction create
    /// renamed and reordered copies of such states, which count too.
    #[must_use]
    pub fn locals(&self) -> usize {
        self.engine.locals()
    }

    /// Whether symmetry reduction is on.
    #[must_use]
    pub fn is_symmetric(&self) -> bool {
        self.engine.is_symmetric()
    }

    /// Whether the explored states are equivalence classes.
    #[must_use]
    pub fn has_classes(&self) -> bool {
        self.engine.has_classes()
    }

    /// The initial states, with their probabilities. In these states, all nodes except
    /// `Setting::latecomers` have started, and `Setting::first_requests` have been made.
    ///
    /// # Errors
    /// When a handler is not deterministic.
    #[doc(alias = "initial_states")]
    pub fn first_states(&self) -> Result<Successors, WorldError> {
        self.engine.first_states()
    }

    /// Writes the enabled actions of the encoded state and their outcomes into `out`. A state in
    /// which the setting's `stop` predicate holds has no actions.
    ///
    /// # Errors
    /// When a handler is not deterministic. Also when a handler depends on a message's sender,
    /// although `Setting::anonymous_senders` is set.
    pub fn expand(&self, state: &[u8], out: &mut Successors) -> Result<(), WorldError> {
        self.engine.expand(state, out)
    }

    /// The equivalence class of an encoded state: the states that differ from it only in the names
    /// of interchangeable nodes and the order of sets.
    ///
    /// If the setting is neither `symmetric` nor `unordered`, the class contains only the state
    /// itself.
    ///
    /// # Errors
    /// When a node's behaviour depends on names, or on the order of a set.
    pub fn class_of<'a>(&self, state: &'a [u8]) -> Result<Class<'a>, WorldError> {
        self.engine.class_of(state)
    }

    /// Draws an initial state by starting the nodes and making the first requests. Returns it
    /// encoded.
    ///
    /// # Errors
    /// When a handler is not deterministic.
    pub fn begin(&self, random: &mut dyn Randomness) -> Result<Vec<u8>, WorldError> {
        self.engine.begin(random)
    }

    /// Takes an action that is enabled in the encoded state, and draws one of its outcomes. Returns
    /// the encoded successor and the cost.
    ///
    /// # Errors
    /// When a handler is not deterministic.
    pub fn take(
        &self,
        state: &[u8],
        action: Action,
        random: &mut dyn Randomness,
    ) -> Result<(Vec<u8>, RunCost), WorldError> {
        self.engine.take(state, action, random)
    }

    /// The steps that lead to this initial state; `None` if it is not initial.
    ///
    /// # Errors
    /// When a handler is not deterministic.
    pub fn explain_first(&self, first: &[u8]) -> Result<Option<Vec<ExecutionStep<X>>>, WorldError> {
        self.resolve_steps(self.engine.explain_first(first)?)
    }

    /// The steps of the transition from `from` to `to`, or `None` if there is no such transition.
    /// If several actions connect the states, the first one in [`Successors::choices`] is used.
    ///
    /// # Errors
    /// When a handler is not deterministic.
    pub fn explain(
        &self,
        from: &[u8],
        to: &[u8],
    ) -> Result<Option<Vec<ExecutionStep<X>>>, WorldError> {
        self.resolve_steps(self.engine.explain(from, to, IdleTimers::First)?)
    }

    fn resolve_steps(
        &self,
        happened: Option<Vec<InternedStep>>,
    ) -> Result<Option<Vec<ExecutionStep<X>>>, WorldError> {
        let Some(happened) = happened else { return Ok(None) };
        self.with_typed(|typed| {
            happened.iter().map(|one| typed.resolve_step(one)).collect::<Result<_, _>>()
        })
        .map(Some)
    }

    /// The part of the world that does not depend on the protocol's type.
    pub fn engine(&self) -> &Arc<Engine> {
        &self.engine
    }

    /// This world with a fork of its engine, such as [`Engine::dropping_above`].
    pub fn with_engine(&self, engine: Engine) -> Self {
        Self { engine: engine.into(), lives: self.lives.clone(), application: PhantomData }
    }

    /// The value of the predicate for each interned message.
    pub fn classify_messages(&self, is_chosen: &dyn Fn(&X::Message) -> bool) -> Vec<bool> {
        self.with_typed(|TypedMachines { messages, .. }| {
            (0..messages.len() as u32).map(|it| is_chosen(messages.value(it))).collect()
        })
    }

    /// Erases the types of predicates, for the engine.
    pub(crate) fn tests(predicates: impl Iterator<Item = Predicate<X, A>>) -> Tests {
        Tests(mapped(predicates, Self::test).into())
    }

    fn test(holds: Predicate<X, A>) -> Box<Test> {
        Box::new(move |machines, state| holds(&Snapshot::of(machines, state)))
    }

    fn with_typed<T>(&self, act: impl FnOnce(&mut TypedMachines<X, A>) -> T) -> T {
        let machines: &mut dyn Any = &mut self.engine.steps().machines;
        act(machines.downcast_mut().expect(OWN_MACHINES))
    }

    /// Evaluates the predicates in the encoded state: one bit for each.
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
            numbered.fold(0, |marks, (index, holds)| marks | u64::from(holds(snapshot)) << index)
        })
    }

    /// Whether the `stop` predicate holds in the encoded state.
    #[must_use]
    pub fn stops_at(&self, state: &[u8]) -> bool {
        self.engine.stops_at(state)
    }

    /// Calls `look` with a [`Snapshot`] of the encoded state.
    pub fn look<T>(&self, state: &[u8], look: impl FnOnce(&Snapshot<'_, X, A>) -> T) -> T {
        let state = self.engine.decoded(state);
        look(&Snapshot::of(&self.engine.steps().machines, &state))
    }
}

/// The `expect` message for downcasting the type-erased machines, which cannot fail.
const OWN_MACHINES: &str = "a world is built with machines of its own type";

/// A state of the world, as properties see it.
pub struct Snapshot<'a, X: Protocol<ModelPeer>, A: Application<X>> {
    typed: &'a TypedMachines<X, A>,
    state: &'a State,
}

impl<'a, X: Protocol<ModelPeer>, A: Application<X>> Snapshot<'a, X, A> {
    fn of(machines: &'a dyn Machines, state: &'a State) -> Self {
        let machines: &dyn Any = machines;
        Self { typed: machines.downcast_ref().expect(OWN_MACHINES), state }
    }
}

impl<X: Protocol<ModelPeer>, A: Application<X>> Snapshot<'_, X, A> {
    /// The local state of each node, including crashed ones.
    pub fn locals(&self) -> impl Iterator<Item = &Local<X, A::State>> {
        self.state.locals.iter().map(|&local| self.typed.locals.value(local))
    }

    /// The result of `view` for each node, including crashed ones.
    ///
    /// The result is memoised for each local state, so `view` must not capture anything.
    pub fn of_each<T, F>(&self, view: F) -> impl Iterator<Item = Arc<T>>
    where
        T: Send + Sync + 'static,
        F: Fn(&Local<X, A::State>) -> T + Copy + 'static,
    {
        const { assert!(size_of::<F>() == 0, "the view captures something") };
        self.state.locals.iter().map(move |&local| {
            let make =
                || -> Arc<dyn Any + Send + Sync> { Arc::new(view(self.typed.locals.value(local))) };
            let made = self.typed.views.get((TypeId::of::<F>(), local), &make);
            made.downcast().unwrap_or_else(|_| Arc::new(view(self.typed.locals.value(local))))
        })
    }

    /// The nodes that have started and have not crashed.
    pub fn alive(&self) -> impl Iterator<Item = &Local<X, A::State>> {
        self.locals().filter(|local| local.alive)
    }

    /// Whether this incarnation of the node has started and has not crashed.
    #[must_use]
    pub fn is_alive(&self, peer: ModelPeer) -> bool {
        self.alive().any(|local| local.node.me() == peer)
    }

    /// The messages in flight, as `(receiver, sender, message)`. The sender is `None` if senders
    /// are anonymous.
    ///
    /// If a node has crashed within a step, that step's messages count as in flight until the
    /// adversary discards them.
    pub fn in_flight(&self) -> impl Iterator<Item = (ModelPeer, Option<ModelPeer>, &X::Message)> {
        let message = |number| self.typed.messages.value(number);
        let flights = self.state.flights.iter().chain(&self.state.torn);
        flights.map(move |flight| (flight.to, flight.sender(), message(flight.message)))
    }

    /// The requests of the setting that have been made.
    pub fn requests(&self) -> impl Iterator<Item = &X::Request> {
        let later = self.typed.requests.iter().enumerate();
        let made = later.filter(|(index, _)| self.state.issued >> index & 1 == 1);
        self.typed.first_requests.iter().chain(made.map(|(_, request)| request))
    }

    /// Whether all of [`Setting::requests`] have been made. `requests` is the length of that list.
    #[must_use]
    pub fn all_asked(&self, requests: u32) -> bool {
        self.state.issued.count_ones() == requests
    }
}
