//! Helpers for the suites of overlay protocols: building nodes with given views (lists of
//! neighbours), and checking those views.

use rumormill_contract::{Neighborhood, Node, Protocol};
use rumormill_engine::ModelPeer;
use rumormill_engine::simulate::Graph;
use rumormill_engine::world::{Application, Snapshot};
use serde::Serialize;

use super::recast;

/// Nodes with these views, each with `capacity` slots.
pub(crate) fn with_views<X: Protocol<ModelPeer>>(
    views: &[&[u8]],
    capacity: u32,
    protocol: &impl Serialize,
) -> Vec<Node<ModelPeer, X>> {
    let machine = |(me, view): (usize, &&[u8])| {
        let mut neighborhood = Neighborhood::new(ModelPeer(me as u8), capacity);
        for &peer in *view {
            let _fits = neighborhood.add(ModelPeer(peer));
        }
        Node::new(neighborhood, recast(protocol))
    };
    views.iter().enumerate().map(machine).collect()
}

/// Whether the views of the live nodes form a weakly connected graph. `in_flight` lists the peers
/// that a message carries; these count as neighbours of the message's receiver.
pub(crate) fn connected<X: Protocol<ModelPeer>, A: Application<X>>(
    at: &Snapshot<'_, X, A>,
    in_flight: impl Fn(&X::Message) -> Vec<ModelPeer>,
) -> bool {
    let alive: Vec<ModelPeer> = at.alive().map(|local| local.node.me()).collect();
    let index = |peer| alive.iter().position(|&other| other == peer);
    let mut lists = vec![Vec::new(); alive.len()];
    let mut link = |from, to| {
        if let (Some(from), Some(to)) = (index(from), index(to)) {
            lists[from].push(to as u32);
        }
    };
    for Node { neighborhood, .. } in at.alive().map(|local| &local.node) {
        neighborhood.peers().iter().for_each(|&peer| link(neighborhood.me(), peer));
    }
    for (to, _, message) in at.in_flight() {
        in_flight(message).into_iter().for_each(|peer| link(to, peer));
    }
    Graph::from_lists(&lists).components().len() <= 1
}

/// Whether the view is within its capacity.
pub(crate) fn is_within_bounds(view: &Neighborhood<ModelPeer>) -> bool {
    view.peers().len() as u32 <= view.capacity()
}

/// Whether the view contains exactly `peers`.
pub(crate) fn contains_exactly(view: &Neighborhood<ModelPeer>, peers: &[ModelPeer]) -> bool {
    peers.len() == view.peers().len() && peers.iter().all(|peer| view.contains(peer))
}

/// Whether every view is full.
pub(crate) fn all_full<X: Protocol<ModelPeer>, A: Application<X>>(at: &Snapshot<'_, X, A>) -> bool {
    at.locals().all(|local| local.node.neighborhood.room() == 0)
}

/// Whether the views of live nodes contain only live nodes.
pub(crate) fn none_dead<X: Protocol<ModelPeer>, A: Application<X>>(
    at: &Snapshot<'_, X, A>,
) -> bool {
    let mut known = at.alive().flat_map(|local| local.node.neighborhood.peers());
    known.all(|&peer| at.is_alive(peer))
}
