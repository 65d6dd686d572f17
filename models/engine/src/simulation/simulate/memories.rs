//! Keeps the observers that a `ClusterCheck` has for each simulated node.

use rumormill_contract::{Effects, Node, Protocol};

use crate::watch::{Cause, Memory, Transition, Watch};

/// The memory of each node that has taken a step.
pub(super) struct Memories<X: Protocol<u32>> {
    watch: Watch<u32, X>,
    of_nodes: Vec<Memory>,
}

impl<X: Protocol<u32>> Memories<X> {
    /// Returns `None` if nothing watches the steps, which then need no copy of a node's state.
    pub(super) fn new(watch: Watch<u32, X>) -> Option<Self> {
        (!watch.is_empty()).then(|| Self { watch, of_nodes: Vec::new() })
    }

    pub(super) fn of(&self, node: u32) -> Option<&Memory> {
        self.of_nodes.get(node as usize)
    }

    /// Records the step that has led from the state `before` to `node`. The protocol `Y` is `X`, or a wrapper of `X`.
    pub(super) fn record<Y: Protocol<u32, Message = X::Message, Notice = X::Notice>>(
        &mut self,
        cause: Cause<'_, u32, X>,
        before: &X,
        node: &Node<u32, X>,
        effects: &Effects<u32, Y>,
    ) {
        let index = node.me() as usize;
        if index >= self.of_nodes.len() {
            self.of_nodes.resize(index + 1, self.watch.initial());
        }
        let effects = Vec::from_iter(effects.iter());
        let transition = Transition::new(node.me(), cause, [before, &node.protocol], &effects);
        self.watch.record(&mut self.of_nodes[index], &transition);
    }
}
