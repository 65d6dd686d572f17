//! Records the steps of a state machine in a trace.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use rumormill_contract::trace::{Budget, Record};
use rumormill_contract::{Effects, Event, Node, Protocol, Randomness, SocketPeer};

use super::Recording;

/// Records the trace of one state machine. [Finishing](TraceRecorder::finish) it after any step
/// yields a trace that can be replayed.
pub(super) struct TraceRecorder {
    trace: Vec<u8>,
    pub(super) budget: Budget,
    full: bool,
}

/// The index of the node in the trace. A driver records only one node.
const NODE: u32 = 0;

impl TraceRecorder {
    /// Begins a trace with the current state.
    pub(super) fn new<X: Protocol<SocketPeer>>(
        recording: &Recording,
        node: &Node<SocketPeer, X>,
    ) -> Self {
        let mut trace = Vec::new();
        recording.title.write(&mut trace);
        Record::Begin(Cow::Borrowed(node)).write(&mut trace);
        let budget = Budget::new(recording.limit.saturating_sub(trace.len()));
        Self { trace, budget, full: false }
    }

    /// Passes an event to the state machine. Returns whether the step was recorded.
    pub(super) fn step<X: Protocol<SocketPeer>>(
        &mut self,
        node: &mut Node<SocketPeer, X>,
        event: Event<SocketPeer, X>,
        random: &mut dyn Randomness,
        effects: &mut Effects<SocketPeer, X>,
    ) -> bool {
        if self.full {
            node.handle(event, random, effects);
            return false;
        }
        let before = self.trace.len();
        node.handle_recorded(NODE, event, random, effects, &mut self.trace);
        self.budget.spend(self.trace.len() - before);
        if self.budget.left() == 0 {
            self.end(node);
        }
        true
    }

    /// Ends the trace and returns it.
    pub(super) fn finish<X: Protocol<SocketPeer>>(mut self, node: &Node<SocketPeer, X>) -> Vec<u8> {
        if !self.full {
            self.end(node);
        }
        self.trace
    }

    fn end<X: Protocol<SocketPeer>>(&mut self, node: &Node<SocketPeer, X>) {
        Record::End { node: NODE, state: Cow::Borrowed(node) }.write(&mut self.trace);
        self.full = true;
    }
}
