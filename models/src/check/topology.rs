//! The initial views of a protocol that keeps its own neighbours, such as an overlay or peer sampling.

use std::collections::BTreeSet;
use std::fmt;
use std::iter::repeat_with;
use std::sync::Arc;

use rumormill_contract::{Neighborhood, Peer, Protocol, Randomness};
use rumormill_engine::ModelPeer;
use rumormill_engine::lists::shuffle;
use rumormill_engine::simulate::{below, seeded};
use rumormill_engine::world::hosted::FirstView;

use super::rounds::catching;
use super::{CheckError, ClusterCheck};

/// An arbitrary constant that makes a simulation's random views independent of its other draws.
const STREAM: u64 = 0x7669_6577 << 32;

/// The most nodes whose complete views a simulation shuffles. That takes quadratic time and memory.
pub(super) const MAX_SHUFFLED_NODES: u32 = 100;

/// The views with which the nodes of a check start; see [`ClusterCheck::topology`].
///
/// A *view* is a node's list of neighbours. Nodes are numbered from 0. Only [`random`](Self::random) draws the
/// order within a view; the other topologies keep the order in which they list the peers.
#[derive(Clone)]
pub struct Topology(Shape);

#[derive(Clone)]
enum Shape {
    Listed(Arc<dyn Fn(u32, u32) -> Vec<u32> + Send + Sync>),
    Random { size: u32 },
}

impl Topology {
    /// Each node knows the next `successors` nodes of a ring, or all others if there are fewer.
    #[must_use]
    pub fn ring(successors: u32) -> Self {
        Self::from_fn(move |node, nodes| {
            (1..=successors.min(nodes - 1)).map(|step| (node + step) % nodes).collect()
        })
    }

    /// Each node knows only node 0, the seed. The seed knows no node.
    #[must_use]
    pub fn star() -> Self {
        Self::from_fn(|node, _| Vec::from_iter((node > 0).then_some(0)))
    }

    /// Each node knows `size` others, or all others if there are fewer. They are drawn uniformly, and
    /// so is their order in the view.
    ///
    /// `explore` covers all such views, and `exact` averages over them. If the orders matter and are too many,
    /// the result says that it has tried only one. `simulate` draws the views anew for each seed.
    #[must_use]
    pub fn random(size: u32) -> Self {
        Self(Shape::Random { size })
    }

    /// The function gets the number of a node and the size of the cluster, and returns that node's view.
    #[must_use]
    pub fn from_fn(view: impl Fn(u32, u32) -> Vec<u32> + Send + Sync + 'static) -> Self {
        Self(Shape::Listed(Arc::new(view)))
    }
}

impl fmt::Debug for Topology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Topology").finish_non_exhaustive()
    }
}

impl<P: Peer, X: Protocol<P>> ClusterCheck<P, X> {
    /// Lets the protocol keep its own neighbours, as it does in a
    /// [`Driver`](rumormill_protocols::driver::Driver). Each node starts with its view of the topology, and can
    /// hold up to `capacity` peers. No member list feeds the views, and predicates can
    /// [see](crate::ClusterState::views) them.
    ///
    /// A restarted node begins with such a view again, which names the first process of each peer.
    /// [`false_suspicions`](Self::false_suspicions) and [`new_addresses`](Self::new_addresses) are off unless you
    /// set them. `stress` refuses the check.
    #[doc(alias("overlay", "views", "degree"))]
    pub fn topology(mut self, topology: Topology, capacity: u32) -> Self {
        self.overlay = Some(Overlay { topology, capacity });
        self.hosting.is_overlay = true;
        self.with_dependent_defaults()
    }
}

/// The first views of a simulation without a topology, in which each node knows all others.
pub(super) fn complete_views(nodes: u32, seed: u64) -> Vec<Neighborhood<u32>> {
    let rotations = Neighborhood::complete(0..nodes);
    if nodes > MAX_SHUFFLED_NODES {
        return rotations.collect();
    }
    let mut source = seeded(seed ^ STREAM);
    let shuffled = |view: Neighborhood<u32>| {
        let mut peers = view.peers().to_vec();
        shuffle(&mut peers, |outcomes| source.below(outcomes));
        Neighborhood::of(view.me(), peers)
    };
    rotations.map(shuffled).collect()
}

/// A topology, with the capacity of its views.
#[derive(Clone)]
pub(super) struct Overlay {
    topology: Topology,
    capacity: u32,
}

impl Overlay {
    /// The size of a random view, in a cluster with enough nodes. It is 0 if the user lists the views.
    pub(super) fn random_size(&self) -> u32 {
        if let Shape::Random { size } = self.topology.0 { size } else { 0 }
    }

    /// The first view of each node of a model.
    pub(super) fn first_views(&self, nodes: u8) -> Result<Vec<FirstView>, CheckError> {
        let first_view = |node: u8| {
            let view = self.view(node.into(), nodes.into(), &mut |size| {
                (0..nodes.into()).filter(|it| *it != u32::from(node)).take(size).collect()
            })?;
            let candidates = match self.topology.0 {
                Shape::Listed(_) => view.peers().iter().map(|it| ModelPeer(*it as u8)).collect(),
                Shape::Random { .. } => {
                    (0..nodes).filter(|it| *it != node).map(ModelPeer).collect()
                }
            };
            Ok(FirstView { candidates, size: view.peers().len(), capacity: self.capacity })
        };
        catching(|| (0..nodes).map(first_view).collect())
    }

    /// The first view of each node of a simulation.
    pub(super) fn draw(&self, nodes: u32, seed: u64) -> Result<Vec<Neighborhood<u32>>, CheckError> {
        let mut source = seeded(seed ^ STREAM);
        let view = |node| {
            self.view(node, nodes, &mut |size| {
                let mut known = BTreeSet::new();
                let draws = repeat_with(|| below(&mut source, u64::from(nodes - 1)) as u32);
                let distinct = draws.filter(|other| known.insert(*other)).take(size);
                distinct.map(|other| other + u32::from(other >= node)).collect()
            })
        };
        (0..nodes).map(view).collect()
    }

    /// The validated view of a node. `pick` returns the given number of other nodes, for a random view.
    fn view(
        &self,
        node: u32,
        nodes: u32,
        pick: &mut dyn FnMut(usize) -> Vec<u32>,
    ) -> Result<Neighborhood<u32>, CheckError> {
        let peers = match &self.topology.0 {
            Shape::Listed(view) => view(node, nodes),
            Shape::Random { size } => pick((nodes - 1).min(*size) as usize),
        };
        let refusal = |reason| CheckError::InvalidTopology { node, reason };
        if peers.len() > self.capacity as usize {
            let (size, capacity) = (peers.len(), self.capacity);
            return Err(refusal(format!("has a size of {size}, but a capacity of {capacity}")));
        }
        let mut view = Neighborhood::new(node, self.capacity);
        for peer in peers {
            if peer >= nodes {
                return Err(refusal(format!(
                    "names node {peer}, but there are only {nodes} nodes"
                )));
            }
            if view.contains(&peer) {
                return Err(refusal(format!("names node {peer} twice")));
            }
            view.add(peer).map_err(|why| refusal(format!("cannot take node {peer}: {why}")))?;
        }
        Ok(view)
    }
}
