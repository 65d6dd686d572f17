//! The type-erased interface to the nodes of a world. States, messages and timers are interned:
//! equal values have equal numbers.

use std::any::Any;
use std::cell::Cell;
use std::cmp::Ordering;
use std::fmt::Debug;

use rumormill_core::Randomness;
use rumormill_core::trace::{ReplayError, Replayed, Title};

use super::WorldError;
use super::difference::Difference;
use super::explain::InternedStep;
use super::local::Armed;
use super::reconstruct::InternedExecution;
use super::render::RenderedStep;
use super::steps::{Outcome, Stimulus, Tally};
use crate::ModelPeer;
use crate::draws::DrawError;
use crate::renaming::Unreadable;

/// The state machines of a world, with their timers and applications. Only the interners are
/// mutable.
pub(super) trait Machines: Any + Send {
    /// The summary of a local state.
    fn summary(&self, local: u32) -> &LocalSummary;

    /// The state of a node before its start. First lives are indexed before later ones.
    fn unstarted(&mut self, life: usize) -> u32;

    /// The outcomes of a stimulus to a node in this state, one for each sequence of draws; some may
    /// be equal.
    fn outcomes(
        &mut self,
        local: u32,
        stimulus: Stimulus,
        tally: &mut Tally,
    ) -> Result<Vec<Outcome>, DrawError>;

    /// The outcome for these draws.
    fn outcome(
        &mut self,
        local: u32,
        stimulus: Stimulus,
        random: &mut dyn Randomness,
        tally: &mut Tally,
    ) -> Outcome;

    /// Whether a node in this state has room for the request with this index.
    fn has_room(&self, local: u32, request: usize) -> bool;

    /// See [`Snapshot::ask_to_last`](super::Snapshot::ask_to_last).
    fn asked_to_last(&self) -> &Cell<bool>;

    /// The order of two messages.
    fn compare(&self, message: u32, other: u32) -> Ordering;

    /// The value with nodes renamed and sets sorted; see [`crate::renaming::renamed`].
    fn renamed(&mut self, value: Value, names: &[u8]) -> Result<u32, Unreadable>;

    /// A timer under other names.
    fn renamed_timer(&mut self, timer: u32, names: &[u8]) -> Result<u32, Unreadable>;

    /// All variants of the value with one adjacent pair of a set swapped, and all other sets
    /// sorted.
    fn disordered(&mut self, value: Value) -> Result<Vec<u32>, Unreadable>;

    /// The bytes of the value under other names; see [`crate::renaming::encode`].
    fn written(&self, value: Value, names: &[u8]) -> Result<Vec<u8>, Unreadable>;

    /// The number of interned local states.
    fn locals(&self) -> usize;

    /// The value as [`Debug`](std::fmt::Debug) shows it.
    fn show(&self, value: Value) -> String;

    /// What a counterexample shows of a local state.
    fn parts(&self, local: u32) -> LocalParts<'_>;

    /// The first part in which two values of the same kind differ; `None` where they print alike.
    fn difference(&self, one: Value, other: Value) -> Option<Difference>;

    /// Describes the event that the stimulus causes in this local state.
    fn event(&self, local: u32, stimulus: Stimulus) -> String;

    /// Renders a step.
    fn words(&mut self, happened: &InternedStep) -> Result<RenderedStep, WorldError>;

    /// The trace of a run.
    fn trace(
        &mut self,
        execution: &InternedExecution,
        title: &Title,
    ) -> Result<Vec<u8>, WorldError>;

    /// Replays the entries of a trace of such nodes.
    fn replay(&self, entries: &[u8]) -> Result<Replayed, ReplayError>;
}

/// An interned value that can contain node names.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Value {
    /// A state of a node with its timers and its application.
    Local(u32),
    Message(u32),
}

/// The parts of a local state that a counterexample shows.
pub(super) struct LocalParts<'a> {
    pub(super) protocol: &'a dyn Debug,
    pub(super) view: &'a [ModelPeer],
    pub(super) application: &'a dyn Debug,
}

/// The parts of a local state that the transition rules use.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct LocalSummary {
    pub(super) me: ModelPeer,
    /// Whether it has started, and has not crashed since.
    pub(super) alive: bool,
    /// Whether it has started.
    pub(super) started: bool,
    /// The numbers of its armed timers, in the order of the timers themselves.
    pub(super) timers: Vec<Armed<u32>>,
    /// A bit for each call that a hosted node has answered.
    pub(super) answered: u32,
}

impl LocalSummary {
    /// The index of the first timer that may fire now.
    pub(super) fn first_due(&self) -> Option<u8> {
        self.timers.iter().position(Armed::is_due).map(|place| place as u8)
    }

    /// Whether a timer must fire before time passes.
    pub(super) fn must_act(&self) -> bool {
        self.timers.iter().any(|armed| armed.latest == 0)
    }
}
