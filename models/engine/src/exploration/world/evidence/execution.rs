//! Runs of a *world* (a model of a cluster), as numbered lines and as replayable traces.
//!
//! A *counterexample* is a run that violates a property. A *witness* is a run that shows that a
//! desired state is reachable.

use std::borrow::Cow;

use rumormill_contract::trace::{Record, Title};
use rumormill_contract::{Node, Protocol};

use super::caveats::{USE_FAIRNESS, dropped_messages, starved_timers};
use super::reconstruct::{ExecutionError, IdleTimers, InternedExecution};
use super::render::{RenderedStep, lines};
use crate::ModelPeer;
use crate::world::nodes::typed::TypedMachines;
use crate::world::{Application, ExecutionStep, Handled, World, WorldError};

/// A counterexample or witness: an execution of a world, step by step.
#[doc(alias("counterexample", "witness", "lasso"))]
pub struct Execution<X: Protocol<ModelPeer>> {
    /// The nodes before they start: first the original nodes, then one entry for each restart.
    pub beginning: Vec<Node<ModelPeer, X>>,
    /// The steps, in order.
    pub scenes: Vec<ExecutionStep<X>>,
    /// The nodes of `beginning`, each after its last step.
    pub end: Vec<Node<ModelPeer, X>>,
    /// If the execution ends in a cycle (a *lasso*), the index of the step at which the cycle
    /// begins.
    pub back_to: Option<usize>,
}

impl<X: Protocol<ModelPeer>> Execution<X> {
    /// The execution through these encoded states, beginning with an initial state. For a lasso,
    /// the state with the index `back_to` follows the last one.
    ///
    /// # Errors
    /// When the states are not a run of the world.
    pub fn of<A: Application<X>>(
        world: &World<X, A>,
        states: &[&[u8]],
        back_to: Option<usize>,
    ) -> Result<Self, ExecutionError> {
        let execution = world.engine.execution(states, back_to, IdleTimers::First)?;
        Ok(world.with_typed(|typed| typed.resolve_execution(&execution))?)
    }

    /// Builds an execution from the result of a search that merged equivalent states. Each entry of
    /// `classes` is the state that the search stored for one class of equivalent states.
    pub(crate) fn through<A: Application<X>>(
        world: &World<X, A>,
        classes: &[&[u8]],
        back_to: Option<usize>,
    ) -> Result<Self, ExecutionError> {
        let execution = world.engine.execution_through(classes, back_to, IdleTimers::All)?;
        Ok(world.with_typed(|typed| typed.resolve_execution(&execution))?)
    }

    /// The number of nodes, not counting restarts.
    #[must_use]
    pub fn places(&self) -> usize {
        node_count(&self.beginning)
    }

    /// Returns a numbered line for each step. For a lasso, notes are appended if a timer is
    /// starved, or if a full network drops a message.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let steps = rendered(&self.scenes);
        let Some(back_to) = self.back_to else { return lines(&steps, None) };
        let mut notes = starved_timers(&steps, back_to);
        notes.extend(dropped_messages(&steps));
        if !notes.is_empty() {
            notes.push(USE_FAIRNESS.into());
        }
        [lines(&steps, self.back_to), notes].concat()
    }

    /// The replayable trace of all nodes, from before their start to the end of the execution.
    #[must_use]
    pub fn trace(&self, title: &Title) -> Vec<u8> {
        trace_of(title, &self.beginning, &self.scenes, &self.end)
    }
}

pub(crate) fn node_count<X: Protocol<ModelPeer>>(nodes: &[Node<ModelPeer, X>]) -> usize {
    nodes.iter().filter(|node| node.me().life() == 0).count()
}

pub(crate) fn rendered<X: Protocol<ModelPeer>>(scenes: &[ExecutionStep<X>]) -> Vec<RenderedStep> {
    scenes.iter().map(RenderedStep::of).collect()
}

pub(crate) fn trace_of<X: Protocol<ModelPeer>>(
    title: &Title,
    beginning: &[Node<ModelPeer, X>],
    scenes: &[ExecutionStep<X>],
    end: &[Node<ModelPeer, X>],
) -> Vec<u8> {
    let mut trace = Vec::new();
    title.write(&mut trace);
    for node in beginning {
        Record::Begin(Cow::Borrowed(node)).write(&mut trace);
    }
    for step in scenes {
        // Skip a step during which the node crashed (`torn`). The trace records only steps that
        // were completed.
        let ExecutionStep::Acted { node, handled, torn: false, .. } = step else { continue };
        let number = beginning.iter().position(|other| other.me() == *node);
        let Some(node) = number.map(|number| number as u32) else { continue };
        for Handled { event, draws, effects, .. } in handled {
            let (event, draws) = (Cow::Borrowed(event), Cow::Borrowed(&draws[..]));
            Record::Step { node, event, draws, effects: effects.clone() }.write(&mut trace);
        }
    }
    for (node, state) in end.iter().enumerate() {
        let (node, state) = (node as u32, Cow::Borrowed(state));
        Record::End { node, state }.write(&mut trace);
    }
    trace
}

impl<X: Protocol<ModelPeer>, A: Application<X>> TypedMachines<X, A> {
    /// Resolves the interned values of an execution.
    pub(crate) fn resolve_execution(
        &mut self,
        execution: &InternedExecution,
    ) -> Result<Execution<X>, WorldError> {
        let mut scenes = Vec::with_capacity(execution.happened.len());
        for happened in &execution.happened {
            scenes.push(self.resolve_step(happened)?);
        }
        let (mut beginning, mut end) = (Vec::new(), Vec::new());
        for &(born, last) in &execution.lives {
            beginning.push(self.locals.value(born).node.clone());
            end.push(self.locals.value(last).node.clone());
        }
        Ok(Execution { beginning, scenes, end, back_to: execution.back_to })
    }
}
