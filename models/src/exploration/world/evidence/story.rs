//! A compatibility wrapper that prints executions in the wording used up to early 0.1.0. Programs
//! written for those releases may depend on the exact text.

use rumormill_core::trace::Title;
use rumormill_core::{Node, Protocol};

use super::execution::{node_count, rendered, trace_of};
use super::render::lines;
use crate::ModelPeer;
use crate::world::{Application, Execution, ExecutionError, ExecutionStep, World};

/// An [`Execution`] that prints "is asked for" instead of "gets request", and "tells" instead of
/// "notifies".
pub struct Story<X: Protocol<ModelPeer>> {
    /// As [`Execution::beginning`].
    pub beginning: Vec<Node<ModelPeer, X>>,
    /// As [`Execution::scenes`].
    pub scenes: Vec<ExecutionStep<X>>,
    /// As [`Execution::end`].
    pub end: Vec<Node<ModelPeer, X>>,
    /// As [`Execution::back_to`].
    pub back_to: Option<usize>,
}

impl<X: Protocol<ModelPeer>> Story<X> {
    pub(crate) fn new(Execution { beginning, scenes, end, back_to }: Execution<X>) -> Self {
        Self { beginning, scenes, end, back_to }
    }

    /// As [`Execution::of`].
    pub fn of<A: Application<X>>(
        world: &World<X, A>,
        states: &[&[u8]],
        back_to: Option<usize>,
    ) -> Result<Self, ExecutionError> {
        Execution::of(world, states, back_to).map(Self::new)
    }

    /// As [`Execution::places`].
    #[must_use]
    pub fn places(&self) -> usize {
        node_count(&self.beginning)
    }

    /// As [`Execution::lines`], in the earlier wording.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let reword = |line: String| {
            line.replace(" gets request ", " is asked for ").replace("; notifies ", "; tells ")
        };
        lines(&rendered(&self.scenes), self.back_to).into_iter().map(reword).collect()
    }

    /// As [`Execution::trace`].
    #[must_use]
    pub fn trace(&self, title: &Title) -> Vec<u8> {
        trace_of(title, &self.beginning, &self.scenes, &self.end)
    }
}
