//! The possible results of an event at an actor, over all draws and all orders of the node's view.
//!
//! Choosing the order at the start would multiply the states, although most protocols do not depend on it. So a
//! state keeps each order that can have led to it, and splits only when two orders give different results.

use std::collections::BTreeSet;

use rumormill_contract::{Effect, Effects, Event, Node, Protocol};

use super::ActorState;
use crate::ModelPeer;
use crate::draws::every_branch;
use crate::world::nodes::orders::reorder_view;
use crate::world::nodes::ranges::Shortest;

/// The effects of a step, in a form that does not show the order of the view.
#[derive(PartialEq)]
pub(super) struct Output<X: Protocol<ModelPeer>> {
    /// The messages by receiver. Those to one receiver are in the order of sending.
    pub(super) sends: Vec<(ModelPeer, X::Message)>,
    /// The timers that are armed after the step.
    pub(super) timers: BTreeSet<X::Timer>,
    pub(super) notices: Vec<X::Notice>,
}

/// One possible result of an event.
pub(super) struct Outcome<X: Protocol<ModelPeer>> {
    /// The node, whose view is sorted.
    pub(super) node: Node<ModelPeer, X>,
    pub(super) output: Output<X>,
    /// The orders that the view can have after this result.
    pub(super) orders: BTreeSet<Vec<ModelPeer>>,
}

/// The distinct results of the event.
pub(super) fn outcomes<X: Protocol<ModelPeer>>(
    state: &ActorState<X>,
    event: &Event<ModelPeer, X>,
) -> Vec<Outcome<X>> {
    let mut merged: Vec<Outcome<X>> = Vec::new();
    for outcome in state.orders.iter().flat_map(|order| in_order(state, order, event)) {
        let is_alike =
            |it: &&mut Outcome<X>| it.node == outcome.node && it.output == outcome.output;
        match merged.iter_mut().find(is_alike) {
            Some(known) => known.orders.extend(outcome.orders),
            None => merged.push(outcome),
        }
    }
    merged
}

/// The timers that are armed when the handler of this event begins.
pub(super) fn timers_before<X: Protocol<ModelPeer>>(
    state: &ActorState<X>,
    event: &Event<ModelPeer, X>,
) -> BTreeSet<X::Timer> {
    let mut timers = state.timers.clone();
    if let Event::Timer(fired) = event {
        timers.remove(fired);
    }
    timers
}

/// The results with one order of the view, one for each sequence of draws.
fn in_order<X: Protocol<ModelPeer>>(
    state: &ActorState<X>,
    order: &[ModelPeer],
    event: &Event<ModelPeer, X>,
) -> Vec<Outcome<X>> {
    let mut before = state.node.clone();
    reorder_view(&mut before.neighborhood, order);
    let branches = every_branch(|random| {
        let mut node = before.clone();
        let mut effects = Effects::new();
        node.handle(event.clone(), &mut Shortest::new(random), &mut effects);
        let orders = BTreeSet::from([node.neighborhood.peers().into()]);
        reorder_view(&mut node.neighborhood, &[]);
        Outcome { node, output: output(effects, timers_before(state, event)), orders }
    });
    match branches {
        Ok(branches) => branches.into_iter().map(|branch| branch.value).collect(),
        Err(error) => panic!("{} cannot handle {event:?}: {error}", before.me()),
    }
}

fn output<X: Protocol<ModelPeer>>(
    mut effects: Effects<ModelPeer, X>,
    timers: BTreeSet<X::Timer>,
) -> Output<X> {
    let mut output = Output { sends: Vec::new(), timers, notices: Vec::new() };
    for effect in effects.drain() {
        match effect {
            Effect::Send { to, message } => {
                output.sends.extend(to.iter().map(|peer| (*peer, message.clone())));
            }
            Effect::Arm { timer, .. } => _ = output.timers.insert(timer),
            Effect::Disarm { timer } => _ = output.timers.remove(&timer),
            Effect::Notify(notice) => output.notices.push(notice),
        }
    }
    output.sends.sort_by_key(|(to, _)| *to);
    output
}
