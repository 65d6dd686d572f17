//! The suite for rendezvous, in which nodes keep contacting their seed nodes so that separate
//! overlays merge. The model starts with two disconnected overlays whose views (neighbour lists)
//! are full.

use rumormill_contract::{Neighborhood, Node, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Fault, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::rendezvous::Rendezvous;

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;

type Machine = Rendezvous<ModelPeer>;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::rendezvous::Rendezvous<ModelPeer>;

const LINKED: &str = "a common seed links two overlays";

pub(super) fn suites() -> Vec<Suite> {
    let about = "rendezvous: two pairs with full views and a common seed, in rounds; two messages \
                 are lost";
    let bugs = [("calls_only_with_room", LINKED), ("admits_only_with_room", LINKED)];
    vec![Suite::new("rendezvous-4", about, islands::<Machine>).with_bugs(islands::<Seeded>, &bugs)]
}

/// Nodes 0 and 1 know each other, and so do 2 and 3. Node 0 is the seed of all.
fn islands<X: Protocol<ModelPeer>>() -> Case<X, ()> {
    let machine = Machine::new(Ticks(1), [ModelPeer(0)]);
    let node =
        |me| Node::new(Neighborhood::of(ModelPeer(me), [ModelPeer(me ^ 1)]), recast(&machine));
    let mut setting = Setting::new((0..4).map(node).collect(), (), Scheduler::Rounds);
    setting.faults.loss = Fault::AtMost(2);
    setting.stop = Some(Box::new(are_linked));
    Case {
        setting,
        properties: vec![Property::new(LINKED, PropertyKind::AlmostSurely, are_linked)],
    }
}

fn are_linked<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, ()>) -> bool {
    let island = |peer: &ModelPeer| peer.0 / 2;
    let mut views = at.locals().map(|local| &local.node.neighborhood);
    views.any(|view| view.peers().iter().any(|peer| island(peer) != island(&view.me())))
}
