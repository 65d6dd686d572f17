//! A failure detector without mistakes, which tells the nodes of a simulation about their crashed neighbours.

use std::convert::identity;

use rumormill_contract::{
    Change, Context, Effects, Event, Node, Pending, Protocol, Randomness, Route, Wiring,
};
use serde::{Deserialize, Serialize};

use super::{Observer, Simulation};
use crate::lists::shuffle;
use crate::watch::Cause;

impl<X: Protocol<u32>> Simulation<X> {
    /// Removes each crashed peer from the view of a node, whose protocol gets a [`Change::Down`] for it. Each
    /// report is a step of its own, and their order is random. Does nothing if the node is not alive.
    pub fn report_crashes(&mut self, node: u32, observer: &mut dyn Observer<X>) {
        let mut crashed = Vec::from_iter(self.crashed_neighbors(node));
        shuffle(&mut crashed, |outcomes| self.fault_draws.below(outcomes));
        let mut effects = Effects::new();
        for peer in crashed {
            // The protocol may have removed this peer when it learnt of an earlier crash.
            if !self.view(node).contains(&peer) {
                continue;
            }
            self.driver.tally.reports += 1;
            self.group.replace(node, |Node { neighborhood, protocol }| {
                let watched = self.memories.as_mut().map(|memories| (memories, protocol.clone()));
                let mut wrapped = Node::new(neighborhood, Reported(protocol));
                wrapped.handle(Event::Request(peer), &mut self.draws, &mut effects);
                let after = Node::new(wrapped.neighborhood, wrapped.protocol.0);
                if let Some((memories, before)) = watched {
                    memories.record(Cause::Change(Change::Down(peer)), &before, &after, &effects);
                }
                after
            });
            self.driver.handle(&mut effects, &mut self.group, node, observer);
        }
    }

    /// Whether the view of a live node holds a crashed peer.
    #[doc(hidden)]
    pub fn has_unreported_crashes(&self) -> bool {
        (0..self.group.born()).any(|node| self.crashed_neighbors(node).next().is_some())
    }

    fn crashed_neighbors(&self, node: u32) -> impl Iterator<Item = u32> {
        let has_crashed = |&peer: &u32| peer < self.group.born() && !self.group.is_alive(peer);
        self.view(node).iter().copied().filter(has_crashed)
    }

    /// The neighbours of a node; none if it is not alive.
    fn view(&self, node: u32) -> &[u32] {
        self.group.node(node).map_or(&[], |it| it.neighborhood.peers())
    }
}

/// Wraps a protocol for the one step in which a crash is reported. A `Node` has no event for that, so the crashed
/// peer comes as a request of the wrapper.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Reported<X>(X);

impl<X: Protocol<u32>> Protocol<u32> for Reported<X> {
    type Message = X::Message;
    type Timer = X::Timer;
    type Request = u32;
    type Notice = X::Notice;

    fn on_request(&mut self, context: &mut Context<'_, u32, Self>, crashed: u32) {
        context.remove_failed(crashed);
    }

    fn on_neighbor(&mut self, context: &mut Context<'_, u32, Self>, change: Change<u32>) {
        let wiring = Wiring { message: identity, timer: identity, route: Route::Application };
        context.layer(&mut Pending::new(), wiring, |context| self.0.on_neighbor(context, change));
    }

    fn on_message(&mut self, _: &mut Context<'_, u32, Self>, _: u32, _: X::Message) {
        unreachable!("the wrapper is removed before the node's next step");
    }
}
