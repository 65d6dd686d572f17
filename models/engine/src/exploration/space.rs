//! A *world* (a model of a cluster) as a type-erased state space.
//!
//! States are passed as encoded bytes. With symmetry reduction, states that differ only in the
//! names of interchangeable nodes form one equivalence class.

use rumormill_contract::{Protocol, Randomness};

use crate::ModelPeer;
use crate::diagram;
use crate::world::{
    Action, Application, Class, Engine, RunCost, Scheduler, Successors, Tally, World, WorldError,
};

pub use crate::property::PropertyInfo;

/// The methods of a [`World`] that do not depend on its protocol type. Each behaves like the
/// `World` method of the same name.
pub trait Space: Send + Sync {
    /// The engine of the world.
    #[doc(hidden)]
    fn engine(&self) -> &Engine;

    /// The number of nodes.
    fn size(&self) -> u8 {
        self.engine().size()
    }

    /// The scheduler.
    fn scheduler(&self) -> Scheduler {
        self.engine().scheduler()
    }

    /// Counts the faults of each kind so far, and how often each limit was exceeded.
    fn tally(&self) -> Tally {
        self.engine().tally()
    }

    /// Whether each kind of fault that the setting allows has occurred.
    fn every_fault_struck(&self) -> bool {
        self.engine().every_fault_struck()
    }

    /// The number of distinct states of single nodes that have been seen so far.
    fn locals(&self) -> usize {
        self.engine().locals()
    }

    /// Whether symmetry reduction is on.
    fn is_symmetric(&self) -> bool {
        self.engine().is_symmetric()
    }

    /// Whether the explored states are equivalence classes.
    fn has_classes(&self) -> bool {
        self.engine().has_classes()
    }

    /// The initial states, with their probabilities.
    ///
    /// # Errors
    /// When a handler is not deterministic.
    fn first_states(&self) -> Result<Successors, WorldError> {
        self.engine().first_states()
    }

    /// Writes the enabled actions of the encoded state and their outcomes into `out`. A state in
    /// which the world's `stop` predicate holds has no actions.
    ///
    /// # Errors
    /// When a handler is not deterministic. Also when a handler depends on a message's sender,
    /// although the world treats senders as anonymous.
    fn expand(&self, state: &[u8], out: &mut Successors) -> Result<(), WorldError> {
        self.engine().expand(state, out)
    }

    /// The equivalence class of the encoded state.
    ///
    /// # Errors
    /// When a node's behaviour depends on names, or on the order of a set.
    fn class_of<'a>(&self, state: &'a [u8]) -> Result<Class<'a>, WorldError> {
        self.engine().class_of(state)
    }

    /// Returns copies of the encoded state, each with one pair of interchangeable nodes swapped.
    /// Every renaming of interchangeable nodes can be composed from these swaps.
    ///
    /// # Errors
    /// When the state cannot be renamed.
    fn swapped(&self, state: &[u8]) -> Result<Vec<Vec<u8>>, WorldError> {
        self.engine().swapped(state)
    }

    /// Whether the `stop` predicate holds in the encoded state.
    fn stops_at(&self, state: &[u8]) -> bool {
        self.engine().stops_at(state)
    }

    /// Draws one of the initial states, encoded.
    ///
    /// # Errors
    /// When a handler is not deterministic.
    fn begin(&self, random: &mut dyn Randomness) -> Result<Vec<u8>, WorldError> {
        self.engine().begin(random)
    }

    /// Takes an action that is enabled in the encoded state, and draws one of its outcomes.
    ///
    /// # Errors
    /// When a handler is not deterministic.
    fn take(
        &self,
        state: &[u8],
        action: Action,
        random: &mut dyn Randomness,
    ) -> Result<(Vec<u8>, RunCost), WorldError> {
        self.engine().take(state, action, random)
    }

    /// Describes the transition between two states in one line; `None` if `after` is not a
    /// successor.
    fn tell_step(&self, before: &[u8], after: &[u8]) -> Option<String> {
        self.engine().tell_step(before, after)
    }

    /// The whole state as multi-line text.
    fn show(&self, state: &[u8]) -> String {
        self.engine().show(state)
    }

    /// Draws a run as a sequence diagram. `classes` has the equivalence class of each state of the
    /// run. Returns `None` if no run visits these classes in this order.
    fn draw(&self, classes: &[&[u8]]) -> Option<String> {
        let steps = self.engine().steps_through(classes).ok()?;
        Some(diagram::draw_svg(self.size().into(), &steps, None))
    }
}

impl Space for Engine {
    fn engine(&self) -> &Engine {
        self
    }
}

impl<X: Protocol<ModelPeer>, A: Application<X>> Space for World<X, A> {
    fn engine(&self) -> &Engine {
        self.engine()
    }
}
