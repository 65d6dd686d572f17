//! Neighbours that fail in the same step: their order makes no difference.

use rumormill_contract::{Context, Neighborhood, Never, Node, Protocol};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Limits, Property, PropertyKind, explore};
use rumormill_engine::world::{Scheduler, Setting, World};
use serde::{Deserialize, Serialize};

/// Removes all its neighbours as failed when it is asked to.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Remover;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct RemoveAll;

impl Protocol<ModelPeer> for Remover {
    type Message = Never;
    type Timer = Never;
    type Request = RemoveAll;
    type Notice = Never;

    fn on_message(&mut self, _: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, message: Never) {
        match message {}
    }

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, RemoveAll: RemoveAll) {
        for peer in context.neighborhood().peers().to_vec() {
            assert!(context.remove_failed(peer));
        }
    }
}

/// Four nodes. Node 0 knows 1 and 2, has room for two, and remembers these failures.
fn setting(remembered: &[u8]) -> Setting<Remover, ()> {
    let node = |me: u8| {
        let mut view = Neighborhood::new(ModelPeer(me), 2);
        for &peer in remembered.iter().filter(|_| me == 0) {
            view.add(ModelPeer(peer)).expect("an empty view");
            assert!(view.remove_failed(&ModelPeer(peer)));
        }
        for peer in (1..=2).filter(|&peer| peer != me) {
            view.add(ModelPeer(peer)).expect("room for two");
        }
        Node::new(view, Remover)
    };
    let scheduler = Scheduler::Asynchronous { in_flight: 1 };
    let requests = vec![(ModelPeer(0), RemoveAll)];
    Setting { requests, unordered: true, ..Setting::new((0..4).map(node).collect(), (), scheduler) }
}

/// With room for two failures, the earlier one of node 3 is forgotten, whatever the order of the others.
#[test]
fn two_failures_in_one_step_are_accepted_in_any_order() {
    for remembered in [&[][..], &[3]] {
        let world = World::new(setting(remembered)).expect("a small world");
        let remembers_both = Property::new("both are remembered", PropertyKind::Sometimes, |at| {
            let node = at.locals().next().map(|local| &local.node.neighborhood);
            node.is_some_and(|view| {
                view.failed().len() == 2
                    && [1, 2].iter().all(|&peer| view.has_failed(&ModelPeer(peer)))
            })
        });
        let exploration = explore(&world, &[remembers_both], Limits::default());
        let exploration = exploration.expect("the order of failures does not matter");
        assert!(exploration.verdicts[0].holds);
        assert_eq!(exploration.graph.states(), 2);
    }
}
