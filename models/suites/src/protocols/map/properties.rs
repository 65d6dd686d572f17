//! The model-checked properties of the replicated map. They compare each replica with the record of
//! writes that the [test harness](Host) keeps.

use std::sync::Arc;

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Local, Snapshot};
use rumormill_protocols::protocols::map::Replica;

use super::host::{Host, Version};

pub(super) const KEPT: &str = "a replica loses a write that it has seen only to one that wins";
pub(super) const ORDERED: &str = "a write wins over every write of its key that its node has seen";
pub(super) const GONE: &str = "a version that a node knows to be deleted or replaced never returns";
pub(super) const CONVERGED: &str = "the replicas of the running nodes are equal";
pub(super) const PURGED: &str = "no running node holds a tombstone";
pub(super) const COMPLETE: &str = "a synchronised replica that does not lag has every due write";
pub(super) const COMPARED: &str = "a node that insists on a comparison finishes a pass";
pub(super) const SHARED: &str = "the writes of a full replica reach one that has capacity";

pub(super) type At<'a, X> = Snapshot<'a, Host<X>, ()>;

/// Returns the properties whose descriptions are listed in `claims`.
pub(super) fn properties<X: Protocol<ModelPeer>>(claims: &[&str]) -> Vec<Property<Host<X>, ()>> {
    let mut properties = vec![
        Property::new(KEPT, PropertyKind::Always, is_kept),
        Property::new(ORDERED, PropertyKind::Always, is_ordered),
        Property::new(GONE, PropertyKind::Always, is_gone),
        Property::new(CONVERGED, PropertyKind::AgainIfFair, |at| {
            let running: Vec<_> = summaries(at).filter(|it| it.is_alive).collect();
            running.array_windows().all(|[one, other]| one.replica == other.replica)
        }),
        Property::new(PURGED, PropertyKind::AgainIfFair, |at| {
            summaries(at).all(|it| !it.is_alive || it.replica.tombstones() == 0)
        }),
        Property::new(COMPLETE, PropertyKind::Always, |at| {
            let mut complete = summaries(at).filter(|it| it.is_synchronized && !it.is_lagging);
            complete.all(|it| writes(at).all(|write| it.replica.seen().contains(write.dot)))
        }),
        Property::new(COMPARED, PropertyKind::Surely, |at: &At<'_, X>| {
            at.locals().next().is_some_and(|local| local.node.protocol.passes > 0)
        }),
        Property::new(SHARED, PropertyKind::AlmostSurely, |at| {
            summaries(at).any(|it| writes(at).all(|write| it.replica.seen().contains(write.dot)))
        }),
    ];
    properties.retain(|property| claims.contains(&property.name));
    properties
}

/// The part of a node's state that the properties need, computed once for each local state.
struct NodeSummary {
    replica: Replica,
    is_alive: bool,
    holds_dead: bool,
    is_synchronized: bool,
    is_lagging: bool,
}

fn summaries<X: Protocol<ModelPeer>>(at: &At<'_, X>) -> impl Iterator<Item = Arc<NodeSummary>> {
    at.of_each(|local: &Local<Host<X>, ()>| {
        let host = &local.node.protocol;
        let map = host.map();
        let replica = map.replica().clone();
        let holds_dead = replica.entries(&[]).any(|entry| host.dead.contains(&entry.dot()));
        NodeSummary {
            replica,
            is_alive: local.alive,
            holds_dead,
            is_synchronized: map.is_synchronized(),
            is_lagging: map.is_lagging(),
        }
    })
}

fn writes<'a, X: Protocol<ModelPeer>>(at: &'a At<'_, X>) -> impl Iterator<Item = &'a Version> {
    at.locals().flat_map(|local| &local.node.protocol.writes)
}

/// Whether each replica holds every write that it has seen, or a write that supersedes it.
///
/// A write is exempt if any node has made a delete that supersedes it. The replica may have purged
/// the delete's tombstone, and then holds nothing for that key.
fn is_kept<X: Protocol<ModelPeer>>(at: &At<'_, X>) -> bool {
    let is_deleted = |write: &Version| {
        writes(at).any(|it| it.is_delete && it.key == write.key && it.rank() >= write.rank())
    };
    summaries(at).all(|view| {
        writes(at).filter(|write| view.replica.seen().contains(write.dot)).all(|write| {
            let held = view.replica.get(write.key.as_bytes());
            held.is_some_and(|it| (it.stamp(), it.dot()) >= write.rank()) || is_deleted(write)
        })
    })
}

fn is_ordered<X: Protocol<ModelPeer>>(at: &At<'_, X>) -> bool {
    writes(at).all(|later| writes(at).all(|it| later.rank() > it.rank() || !later.follows(it)))
}

fn is_gone<X: Protocol<ModelPeer>>(at: &At<'_, X>) -> bool {
    summaries(at).all(|it| !it.holds_dead)
}
