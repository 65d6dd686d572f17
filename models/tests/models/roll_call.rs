//! A small protocol for the tests of partitions, durable restarts and random runs.

use std::sync::Arc;

use rumormill_contract::{Context, Never, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Limits, Property, explore};
use rumormill_engine::stateright::{Search, SharedModel, second_opinion};
use rumormill_engine::world::{Scheduler, Setting, Snapshot, World, group};
use serde::{Deserialize, Serialize};

/// Calls all neighbours when it is asked to. Each answers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(crate) struct RollCall {
    /// The number of this node's latest call.
    pub calls: u8,
    /// The highest call number that this node has received.
    pub heard: u8,
    /// The number of answers that this node has received.
    pub answers: u8,
    /// Whether the node calls again in each period until it has an answer.
    pub repeats: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(crate) enum Message {
    Call(u8),
    Here,
}

impl Protocol<ModelPeer> for RollCall {
    type Message = Message;
    type Timer = ();
    type Request = ();
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        (self.calls, self.answers) = (self.calls + 1, 0);
        self.on_timer(context, ());
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        if self.answers == 0 {
            let all = context.neighborhood().peers().to_vec();
            context.send(Message::Call(self.calls), &all);
            if self.repeats {
                context.set_timer(Ticks(2), ());
            }
        }
    }

    fn on_message(
        &mut self,
        context: &mut Context<'_, ModelPeer, Self>,
        from: ModelPeer,
        message: Message,
    ) {
        match message {
            Message::Call(number) => {
                self.heard = self.heard.max(number);
                context.send(Message::Here, &[from]);
            }
            Message::Here => {
                let neighbors = context.neighborhood().peers().len() as u8;
                self.answers = neighbors.min(self.answers + 1);
            }
        }
    }
}

pub(crate) type Claim = Property<RollCall, ()>;
pub(crate) type At<'a> = Snapshot<'a, RollCall, ()>;

/// Node 0 calls once, at its start. The network drops nothing by itself.
pub(crate) fn calling(nodes: u8, repeats: bool) -> Setting<RollCall, ()> {
    let machines = group(nodes, &RollCall { repeats, ..RollCall::default() });
    let scheduler = Scheduler::Prompt { in_flight: 1 };
    Setting { first_requests: vec![(ModelPeer(0), ())], ..Setting::new(machines, (), scheduler) }
}

/// The state of node 0.
pub(crate) fn caller<'a>(at: &'a At<'_>) -> &'a RollCall {
    &at.locals().next().expect("a node").node.protocol
}

/// No node has heard of a call that node 0 does not know to have made.
pub(crate) fn none_is_ahead(at: &At<'_>) -> bool {
    at.locals().all(|local| local.node.protocol.heard <= caller(at).calls)
}

/// Returns the number of states and the verdicts. Asserts that stateright agrees, and that each
/// kind of fault occurs.
pub(crate) fn judged(world: World<RollCall, ()>, properties: Vec<Claim>) -> (u32, Vec<bool>) {
    let explored = explore(&world, &properties, Limits::default()).expect("a small world");
    assert!(world.every_fault_struck());
    let states = explored.graph.states();
    let judged = SharedModel { world: Arc::new(world), properties: Arc::new(properties) };
    for search in [Search::Breadth, Search::Depth] {
        assert!(second_opinion(&judged, search).agrees(states as usize, &explored.verdicts));
    }
    (states, explored.verdicts.iter().map(|verdict| verdict.holds).collect())
}
