//! The type-erased interface to the nodes of a *world* (a model of a cluster).
//!
//! A *local state* is the state of one node. Local states, messages and timers are interned: each
//! is passed as a `u32`, and equal values have equal numbers.

use std::any::Any;
use std::cmp::Ordering;
use std::fmt::Debug;

use rumormill_contract::Randomness;
use rumormill_contract::trace::{ReplayError, Replayed, Title};

use super::local::Armed;
use super::steps::{NodeInput, Outcome, Tally};
use super::timer_log::TimerLog;
use crate::ModelPeer;
use crate::draws::DrawError;
use crate::renaming::Unreadable;
use crate::world::WorldError;
use crate::world::evidence::difference::Difference;
use crate::world::evidence::explain::InternedStep;
use crate::world::evidence::reconstruct::InternedExecution;
use crate::world::evidence::render::RenderedStep;

/// The state machines of a world, with their timers and applications. Only the interners are
/// mutable.
pub trait Machines: Any + Send {
    /// The summary of a local state.
    fn summary(&self, local: u32) -> &LocalSummary;

    /// Interns the state of an incarnation before its start. `life` is an index into
    /// `Rules::lives`.
    fn unstarted(&mut self, life: usize) -> u32;

    /// The outcomes of an input to a node in this state, one for each sequence of draws. Some
    /// outcomes may be equal.
    fn outcomes(
        &mut self,
        local: u32,
        input: NodeInput,
        tally: &mut Tally,
    ) -> Result<Vec<Outcome>, DrawError>;

    /// The peers whose order a hosted node can see in its next step.
    fn ordered_peers(&self, local: u32) -> Vec<ModelPeer>;

    /// Like [`outcomes`](Self::outcomes), for a hosted node whose [peers](Self::ordered_peers) are in this
    /// order. The outcomes have their peers sorted, so that they compare with those of another order.
    fn outcomes_in_order(
        &mut self,
        local: u32,
        input: NodeInput,
        order: &[ModelPeer],
    ) -> Result<Vec<Outcome>, DrawError>;

    /// The interned keys of the armed timers that the latest call of [`outcomes`](Self::outcomes) has
    /// set anew or cancelled in every outcome. Only hosted nodes report them, and only for a message
    /// or another timer.
    fn take_postponed(&mut self) -> Vec<u32>;

    /// How the calls of [`outcomes`](Self::outcomes) have set timers. Only the models of `ClusterCheck` keep
    /// this log.
    fn timer_log(&self) -> &TimerLog;

    /// Runs the step once, with draws from `random`.
    fn outcome(
        &mut self,
        local: u32,
        input: NodeInput,
        random: &mut dyn Randomness,
        tally: &mut Tally,
    ) -> Outcome;

    /// Whether a node in this state has the capacity to accept the request with this index.
    fn has_room(&self, local: u32, request: usize) -> bool;

    /// Compares two interned messages by their values.
    fn compare(&self, message: u32, other: u32) -> Ordering;

    /// The value with nodes renamed and sets sorted; see [`crate::renaming::renamed`].
    fn renamed(&mut self, value: Value, names: &[u8]) -> Result<u32, Unreadable>;

    /// Renames the nodes in a timer key, and returns the interned result.
    fn renamed_timer(&mut self, timer: u32, names: &[u8]) -> Result<u32, Unreadable>;

    /// Returns reordered copies of the value, to test whether the order of its sets matters. In
    /// each copy, all sets are sorted, and then two adjacent elements of one set are swapped.
    fn disordered(&mut self, value: Value) -> Result<Vec<u32>, Unreadable>;

    /// Encodes the value with its nodes renamed; see [`crate::renaming::encode`].
    fn written(&self, value: Value, names: &[u8]) -> Result<Vec<u8>, Unreadable>;

    /// The number of interned local states.
    fn locals(&self) -> usize;

    /// The value as [`Debug`](std::fmt::Debug) shows it.
    fn show(&self, value: Value) -> String;

    /// A timer key as [`Debug`](std::fmt::Debug) shows it.
    fn show_timer(&self, timer: u32) -> String;

    /// What a counterexample shows of a local state.
    fn parts(&self, local: u32) -> LocalParts<'_>;

    /// The first part in which two values of the same kind differ; `None` where they print alike.
    fn difference(&self, one: Value, other: Value) -> Option<Difference>;

    /// Describes the event that the input causes in this local state.
    fn event(&self, local: u32, input: NodeInput) -> String;

    /// Renders a step.
    fn render_step(&mut self, happened: &InternedStep) -> Result<RenderedStep, WorldError>;

    /// The trace of a run.
    fn trace(
        &mut self,
        execution: &InternedExecution,
        title: &Title,
    ) -> Result<Vec<u8>, WorldError>;

    /// Replays the entries of a trace on nodes of this protocol.
    fn replay(&self, entries: &[u8]) -> Result<Replayed, ReplayError>;
}

/// An interned value that can contain node names.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Value {
    /// A state of a node with its timers and its application.
    Local(u32),
    Message(u32),
}

/// The parts of a local state that a counterexample shows.
pub struct LocalParts<'a> {
    pub(crate) protocol: &'a dyn Debug,
    pub(crate) view: &'a [ModelPeer],
    pub(crate) application: &'a dyn Debug,
}

/// The parts of a local state that the transition rules use.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LocalSummary {
    pub(crate) me: ModelPeer,
    /// Whether the node has started, and has not crashed since.
    pub(crate) alive: bool,
    /// Whether the node has started, even if it has crashed since.
    pub(crate) started: bool,
    /// The armed timers with interned keys, in the same order as in `Local::timers`.
    pub(crate) timers: Vec<Armed<u32>>,
    /// A bit for each *call* that the node has answered. A call is a request whose caller waits for
    /// an answer. Only the models of `ClusterCheck` have calls.
    pub(crate) answered: u32,
}

impl LocalSummary {
    /// The index of the first timer that may fire now.
    pub(crate) fn first_due(&self) -> Option<u8> {
        self.timers.iter().position(Armed::is_due).map(|index| index as u8)
    }

    /// The timers that may fire now.
    pub(crate) fn due(&self) -> impl Iterator<Item = Armed<u32>> {
        self.timers.iter().copied().filter(Armed::is_due)
    }

    /// Whether a timer must fire before time passes.
    pub(crate) fn must_act(&self) -> bool {
        self.timers.iter().any(|armed| armed.latest == 0)
    }
}
