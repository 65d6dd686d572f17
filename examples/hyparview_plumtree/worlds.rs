//! Small models and their properties. Both versions are checked in the same models.

use std::error::Error;

use rumormill::models::ModelPeer;
use rumormill::models::explore::{Property, PropertyKind};
use rumormill::models::world::{Fault, Scheduler, Setting, Witness, group};
use rumormill::seen::Memory;
use rumormill::{Neighborhood, Node, Ticks};

use crate::hyparview::{self, HyParView};
use crate::plumtree::{self, Broadcast, Plumtree};
use crate::{Checked, Version, check};

/// Timers wait until all messages have arrived or are lost. The messages of a step arrive in any
/// order.
const SCHEDULER: Scheduler = Scheduler::Prompt { in_flight: 1 };

pub(crate) fn all(version: Version) -> Result<Vec<Checked>, Box<dyn Error>> {
    Ok(vec![
        two_join(version)?,
        a_fourth_joins(version)?,
        broadcast_along_a_line(version)?,
        two_broadcasts(version)?,
    ])
}

/// Nodes 1 and 2 know node 0, and join at the same time.
fn two_join(version: Version) -> Result<Checked, Box<dyn Error>> {
    let contact = |me| (me > 0).then_some(ModelPeer(0));
    let nodes = (0..3).map(|me| member(version, me, &[], contact(me))).collect();
    let mut setting = Setting::new(nodes, (), SCHEDULER);
    setting.faults.loss = Fault::AtMost(1);
    check("nodes 1 and 2 join node 0, one message is lost", setting, &of_membership())
}

/// Nodes 0 to 2 know each other, so their active views are full. Node 3 joins.
fn a_fourth_joins(version: Version) -> Result<Checked, Box<dyn Error>> {
    let nodes = vec![
        member(version, 0, &[1, 2], Some(ModelPeer(1))),
        member(version, 1, &[0, 2], Some(ModelPeer(0))),
        member(version, 2, &[0, 1], Some(ModelPeer(0))),
        member(version, 3, &[], Some(ModelPeer(0))),
    ];
    let mut setting = Setting::new(nodes, (), SCHEDULER);
    setting.faults.loss = Fault::AtMost(1);
    check(
        "node 3 joins three nodes with full views, one message is lost",
        setting,
        &of_membership(),
    )
}

/// A node with an active view of two slots.
fn member(
    version: Version,
    me: u8,
    active: &[u8],
    contact: Option<ModelPeer>,
) -> Node<ModelPeer, HyParView<ModelPeer>> {
    let settings = hyparview::Settings {
        version,
        passive: 2,
        active_walk: 1,
        passive_walk: 0,
        shuffle: None,
        period: Ticks(1),
        timeout: 1,
    };
    let mut view = Neighborhood::new(ModelPeer(me), 2);
    for &peer in active {
        view.add(ModelPeer(peer)).expect("a view with room for two others");
    }
    Node::new(view, HyParView::new(settings, contact))
}

fn of_membership() -> Vec<Property<HyParView<ModelPeer>, ()>> {
    vec![
        Property::new("each node has a neighbour", PropertyKind::PossibleFromEverywhere, |at| {
            at.alive().all(|local| !local.node.neighborhood.peers().is_empty())
        }),
        Property::new("each link has two ends", PropertyKind::PossibleFromEverywhere, |at| {
            let view = |peer: ModelPeer| at.locals().nth(peer.index());
            at.alive().all(|one| {
                let mut others =
                    one.node.neighborhood.peers().iter().filter_map(|&peer| view(peer));
                others.all(|other| other.node.neighborhood.contains(&one.node.me()))
            })
        }),
        Property::new("the cluster becomes quiescent", PropertyKind::AgainIfFair, |at| {
            at.in_flight().next().is_none()
        }),
    ]
}

/// Node 1 is the only neighbour of nodes 0 and 2. Node 0 broadcasts a message.
fn broadcast_along_a_line(version: Version) -> Result<Checked, Box<dyn Error>> {
    let views: [&[u8]; 3] = [&[1], &[0, 2], &[1]];
    let views = (0..)
        .zip(views)
        .map(|(me, view)| Neighborhood::of(ModelPeer(me), view.iter().copied().map(ModelPeer)));
    let nodes = views.map(|view| Node::new(view, plumtree(version))).collect();
    let mut setting = Setting::new(nodes, Witness::default(), SCHEDULER);
    setting.faults.loss = Fault::AtMost(1);
    setting.first_requests = vec![(ModelPeer(0), Broadcast("a".into()))];
    check("a broadcast along a line of three nodes, one message is lost", setting, &of_broadcast(1))
}

/// Nodes 0 to 2 are neighbours. Nodes 0 and 1 broadcast a message each, at the same time.
fn two_broadcasts(version: Version) -> Result<Checked, Box<dyn Error>> {
    let nodes = group(3, &plumtree(version));
    let mut setting = Setting::new(nodes, Witness::default(), SCHEDULER);
    setting.first_requests =
        vec![(ModelPeer(0), Broadcast("a".into())), (ModelPeer(1), Broadcast("b".into()))];
    check("two broadcasts in a triangle, messages are reordered", setting, &of_broadcast(2))
}

fn plumtree(version: Version) -> Plumtree<ModelPeer> {
    Plumtree::new(plumtree::Settings {
        version,
        timeout: Ticks(1),
        answer: Ticks(1),
        period: Ticks(1),
        memory: Memory { origins: 2, forget_after: None },
        max_payload: 1,
    })
}

/// The alias names the types of the world, so the closures need no annotation.
type OfBroadcast = Property<Plumtree<ModelPeer>, Witness>;

/// The properties of a model with `messages` broadcasts.
fn of_broadcast(messages: usize) -> Vec<OfBroadcast> {
    vec![
        OfBroadcast::new("no node delivers a message twice", PropertyKind::Always, |at| {
            at.locals()
                .all(|local| local.application.delivered.iter().all(|(_, times)| *times == 1))
        }),
        OfBroadcast::new(
            "each node delivers each message",
            PropertyKind::PossibleFromEverywhere,
            move |at| at.locals().all(|local| local.application.delivered.len() == messages),
        ),
        OfBroadcast::new(
            "eager links lead from each node to all others",
            PropertyKind::PossibleFromEverywhere,
            |at| {
                let nodes = at.locals().map(|local| &local.node);
                let links = nodes.map(|node| node.protocol.eager(&node.neighborhood));
                is_connected(&links.collect::<Vec<_>>())
            },
        ),
    ]
}

/// Whether the graph is strongly connected. `links[i]` holds the links of node `i`.
fn is_connected(links: &[Vec<ModelPeer>]) -> bool {
    (0..links.len()).all(|start| {
        let (mut reached, mut next) = (vec![start], 0);
        while let Some(&node) = reached.get(next) {
            next += 1;
            for peer in links[node].iter().map(|peer| peer.index()) {
                if !reached.contains(&peer) {
                    reached.push(peer);
                }
            }
        }
        reached.len() == links.len()
    })
}
