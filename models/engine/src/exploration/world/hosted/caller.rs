//! The modelled application above a hosted node. It awaits the answers to calls, and [watches](crate::watch) the
//! protocol's steps.

use rumormill_contract::{CallId, Effect, Event, Node, Protocol};

use super::{HostedNode, Input};
use crate::ModelPeer;
use crate::watch::{Cause, Memory, Transition, Watch};
use crate::world::Application;

/// The modelled application. Its state for each node is the [`Memory`] of that node's steps.
pub struct Caller<X: Protocol<ModelPeer>> {
    /// Finds the call that a notice answers.
    pub answered: fn(&X::Notice) -> Option<CallId>,
    /// The step properties and the observers.
    pub watch: Watch<ModelPeer, X>,
    /// Whether a restarted node reads a disk, which counts as a step.
    pub has_disks: bool,
}

type Nodes<'a, X> = [&'a Node<ModelPeer, HostedNode<X>>; 2];

impl<X: Protocol<ModelPeer>> Caller<X> {
    /// The protocol's states in a step that is to be watched. After a panic, the state may be half updated.
    fn watched_states<'a>(&self, [before, after]: Nodes<'a, X>) -> Option<[&'a X; 2]> {
        let is_watched = !self.watch.is_empty() && after.protocol.misbehavior.is_none();
        is_watched.then_some([&before.protocol.protocol, &after.protocol.protocol])
    }
}

impl<X: Protocol<ModelPeer>> Application<HostedNode<X>> for Caller<X> {
    type State = Memory;

    /// Hands the answer to a call back to the node, so that the node records it.
    fn on_effect(
        &self,
        _: ModelPeer,
        _: &mut Memory,
        effect: &Effect<'_, ModelPeer, HostedNode<X>>,
    ) -> Vec<Input<X>> {
        let Effect::Notify(notice) = effect else { return Vec::new() };
        Vec::from_iter((self.answered)(notice).map(|call| Input::Answer(call, notice.clone())))
    }

    fn initial(&self) -> Memory {
        self.watch.initial()
    }

    fn on_step(
        &self,
        memory: &mut Memory,
        nodes: Nodes<'_, X>,
        event: &Event<ModelPeer, HostedNode<X>>,
        effects: &[Effect<'_, ModelPeer, HostedNode<X>>],
    ) {
        let Some(states) = self.watched_states(nodes) else { return };
        let mut record = |cause: Cause<'_, ModelPeer, X>| {
            self.watch.record(memory, &Transition::new(nodes[0].me(), cause, states, effects));
        };
        match event.clone() {
            Event::Start => record(Cause::Event(&Event::Start)),
            Event::Message { from, message } => {
                record(Cause::Event(&Event::Message { from, message }));
            }
            Event::Timer(timer) => record(Cause::Event(&Event::Timer(timer))),
            Event::Request(Input::Request(request) | Input::Call(request, _)) => {
                record(Cause::Event(&Event::Request(request)));
            }
            Event::Request(Input::Change(change)) => record(Cause::Change(change)),
            // These inputs run no handler of the protocol.
            Event::Request(Input::Answer(..) | Input::Lost(_) | Input::View(_)) => {}
        }
    }

    fn on_recovery(&self, memory: &Memory, nodes: Nodes<'_, X>) -> Memory {
        let mut memory = memory.clone();
        if let Some(states) = self.watched_states(nodes).filter(|_| self.has_disks) {
            self.watch.record(&mut memory, &Transition::recovery(nodes[1].me(), states));
        }
        memory
    }
}
